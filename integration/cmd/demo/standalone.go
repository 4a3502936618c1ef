package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// standalone is the broker of the demo.
type standalone struct {
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

// startStandalone returns when the broker has logged that it is ready. An answer on its ports would prove less: if another broker
// runs on this machine, the shop must not write to it.
func startStandalone(ctx context.Context, p ports, data string) (*standalone, error) {
	dir, err := filepath.Abs(data)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o750); err != nil {
		return nil, err
	}
	s := &standalone{log: data + ".log", ended: make(chan struct{})}
	log, err := os.Create(s.log)
	if err != nil {
		return nil, err
	}
	defer log.Close()

	s.cmd = exec.CommandContext(context.WithoutCancel(ctx), "deploy/run.sh", dir)
	s.cmd.Env = append(os.Environ(), "GEMINGA_brokerServicePort="+p.pulsar, "GEMINGA_webServicePort="+p.http,
		"KAFKA_LISTENER_PORT="+p.kafka, "SCHEMA_REGISTRY_PORT="+p.registry)
	s.cmd.Stdout = log
	s.cmd.Stderr = log
	// Ctrl-C must not reach the broker directly, so that the clients can close first.
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := s.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = s.cmd.Wait() // the log says more than the exit code
		close(s.ended)
	}()
	if err := s.awaitReady(ctx); err != nil {
		s.stop()
		return nil, err
	}
	return s, nil
}

func (s *standalone) awaitReady(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.ended:
			return fmt.Errorf("%w\nIf a port is in use, stop the other program, or choose another port with KAFKA=PORT or SCHEMA_REGISTRY=PORT",
				s.failure())
		case <-time.After(50 * time.Millisecond):
		}
		text, err := os.ReadFile(s.log)
		if err != nil {
			return err
		}
		if bytes.Contains(text, []byte("brokerd is ready")) {
			return nil
		}
	}
}

// failure explains the end of the broker with the last line of its log.
func (s *standalone) failure() error {
	text, err := os.ReadFile(s.log)
	if err != nil {
		return fmt.Errorf("the standalone has stopped: %w", err)
	}
	text = bytes.TrimSpace(text)
	return fmt.Errorf("the standalone has stopped: %s", text[bytes.LastIndexByte(text, '\n')+1:])
}

func (s *standalone) stop() {
	_ = s.cmd.Process.Signal(syscall.SIGTERM) // fails only if it has ended
	<-s.ended
}
