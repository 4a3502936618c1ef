package bookied

import (
	"context"

	"geminga/cmd/internal/daemon"
)

// healthCommand reads the same settings as run, to find the HTTP port.
func healthCommand(ctx context.Context, args []string) error {
	conf, _, _, _, err := parseConfig("bookied health", args)
	if err != nil {
		return err
	}
	return daemon.AskReady(ctx, conf.bind, conf.httpPort)
}
