package brokerd

import (
	"context"
	_ "embed" // the list of Pulsar's settings
	"log/slog"
	"os"

	"geminga/cmd/internal/brokerconf"
)

func configCommand(_ context.Context, args []string) error {
	conf, set, _, report, err := brokerconf.Parse("brokerd config", args)
	if err != nil {
		return err
	}
	if err := set.Print(os.Stdout); err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	report.Log(log, "brokerd")
	conf.WarnOfOffloadDriver(log)
	return nil
}
