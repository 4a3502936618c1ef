package cli

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/integration/internal/testkit"
)

// usualRetention undoes the harness's retention without limit, so that topics are as with the default settings.
var usualRetention = []string{"defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0"}

// anyKafkaPort is for tests that need the listener, and do not connect to it or find its port in the log.
const anyKafkaPort = "kafkaListeners=SASL_PLAINTEXT://127.0.0.1:0"

// user runs commands in a home of its own.
type user struct {
	t        *testing.T
	dir, bin string
	env      []string
}

func newUser(t *testing.T, env ...string) user {
	t.Helper()
	u := user{t: t, dir: t.TempDir(), bin: testkit.Must[string](t)(filepath.Abs(*testkit.BinDir))}
	u.env = append([]string{"HOME=" + u.dir, "PATH=" + u.bin + ":" + os.Getenv("PATH")}, env...)
	return u
}

func (u user) in(t *testing.T) user {
	u.t = t
	return u
}

func (u user) program(path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(testkit.Deadline(u.t, 3*time.Minute), path, args...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = u.dir, u.env, time.Second
	return cmd
}

func (u user) command(args ...string) *exec.Cmd {
	return u.program(filepath.Join(u.bin, "geminga"), args...)
}

// run returns standard output and standard error of a command that must end with a code.
func (u user) run(code int, input string, args ...string) (out, diagnostics string) {
	u.t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := u.command(args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() != code {
		u.t.Fatalf("geminga %.200q: %v, want code %d\n%.2000s%s", args, err, code, &stdout, &stderr)
	}
	return stdout.String(), stderr.String()
}

func (u user) ok(args ...string) string {
	u.t.Helper()
	out, _ := u.run(0, "", args...)
	return out
}

func (u user) prints(want string, args ...string) {
	u.t.Helper()
	if got := u.ok(args...); got != want {
		u.t.Errorf("geminga %q printed %.500q, want %.500q", args, got, want)
	}
}

func (u user) fails(code int, words string, args ...string) {
	u.t.Helper()
	_, diagnostics := u.run(code, "", args...)
	testkit.WantLine(u.t, diagnostics, words)
}

func decoded[T any](u user, args ...string) (value T) {
	u.t.Helper()
	if err := json.Unmarshal([]byte(u.ok(append(args, "-o", "json")...)), &value); err != nil {
		u.t.Fatal(err)
	}
	return value
}

func (u user) backlog(topic, subscription string) int {
	u.t.Helper()
	return decoded[struct{ Backlog int }](u, "subscriptions", "show", topic, subscription).Backlog
}

// transcript is the output of a command that still runs.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *transcript) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *transcript) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

func (s *transcript) await(t *testing.T, words string) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Logf("printed so far: %.3000q", s)
		}
	}()
	testkit.AwaitTrue(t, "the output has "+words, func() bool { return strings.Contains(s.String(), words) })
}

// running is a command whose input the test writes.
type running struct {
	*exec.Cmd
	input    io.WriteCloser
	out, err transcript
}

func (u user) start(args ...string) *running {
	u.t.Helper()
	r := &running{Cmd: u.command(args...)}
	r.Stdout, r.Stderr, r.input = &r.out, &r.err, testkit.Must[io.WriteCloser](u.t)(r.StdinPipe())
	testkit.AllSucceed(u.t, r.Start())
	return r
}

func (r *running) ends(t *testing.T, code int) {
	t.Helper()
	err := r.Wait()
	if r.ProcessState.ExitCode() != code {
		t.Fatalf("%q: %v, want code %d\n%.2000s%s", r.Args, err, code, &r.out, &r.err)
	}
}

// matches compares output with a page, on which columns may be wider, and … stands for any text.
func matches(page, output string) bool {
	squeeze := func(text string) string {
		return strings.TrimSpace(regexp.MustCompile(` *\n[ \n]*| +`).ReplaceAllStringFunc(text, func(space string) string {
			if strings.Contains(space, "\n") {
				return "\n"
			}
			return " "
		}))
	}
	lines := strings.Split(regexp.QuoteMeta(squeeze(page)), "\n")
	for i, line := range lines {
		lines[i] = strings.ReplaceAll(line, "…", ".*")
		if line == "…" {
			lines[i] = "(?s:.*)"
		}
	}
	return regexp.MustCompile("^" + strings.Join(lines, "\n") + "$").MatchString(squeeze(output))
}
