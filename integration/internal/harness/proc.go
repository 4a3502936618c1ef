// Package harness starts Geminga's daemons as real processes on loopback addresses, kills and restarts them, and
// checks what a client was promised against what it reads afterwards. It is used by the tests and by the benchmark.
package harness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Proc is one daemon: a command line that can be started again and again. Not safe for concurrent use.
type Proc struct {
	Name string
	Args []string // binary and arguments
	HTTP string   // address of its HTTP port, for readiness
	Log  string   // file that collects its output over all starts
	GRPC string   // of a bookie: address of its own port
	Env  []string // NAME=value, beside the variables that it inherits

	Client http.Client // for its HTTP port; in a secure cluster it uses https and credentials

	cmd  *exec.Cmd
	done chan error
}

// Start runs the process. Its output is appended to Log.
func (p *Proc) Start() error {
	f, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	fmt.Fprintf(f, "--- start %s\n", strings.Join(p.Args, " "))
	cmd := exec.Command(p.Args[0], p.Args[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.Env = f, f, environ(p.Env)
	cmd.SysProcAttr = dieWithParent()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.Name, err)
	}
	p.cmd, p.done = cmd, make(chan error, 1)
	done := p.done
	go func() { done <- cmd.Wait() }()
	return nil
}

// PID of the running process.
func (p *Proc) PID() int { return p.cmd.Process.Pid }

// Kill ends the process at once, as kill -9 does, and waits for its end.
func (p *Proc) Kill() {
	if p.cmd == nil {
		return
	}
	_ = p.cmd.Process.Kill()
	<-p.done
	p.cmd = nil
}

// Signal sends a signal without waiting.
func (p *Proc) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// Term asks the process to end and waits for it at most the time given.
func (p *Proc) Term(limit time.Duration) error {
	if p.cmd == nil {
		return nil
	}
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case err := <-p.done:
		p.cmd = nil
		return err
	case <-time.After(limit):
		p.Kill()
		return fmt.Errorf("%s did not end within %v of SIGTERM", p.Name, limit)
	}
}

// Exited waits for the process to end by itself and returns its exit code.
func (p *Proc) Exited(ctx context.Context) (int, error) {
	select {
	case <-p.done:
		code := p.cmd.ProcessState.ExitCode()
		p.cmd = nil
		return code, nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// WaitReady polls the readiness endpoint until it answers 200, the process ends, or ctx is done.
func (p *Proc) WaitReady(ctx context.Context) error {
	return p.waitFor(ctx, func() bool { return p.ready(ctx, "http://"+p.HTTP+"/readyz") })
}

// WaitServing is WaitReady for a process that need not take writes, as on a full disk.
func (p *Proc) WaitServing(ctx context.Context) error {
	return p.waitFor(ctx, func() bool { return p.ready(ctx, "http://"+p.HTTP+"/readyz?exclude=writes") })
}

// WaitLogged is WaitReady for a program that tells only its log.
func (p *Proc) WaitLogged(ctx context.Context, text string) error {
	return p.waitFor(ctx, func() bool {
		log, _ := os.ReadFile(p.Log)
		return bytes.Contains(log, []byte(text))
	})
}

func (p *Proc) waitFor(ctx context.Context, ready func() bool) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if ready() {
			return nil
		}
		select {
		case err := <-p.done:
			p.done <- err
			return fmt.Errorf("%s ended before it was ready: %w\n%s", p.Name, err, p.Tail(20))
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w\n%s", p.Name, ctx.Err(), p.Tail(20))
		case <-tick.C:
		}
	}
}

func (p *Proc) ready(ctx context.Context, url string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false
	}
	resp, err := p.Client.Do(req)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// Tail returns the last n lines of the log.
func (p *Proc) Tail(n int) string {
	b, err := os.ReadFile(p.Log)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimRight(string(b), "\n"), "\n")
	if len(lines) > n {
		lines = lines[len(lines)-n:]
	}
	return strings.Join(lines, "\n")
}

// Fault returns the first sign in the log that the daemon is broken, however the clients fared: a report of the race
// detector, a panic, the runtime giving up, or a topic that is stuck. It is empty when there is none.
func (p *Proc) Fault() string {
	b, err := os.ReadFile(p.Log)
	if err != nil {
		return err.Error()
	}
	for _, sign := range []string{"WARNING: DATA RACE", "\npanic: ", "\nfatal error: "} {
		if at := bytes.Index(b, []byte(sign)); at >= 0 {
			return string(b[at:min(len(b), at+4000)])
		}
	}
	return stuckTopics(string(b))
}

// stuckTopics returns what a broker has logged about topics that did not finish opening or closing, with all goroutine stacks.
func stuckTopics(log string) string {
	var report strings.Builder
	unquote := strings.NewReplacer(`\n`, "\n", `\t`, "\t")
	for line := range strings.Lines(log) {
		for _, message := range []string{`"topic is stuck"`, `"topic is no longer stuck"`, `"goroutine stack"`} {
			if strings.Contains(line, message) {
				report.WriteString(unquote.Replace(line))
			}
		}
	}
	return report.String()
}

// binary returns the path of a built daemon.
func binary(dir, name string) (string, error) {
	path, err := filepath.Abs(filepath.Join(dir, name))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("%s is not built (make build): %w", name, err)
	}
	return path, nil
}
