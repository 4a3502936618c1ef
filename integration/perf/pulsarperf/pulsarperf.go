// Package pulsarperf runs a scenario with pulsar-perf, the tool of Pulsar's Java client, in place of package load.
//
// One JVM produces and one consumes. The topic's counters say how many messages passed. Payloads are not checked, only their
// number.
package pulsarperf

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
	"geminga/integration/perf/driver"
	"geminga/integration/perf/host"
	"geminga/integration/perf/load"
	"geminga/integration/perf/peers"
	"geminga/pkg/sys/jobs"
)

//go:embed pom.xml
var pom []byte

// Note says how its figures differ from the others.
const Note = "The load is pulsar-perf " + peers.PulsarVersion +
	". It has no end-to-end latency without its warm-up, and only the number of messages is checked."

// Fetch returns the tool's classpath. It needs Maven.
func Fetch(ctx context.Context, cache string) (string, error) {
	return maven.Classpath(ctx, filepath.Join(cache, "pulsar-perf-"+peers.PulsarVersion), pom,
		"-Dpulsar.version="+peers.PulsarVersion)
}

// Options are those of a load, of which the session and restarts are not used.
type Options struct {
	load.Options
	Address    driver.Address // with Admin
	Cache, Dir string
}

type run struct {
	Options
	topic              string
	producer, consumer *harness.Proc
}

// Run needs Java 21.
func Run(ctx context.Context, o Options) (res load.Result) {
	s := o.Scenario
	ctx, cancel := context.WithTimeout(ctx, s.Warmup+s.Duration+3*s.Timeout)
	defer cancel()
	r := &run{Options: o, topic: driver.TopicNames(1)[0]}
	if err := r.phases(ctx, &res); err != nil {
		res.Invalid = fmt.Sprintf("%.1000v", err)
	}
	cleaning, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.Timeout)
	defer cancel()
	if err := r.rest(cleaning, http.MethodDelete, "?force=true", nil); err != nil {
		res.Notes = append(res.Notes, fmt.Sprintf("Topics named perf-… may be left: %.300v.", err))
	}
	return res
}

func (r *run) phases(ctx context.Context, res *load.Result) error {
	classpath, err := Fetch(ctx, r.Cache)
	if err != nil {
		return err
	}
	r.producer, r.consumer = r.tool(classpath, "produce", produceFlags(r.Scenario)), r.tool(classpath, "consume",
		consumeFlags(r.Scenario))
	defer r.producer.Kill()
	defer r.consumer.Kill()
	// The subscription comes first, so that the two may start together.
	if err := errors.Join(r.rest(ctx, http.MethodPut, "", nil),
		r.rest(ctx, http.MethodPut, "/subscription/"+subscription, nil)); err != nil {
		return err
	}
	if err := errors.Join(r.consumer.Start(), r.producer.Start()); err != nil {
		return err
	}
	if err := errors.Join(r.consumer.WaitLogged(ctx, "Start receiving"),
		r.producer.WaitLogged(ctx, "Created producers")); err != nil {
		return err
	}
	if err := jobs.Pause(ctx, r.Scenario.Warmup); err != nil {
		return err
	}
	stored, err := r.measure(ctx, res)
	if err != nil {
		return err
	}
	_ = jobs.Pause(ctx, 200*time.Millisecond) // the last messages are on their way to the listener
	_ = r.consumer.Term(r.Scenario.Timeout)   // its status is that of the signal
	_ = r.producer.Term(r.Scenario.Timeout)
	produced, _ := os.ReadFile(r.producer.Log)
	consumed, _ := os.ReadFile(r.consumer.Log)
	res.Publish, res.Check.Delivered, err = summary(string(produced), string(consumed))
	if err == nil && res.Check.Delivered != stored {
		err = fmt.Errorf("the topic took %d messages, and the consumers got %d", stored, res.Check.Delivered)
	}
	return err
}

type counters struct {
	In  int64 `json:"msgInCounter"`
	Out int64 `json:"msgOutCounter"`
}

// measure lasts until all is delivered, and returns the number of messages since the topic was made.
func (r *run) measure(ctx context.Context, res *load.Result) (int64, error) {
	var first, last counters
	stopCounting := r.StartCounting()
	r.Measuring()
	if err := r.rest(ctx, http.MethodGet, "/stats", &first); err != nil {
		return 0, err
	}
	generators := host.NewMeter(r.producer.PID(), r.consumer.PID())
	start, before, generated, switches, stolen := time.Now(), r.Servers.Read(), generators.Read(),
		r.Servers.Switches(), host.Stolen()
	if err := jobs.Pause(ctx, r.Scenario.Duration); err != nil {
		return 0, err
	}
	generators.Read()
	r.Servers.Events() // the producers' connections are about to close
	if err := r.stopProducing(ctx, &last); err != nil {
		return 0, err
	}
	after := r.Servers.Read()
	res.Messages, res.Seconds = last.Out-first.Out, time.Since(start).Seconds()
	res.CPU, res.SystemShare = (after.CPU - before.CPU).Seconds(), after.SystemShareSince(before)
	res.Switches, res.Stolen, res.GeneratorCPU = r.Servers.Switches()-switches, host.Stolen()-stolen,
		(generators.Read().CPU - generated.CPU).Seconds()
	res.Events, res.Series.MemoryMiB = stopCounting(), []float64{float64(after.Resident >> 20)}
	res.Behind = float64(res.Messages) < 0.9*float64(r.Scenario.Rate)*res.Seconds
	if res.Messages == 0 {
		return 0, fmt.Errorf("no message was delivered:\n%s", r.producer.Tail(3))
	}
	return last.In, nil
}

func (r *run) rest(ctx context.Context, method, path string, answer any) error {
	req, err := http.NewRequestWithContext(ctx, method, r.Address.Admin+"/admin/v2/persistent/public/default/"+r.topic+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s", method, req.URL, resp.Status)
	}
	if answer == nil {
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(answer)
}

// stopProducing returns once the topic has taken its last message and delivered all.
func (r *run) stopProducing(ctx context.Context, last *counters) error {
	if err := r.producer.Signal(syscall.SIGTERM); err != nil {
		return fmt.Errorf("the producers have ended: %w\n%s", err, r.producer.Tail(3))
	}
	for before := int64(-1); last.In != before || last.Out < last.In; {
		before = last.In
		if err := cmp.Or(jobs.Pause(ctx, 50*time.Millisecond), r.rest(ctx, http.MethodGet, "/stats", last)); err != nil {
			return fmt.Errorf("%d of %d messages are delivered: %w", last.Out, last.In, err)
		}
	}
	return nil
}
