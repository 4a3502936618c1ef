package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"geminga/integration/internal/testkit"
)

// onTerminal starts a command on a terminal of its own. wait returns all that it has shown.
func (u user) onTerminal(args ...string) (r *running, wait func(code int) string) {
	t := u.t
	keyboard := testkit.Must[*os.File](t)(os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0))
	t.Cleanup(func() { keyboard.Close() })
	testkit.AllSucceed(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number := testkit.Must[int](t)(unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN))
	tty := testkit.Must[*os.File](t)(os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0))
	defer tty.Close()
	r = &running{Cmd: u.command(args...), input: keyboard}
	r.Stdin, r.Stdout, r.Stderr = tty, tty, tty
	testkit.AllSucceed(t, r.Start())
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		io.Copy(&r.out, keyboard)
	}()
	return r, func(code int) string {
		t.Helper()
		r.ends(t, code)
		<-copied
		return r.out.String()
	}
}

func testTerminal(t *testing.T, b broker) {
	const escapes = "\x1b]0;title\a\u009b2J\u202e"
	const topic = "public/terminal/t" + escapes
	b.ok("subscriptions", "create", topic, escapes)
	b.ok("produce", topic, "--key", escapes, "--property", escapes+"="+escapes, escapes)
	for command, code := range map[string]int{
		"tail @ --verbose -K =": 0, "tail @ -o json": 0, "topics list -n public/terminal": 0,
		"topics list -n public/terminal -o json": 0, "topics show @": 0,
		"topics stats @": 0, "subscriptions list @": 0, "top -n public/terminal --count 1": 0,
		"subscriptions show @ missing": 3, "produce @ m": 0,
	} {
		_, wait := b.onTerminal(strings.Fields(strings.Replace(command, "@", topic, 1))...)
		shown := strings.ReplaceAll(wait(code), "\r\x1b[K", "") // that of progress
		if strings.ContainsAny(shown, "\x1b\a\u009b\u202e") || !strings.Contains(shown, "0;title") {
			t.Errorf("%s shows %q", command, shown)
		}
	}
	testkit.WantLine(t, b.ok("topics", "list", "-n", "public/terminal"), topic)

	top, wait := b.onTerminal("top", "-n", "public/terminal")
	top.out.await(t, `t\x1b]0;title\a`)
	io.WriteString(top.input, "b")
	top.out.await(t, "by backlog")
	io.WriteString(top.input, "q")
	if shown := wait(0); !strings.HasSuffix(shown, "\x1b[?25h\x1b[?1049l") || strings.Contains(shown, "\a") {
		t.Errorf("top shows %q", shown)
	}

	for code, answer := range []string{1: "\n", 0: "y\n"} {
		b.ok("produce", "asked", "m")
		deletion, wait := b.onTerminal("topics", "delete", "asked")
		deletion.out.await(t, "Go ahead on http://"+b.proc.HTTP+"? [y/N]")
		io.WriteString(deletion.input, answer)
		wait(code)
		b.run(3-3*code, "", "topics", "show", "asked")
	}
}
