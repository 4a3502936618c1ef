// Command geminga sends and reads messages, and manages a cluster. The commands are in pkg/cli, and docs/guides/cli.md is the
// manual.
package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"geminga/cmd/internal/version"
	"geminga/pkg/cli"
	"geminga/pkg/cli/contexts"
	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
)

// sameSignalWithin allows for timeout(1), which signals both the process and its group.
const sameSignalWithin = 500 * time.Millisecond

func main() {
	// A write to a closed pipe then fails, so consume can still deliver the acknowledgements of what it has written before.
	signal.Ignore(syscall.SIGPIPE)
	ctx, interrupt := context.WithCancel(context.Background())
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signals = append(signals, syscall.SIGHUP)
	}
	signalled, stop := signal.NotifyContext(context.Background(), signals...)
	context.AfterFunc(signalled, func() {
		time.AfterFunc(sameSignalWithin, stop) // a second signal then ends the process at once
		interrupt()
	})

	p := session.Process{
		In: os.Stdin, Interactive: terminal.IsTerminal(os.Stdin), Out: terminal.Open(os.Stdout), Err: terminal.Open(os.Stderr),
		Getenv: os.Getenv, Version: version.ThisBuild().Version,
	}
	if dir, err := os.UserConfigDir(); err == nil {
		p.Contexts = contexts.Store{Dir: filepath.Join(dir, "geminga", "contexts")}
	}
	os.Exit(cli.Run(ctx, p, os.Args[1:]))
}
