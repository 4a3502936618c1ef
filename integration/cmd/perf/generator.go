package main

import (
	"fmt"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"geminga/integration/perf/host"
)

// minCoresToPin leaves each side two: on one, Go's collector would stop all other work.
const minCoresToPin = 4

// pin returns the processors for the daemons, and a sentence for the report.
func pin(mode string) (host.CPUs, string, error) {
	const shared = "Not pinned: the generator and the servers share all processors."
	if !slices.Contains([]string{"auto", "on", "off"}, mode) {
		return nil, "", fmt.Errorf("--pin is %q, and must be auto, on or off", mode)
	}
	cores := host.Cores()
	if mode == "off" || mode == "auto" && len(cores) < minCoresToPin {
		return nil, shared, nil
	}
	daemons, err := host.Split(cores)
	if err != nil {
		return nil, "", fmt.Errorf("cannot pin (try --pin off): %w", err)
	}
	return daemons, fmt.Sprintf("Pinned: the generator has processors %v, the daemons that it starts %v.",
		host.CPUsOf(os.Getpid()), daemons), nil
}

// collectSeldom keeps the generator's collections out of most latencies, for as long as the ballast is alive.
// The daemons get Go's defaults, whatever the shell has set for the generator.
func collectSeldom() (ballast []byte) {
	for _, name := range []string{"GOGC", "GOMEMLIMIT", "GOMAXPROCS"} {
		_ = os.Unsetenv(name)
	}
	debug.SetGCPercent(400)
	return make([]byte, 32<<20)
}

func clientVersions() string {
	parts := []string{runtime.Version()}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if name := path.Base(m.Path); slices.Contains([]string{"pulsar-client-go", "franz-go", "nats.go"}, name) {
				parts = append(parts, name+" "+m.Version)
			}
		}
	}
	return strings.Join(parts, ", ")
}

// progress rewrites one line of a terminal. Elsewhere it prints a line after ten seconds without a result.
func progress(to *os.File) func(string) {
	if info, err := to.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		const clearLine, wrapOff, wrapOn = "\r\033[K", "\033[?7l", "\033[?7h"
		return func(text string) { fmt.Fprint(to, clearLine, wrapOff, text, wrapOn) }
	}
	last := time.Now()
	return func(text string) {
		if text == "" {
			last = time.Now()
		} else if time.Since(last) > 10*time.Second {
			fmt.Fprintln(to, text)
			last = time.Now()
		}
	}
}
