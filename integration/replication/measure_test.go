package replication

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/wan"
)

// TestRateAndCPU lets a backlog build up behind a link that is held, and measures from its first receipts to its end. So the CPU
// time is that of replication alone: of both standalones, each with its bookie.
func TestRateAndCPU(t *testing.T) {
	if *entries == 0 {
		t.Skip("needs -replication.entries (make measure WHAT=replication)")
	}
	version, _, _ := strings.Cut(cmp.Or(*pulsars, "4.2.4"), ",")
	report := fmt.Sprintf("\n%-14s %10s %12s %10s %8s %24s  %s\n", "", "round trip", "entry bytes", "entries/s", "MB/s",
		"CPU µs/entry (out + in)",
		"median and longest publish of a local producer, out and in")
	for _, kind := range []string{"Geminga", "Pulsar " + version} {
		t.Run(kind, func(t *testing.T) {
			start := func(name string) *region {
				if kind == "Geminga" {
					return startGeminga(t, name)
				}
				return startPulsar(t, name, version)
			}
			from, to := start("east"), start("west")
			introduce(from, to)
			share("measured", true, from, to)
			drain(from, to, "warm", 1024, 0)
			for _, size := range []int{100, 1024} {
				for _, roundTrip := range []time.Duration{0, 100 * time.Millisecond} {
					rate, out, in, local := drain(from, to, fmt.Sprint("t-", size, "-", roundTrip), size, roundTrip)
					report += fmt.Sprintf("%-14s %10v %12d %10.0f %8.1f %8.1f (%5.1f + %5.1f)  %s\n", kind, roundTrip, size, rate,
						rate*float64(size)/1e6, out+in, out, in, local)
				}
			}
		})
	}
	t.Log(report)
}

// probe publishes to a topic that is not replicated, 50 times a second. The result ends that, and tells how long it took.
func probe(r *region) func() string {
	p, took := r.producer(pulsar.ProducerOptions{Topic: "local", DisableBatching: true}), make(chan []time.Duration)
	ctx, stop := context.WithCancel(r.t.Context())
	go func() {
		var all []time.Duration
		for ; ctx.Err() == nil || all == nil; testkit.Wait(ctx, 20*time.Millisecond) {
			began := time.Now()
			_, _ = p.Send(r.t.Context(), &pulsar.ProducerMessage{Payload: []byte("local")})
			all = append(all, time.Since(began).Round(100*time.Microsecond))
		}
		took <- all
	}()
	return func() string {
		stop()
		all := slices.Sorted(slices.Values(<-took))
		return fmt.Sprint(all[len(all)/2], "/", all[len(all)-1])
	}
}

// drain returns entries a second, the µs of CPU time for each on either side, and how local producers fare meanwhile.
func drain(from, to *region, local string, size int, roundTrip time.Duration) (rate, out, in float64, probed string) {
	t, name := from.t, "persistent://acme/measured/"+local
	from.publish(name, "first")
	awaitSent(name, from, to)
	to.link.SetRoundTrip(roundTrip)
	to.link.Set(wan.Held)
	p, payload := from.producer(pulsar.ProducerOptions{
		Topic: name, DisableBatching: true, MaxPendingMessages: 5000,
	}), make([]byte, size)
	for range *entries {
		p.SendAsync(t.Context(), &pulsar.ProducerMessage{Payload: payload}, func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
	}
	testkit.AllSucceed(t, p.FlushWithCtx(t.Context()))
	sending, receiving := probe(from), probe(to)
	defer func() { probed = sending() + ", " + receiving() }()
	to.link.Set(wan.Up)

	cpu := func(r *region) time.Duration {
		return testkit.Must[harness.Usage](t)(harness.UsageOf(r.broker.PID())).CPU
	}
	backlog := func() int64 { return from.stats(name).Replication[to.name].ReplicationBacklog }
	left := backlog()
	for ctx := testkit.Deadline(t, 2*time.Minute); left >= int64(*entries) && ctx.Err() == nil; left = backlog() {
		testkit.Wait(ctx, 5*time.Millisecond)
	}
	began, outBefore, inBefore := time.Now(), cpu(from), cpu(to)
	for ctx := testkit.Deadline(t, 10*time.Minute); backlog() > 0; testkit.Wait(ctx, 50*time.Millisecond) {
		testkit.AllSucceed(t, ctx.Err())
	}
	perEntry := func(d time.Duration) float64 { return float64(d.Microseconds()) / float64(left) }
	return float64(left) / time.Since(began).Seconds(), perEntry(cpu(from) - outBefore), perEntry(cpu(to) - inBefore), ""
}
