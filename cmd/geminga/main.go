// Command geminga sends and reads messages, and manages a cluster. The commands are in pkg/cli, and docs/cli.md is the manual.
package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"geminga/cmd/internal/version"
	"geminga/pkg/cli"
	"geminga/pkg/cli/contexts"
	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
)

func main() {
	// A write to a closed pipe then fails, so consume can still deliver the acknowledgements of what it has written before.
	signal.Ignore(syscall.SIGPIPE)
	ctx, interrupt := context.WithCancel(context.Background())
	signalled, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(signalled, func() {
		stop() // a second signal ends the process at once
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
