package load

import (
	"context"
	"math"
	"time"

	"geminga/integration/perf/host"
)

// maxSamples keeps a report small, however long its runs are.
const maxSamples = 60

type sample struct {
	at                   time.Duration
	published, delivered int64
	servers              host.Usage
	generator            time.Duration
}

func (r *run) sample() sample {
	return sample{r.now(), r.published.Load(), r.delivered(), r.Servers.Read(), host.OwnCPU()}
}

// startSampling takes a sample now, at intervals, and when it is stopped.
func (r *run) startSampling() (stop func() []sample) {
	ctx, cancel := context.WithCancel(context.Background())
	samples, done := []sample{r.sample()}, make(chan struct{})
	every := max(200*time.Millisecond, r.s.Duration/maxSamples)
	go func() {
		defer close(done)
		for sleep(ctx, every) {
			samples = append(samples, r.sample())
		}
	}()
	return func() []sample {
		cancel()
		<-done
		if n := len(samples) - 1; n > 0 && r.now()-samples[n].at < every/2 {
			samples = samples[:n] // a rate over a moment is noise
		}
		return append(samples, r.sample())
	}
}

func (r *run) summarize(res *Result, samples []sample) {
	end := len(samples) - 1
	first, last := samples[0], samples[end]
	res.Messages, res.Seconds = last.published-first.published, (last.at - first.at).Seconds()
	res.CPU, res.GeneratorCPU = (last.servers.CPU - first.servers.CPU).Seconds(), (last.generator - first.generator).Seconds()
	res.SystemShare = last.servers.SystemShareSince(first.servers)

	add := func(to *[]float64, v float64) { *to = append(*to, math.Round(v*1000)/1000) }
	s, step := &res.Series, end/maxSamples+1
	for i := 0; i < end; i += step {
		a, b := samples[i], samples[min(i+step, end)]
		seconds := (b.at - a.at).Seconds()
		add(&s.Seconds, (b.at - first.at).Seconds())
		add(&s.Published, math.Round(float64(b.published-a.published)/seconds))
		add(&s.Delivered, math.Round(float64(b.delivered-a.delivered)/seconds))
		add(&s.Backlog, float64(max(0, b.published*int64(len(r.subscriptions))-b.delivered)))
		add(&s.GeneratorCores, (b.generator-a.generator).Seconds()/seconds)
		if res.CPU > 0 {
			add(&s.Cores, (b.servers.CPU-a.servers.CPU).Seconds()/seconds)
			add(&s.MemoryMiB, float64(b.servers.Resident>>20))
		}
	}
}
