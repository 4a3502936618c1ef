package main

import (
	"context"
	_ "embed" // the list of Pulsar's settings
	"log/slog"
	"os"

	"geminga/cmd/internal/brokerconf"
)

func configCommand(_ context.Context, args []string) error {
	_, set, _, report, err := brokerconf.Parse("brokerd config", args)
	if err != nil {
		return err
	}
	if err := set.Print(os.Stdout); err != nil {
		return err
	}
	report.Log(slog.New(slog.NewTextHandler(os.Stderr, nil)), "brokerd")
	return nil
}
