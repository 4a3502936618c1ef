package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"geminga/integration/internal/harness"
)

const usage = `usage: perf [FLAGS] [SCENARIO | GROUP | FILE.yaml]...

Measures Geminga with real clients, checks every message, and writes report.html and report.json.
Without a scenario it runs "all": the groups goals, iot, replicated and cluster. Manual: docs/internals/measuring.md

`

type options struct {
	names                     []string
	sets, against             harness.Sets
	bin, out, data, pin, draw string
	peers                     string
	within                    time.Duration
	warm                      *time.Duration // nil: each peer's own
	profile, disk, list       bool
}

func parse(args []string, help io.Writer) (*options, error) {
	o, f := &options{}, flag.NewFlagSet("perf", flag.ContinueOnError)
	f.StringVar(&o.bin, "bin", "bin", "`directory` of the build to measure")
	f.Var(&o.against, "against",
		"a further `target`, repeatable: a build's directory, KEY=VALUE or protocol=kafka for this build, or\n"+
			"{pulsar,kafka,nats}://HOST:PORT[,name=TEXT][,admin=URL][,pid=N,N][,cluster=3+3][,warm=1m]")
	f.StringVar(&o.peers, "peers",
		"", "fetch, start and measure these `servers` too: all, or some of pulsar,kafka,kafka-unsynced,jetstream")
	f.Func("warm", "`time` of load before a peer's first run (default 1m for Pulsar, 30s for Kafka)", func(text string) error {
		d, err := time.ParseDuration(text)
		o.warm = &d
		return err
	})
	f.DurationVar(&o.within, "within", 0, "end after this `time`, not counting downloads; peers get fewer rounds to fit")
	f.Var(&o.sets, "set", "`KEY=VALUE` for every scenario, repeatable: duration=30s, broker.numIOThreads=2")
	f.Func("rounds", "short for --set rounds=`N`", func(n string) error { return o.sets.Set("rounds=" + n) })
	f.BoolVar(&o.profile, "profile", false, "run each scenario once more, for a CPU profile")
	f.BoolVar(&o.disk, "disk", true, "measure the bare disk first")
	f.StringVar(&o.out, "out", "bin/report", "`directory` for the report and the profiles")
	f.StringVar(&o.data, "data", "/var/tmp", "`directory` on the disk to measure; what perf puts there, it removes")
	f.StringVar(&o.pin, "pin", "auto", "separate cores for generator and daemons: on, off, or auto (from four cores)")
	f.BoolVar(&o.list, "list", false, "list the built-in scenarios")
	f.StringVar(&o.draw, "draw", "", "draw the page of this `report.json` again, beside it")
	f.SetOutput(io.Discard)
	for {
		if err := f.Parse(args); errors.Is(err, flag.ErrHelp) {
			fmt.Fprint(help, usage)
			f.SetOutput(help)
			f.PrintDefaults()
			return nil, err
		} else if err != nil {
			return nil, fmt.Errorf("%w; see --help", err)
		}
		if f.NArg() == 0 {
			break
		}
		o.names, args = append(o.names, f.Arg(0)), f.Args()[1:]
	}
	if len(o.names) == 0 {
		o.names = []string{"all"}
	}
	return o, nil
}

var (
	directories = regexp.MustCompile(`(^|=)/(?:[^,/]+/)*([^,/]+)/*`)
	plainWord   = regexp.MustCompile(`^[\w./:=,+-]+$`)
)

// commandLine is the command for the report: fit for a shell, and with absolute paths cut to their last name.
func commandLine(args []string) string {
	words := []string{"perf"}
	for _, arg := range args {
		if arg = directories.ReplaceAllString(arg, "$1$2"); !plainWord.MatchString(arg) {
			arg = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
		words = append(words, arg)
	}
	return strings.Join(words, " ")
}
