//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"sync"

	"geminga/integration/internal/harness"
)

// build makes the daemons of the jobs that do not start with those of -bin.
func build(ctx context.Context, o options, jobs []*job, dir string) error {
	source, err := filepath.Abs(o.Source)
	if err = errors.Join(err, os.Mkdir(dir, 0o755)); err != nil {
		return err
	}
	withClocks := sync.OnceValue(func() error { return buildWithClocks(ctx, source, dir) })
	older := sync.OnceValues(func() (string, error) { return harness.BuildOlder(ctx, source, o.From, dir) })
	for _, j := range jobs {
		switch s := j.scenario(); {
		case s.clocks:
			j.FirstBin, err = dir, withClocks()
		case s.campaign == "upgrade":
			j.FirstBin, err = older()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func buildWithClocks(ctx context.Context, source, dir string) error {
	if runtime.GOARCH != "amd64" {
		return errors.New("clocks can jump on amd64 only: choose the other scenarios with -only")
	}
	log.Print("building daemons whose clocks can be set")
	files := map[string]string{}
	for _, daemon := range []string{"bookied", "brokerd"} {
		for _, name := range []string{"clock.go", "clock_amd64.s"} {
			files[filepath.Join(source, "cmd", daemon, "overlay_"+name)] = filepath.Join(source,
				"integration/cmd/reliability/testdata", name)
		}
	}
	overlay := filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": files})
	if err = errors.Join(err, os.WriteFile(overlay, text, 0o644)); err != nil {
		return err
	}
	return harness.BuildDaemons(ctx, source, dir, "-overlay", overlay, "-ldflags=-s -checklinkname=0")
}
