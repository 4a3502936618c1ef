package daemon

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/term"
)

// watchHangups returns a channel that gets a value for each SIGHUP, with which an operator asks a daemon to read its settings again.
// If the signal says that the daemon's terminal has closed, it calls stop instead.
func watchHangups(ctx context.Context, stop func()) <-chan struct{} {
	signals, hangups := make(chan os.Signal, 1), make(chan struct{}, 1)
	underNohup, inTerminal := signal.Ignored(syscall.SIGHUP), term.IsTerminal(int(os.Stderr.Fd()))
	signal.Notify(signals, syscall.SIGHUP)
	go func() {
		for {
			select {
			case <-ctx.Done():
				return // the signal stays caught, or it would cut the shutdown short
			case <-signals:
			}
			if inTerminal && !underNohup && !term.IsTerminal(int(os.Stderr.Fd())) {
				stop()
				return
			}
			select {
			case hangups <- struct{}{}:
			default: // the reload that is due will read the newest file
			}
		}
	}()
	return hangups
}

type hangupsKey struct{}

// OnHangup calls reload for each SIGHUP, until ctx ends. ctx is that of a Command which has Reloads.
func OnHangup(ctx context.Context, reload func()) {
	hangups, _ := ctx.Value(hangupsKey{}).(<-chan struct{})
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangups:
			reload()
		}
	}
}
