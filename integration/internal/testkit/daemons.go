package testkit

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"geminga/integration/internal/harness"
)

// WorkDir is removed after the test unless -keep was given.
func WorkDir(t *testing.T) string {
	t.Helper()
	//nolint:usetesting // it is kept on demand
	dir, err := os.MkdirTemp("", "geminga-"+filepath.Base(t.Name())+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if *keep {
			t.Logf("kept %s", dir)
			return
		}
		_ = os.RemoveAll(dir)
	})
	return dir
}

// StartStandalone returns a standalone that is ready, and its service URL. It is killed after the test.
func StartStandalone(t *testing.T, sets ...string) (*harness.Proc, string) {
	t.Helper()
	p, url, err := harness.NewStandalone(harness.Options{Bin: *BinDir, Dir: WorkDir(t), BrokerSets: sets})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.Tail(60))
		}
		p.Kill()
		CheckSound(t, p)
	})
	if err := p.WaitReady(Deadline(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	return p, url
}

// CheckSound fails the test if the log of a process shows a fault, such as a panic.
func CheckSound(t *testing.T, p *harness.Proc) {
	t.Helper()
	if fault := p.Fault(); fault != "" {
		t.Errorf("%s: %s", p.Name, fault)
	}
}

// StartCluster returns a cluster that is ready. It is killed after the test.
func StartCluster(t *testing.T, o harness.Options) *harness.Cluster {
	t.Helper()
	o.Bin = *BinDir
	if o.Dir == "" {
		o.Dir = WorkDir(t)
	}
	c, err := harness.NewCluster(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs(60))
		}
		c.Kill()
		if err := c.Faults(); err != nil {
			t.Error(err)
		}
	})
	if err := c.Start(Deadline(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	return c
}

// Restart starts a process that has ended, and waits until it is ready.
func Restart(ctx context.Context, t *testing.T, p *harness.Proc) {
	t.Helper()
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	if err := p.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
}

// Signal sends a signal to each of the processes.
func Signal(t *testing.T, s syscall.Signal, ps []*harness.Proc) {
	t.Helper()
	for _, p := range ps {
		if err := p.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
}

// Exits starts a process that must end by itself with code 1, and returns the last line it wrote.
func Exits(t *testing.T, p *harness.Proc) string {
	t.Helper()
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	code, err := p.Exited(Deadline(t, 30*time.Second))
	if err != nil {
		t.Fatalf("%s goes on: %v\n%s", p.Name, err, p.Tail(20))
	}
	if code != 1 {
		t.Errorf("%s ended with code %d, want 1", p.Name, code)
	}
	return p.Tail(1)
}

// RunDaemon runs a subcommand of a daemon, and returns what it printed.
func RunDaemon(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(filepath.Join(*BinDir, name), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// WantLine fails the test unless the line contains all parts.
func WantLine(t *testing.T, line string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(line, part) {
			t.Errorf("the last line does not say %q: %s", part, line)
		}
	}
}

// WaitLog waits until a process has logged some words.
func WaitLog(ctx context.Context, t *testing.T, p *harness.Proc, words string) {
	t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if b, err := os.ReadFile(p.Log); err == nil && strings.Contains(string(b), words) {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("%s does not say %q: %s", p.Name, words, p.Tail(20))
		}
	}
}

// TimesLogged counts a text in the log of a process.
func TimesLogged(p *harness.Proc, text string) int {
	log, _ := os.ReadFile(p.Log)
	return strings.Count(string(log), text)
}
