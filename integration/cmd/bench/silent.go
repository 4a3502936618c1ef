package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/torture"
	"geminga/pkg/testkit/otlptest"
)

const (
	silentRate    = 200 // messages a second, each of them traced: the queues are full within seconds
	silentSamples = 5
)

// silent prints the memory of two clusters whose collector never answers, beside that of one that exports nothing.
func silent(ctx context.Context, o options) error {
	url, collector, err := otlptest.Silent()
	if err != nil {
		return err
	}
	defer collector.Close()
	o.producers, o.reading.consumers = 2, 1
	o.brokerSets, o.bookieSets = append(o.brokerSets, "pprofEnabled=true"), append(o.bookieSets, "pprofEnabled=true")
	var rows [3]string
	var errs [3]error
	var wg sync.WaitGroup
	for i, protocol := range []string{"off", "http/protobuf", "grpc"} {
		p := o
		if i > 0 {
			p.env = exporting(url, protocol, 1)
		}
		wg.Go(func() {
			errs[i] = withCluster(ctx, p, func(addr string, d daemons) (err error) {
				rows[i], err = watchMemory(ctx, p, protocol, addr, d)
				return err
			})
		})
	}
	wg.Wait()
	fmt.Printf("%d messages a second, all traced; live heap / resident memory in MiB\n\n| OTLP | process |", silentRate)
	for i := range time.Duration(silentSamples + 1) {
		fmt.Printf(" %v |", o.silent*i/silentSamples)
	}
	fmt.Print(" log lines about it | stops in |\n", strings.Repeat("|---", silentSamples+5), "|\n", strings.Join(rows[:], ""))
	return errors.Join(errs[:]...)
}

// watchMemory returns a row for each daemon.
func watchMemory(ctx context.Context, o options, name, addr string, d daemons) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, o.silent+o.limit)
	defer cancel()
	cl, err := open(o, addr)
	defer cl.close()
	if err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, cl.hangUp)()
	procs := append([]*harness.Proc{d.broker}, d.bookies...)
	cells := make([]string, len(procs))
	began, second := time.Now(), time.Tick(time.Second)
	for sample := range time.Duration(silentSamples + 1) {
		for ; time.Since(began) < o.silent*sample/silentSamples; <-second {
			if err := cl.publishAndDrain(ctx, silentRate); err != nil {
				return "", err
			}
		}
		for i, p := range procs {
			s, err := torture.Watch{PID: p.PID(), HTTP: p.HTTP}.Now(ctx)
			if err != nil {
				return "", err
			}
			cells[i] += fmt.Sprintf(" %d / %d |", s.Heap>>20, s.RSS>>20)
		}
	}
	cl.close()
	var rows strings.Builder
	for i, p := range procs {
		began = time.Now()
		if err := p.Term(time.Minute); err != nil {
			return "", err
		}
		fmt.Fprintf(&rows, "| %s | %s |%s %d | %.1f s |\n", name, p.Name, cells[i], strings.Count(p.Tail(math.MaxInt), "OTLP"),
			time.Since(began).Seconds())
	}
	return rows.String(), nil
}
