// Command transactions measures how many transactions a server commits in a second, and how long a commit takes. Each worker has
// a client of its own, and runs one transaction after the other: some messages to each of some topics, then the commit.
// Afterwards a reader must find exactly the committed messages.
//
// It measures any server that -url or -kafka names, and else a fresh standalone with both protocols.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"geminga/integration/internal/harness"
)

type options struct {
	bin, url, kafka, workers string
	topics, messages, size   int
	warmUp, duration         time.Duration
}

// protocol is a server as the clients of one protocol see it.
type protocol interface {
	// prepare creates topics, and returns a function that reads up to want committed messages from them, and counts them.
	prepare(ctx context.Context, topics []string) (count func(want int) (int, error), _ error)
	connect(name string, topics []string) (worker, error)
}

type worker interface {
	// write begins a transaction, and returns when the server has so many messages on each topic.
	write(ctx context.Context, payload []byte, each int) error
	commit(ctx context.Context) error
	close()
}

func main() {
	o := &options{}
	flag.StringVar(&o.bin, "bin", "../bin", "directory of the built daemons")
	flag.StringVar(&o.url, "url", "", "pulsar:// URL of a running server")
	flag.StringVar(&o.kafka, "kafka", "", "host:port of a running server of Kafka's protocol")
	flag.StringVar(&o.workers, "workers", "1,32", "transactions at a time, comma-separated: a run for each")
	flag.IntVar(&o.topics, "topics", 2, "topics in each transaction")
	flag.IntVar(&o.messages, "messages", 1, "messages to each")
	flag.IntVar(&o.size, "size", 100, "bytes of a message")
	flag.DurationVar(&o.warmUp, "warm-up", 3*time.Second, "before each run; give a JVM 30s")
	flag.DurationVar(&o.duration, "duration", 10*time.Second, "of each run")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := o.run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "transactions:", err)
		os.Exit(1)
	}
}

func (o *options) run(ctx context.Context) error {
	if o.topics < 1 || o.messages < 1 || o.size < 0 || o.duration <= 0 {
		return errors.New("-topics, -messages and -duration must be positive, and -size not negative")
	}
	if o.url == "" && o.kafka == "" {
		stop, err := o.startStandalone(ctx)
		if err != nil {
			return err
		}
		defer stop()
	}
	fmt.Println("| protocol | at a time | transactions/s | commit p50 | commit p99 | transaction p50 | transaction p99 " +
		"|\n|---|--:|--:|--:|--:|--:|--:|")
	for _, server := range []struct {
		name, address string
		protocol
	}{{"Pulsar", o.url, pulsarServer(o.url)}, {"Kafka", o.kafka, kafkaServer(o.kafka)}} {
		if server.address == "" {
			continue
		}
		for text := range strings.SplitSeq(o.workers, ",") {
			workers, err := strconv.Atoi(text)
			if err != nil || workers < 1 {
				return fmt.Errorf("-workers: %q is not a positive number", text)
			}
			r, err := o.measure(ctx, server.protocol, workers)
			if err != nil {
				return fmt.Errorf("%s, %d at a time: %w", server.name, workers, err)
			}
			fmt.Printf("| %s | %d | %.0f | %s | %s |\n", server.name, workers, float64(len(r.commits))/o.duration.Seconds(),
				percentiles(r.commits), percentiles(r.whole))
		}
	}
	return nil
}

func (o *options) startStandalone(ctx context.Context) (stop func(), err error) {
	dir, err := os.MkdirTemp("", "geminga-transactions-")
	if err != nil {
		return nil, err
	}
	var servers *harness.Cluster
	o.kafka, err = harness.FreeAddr()
	if err == nil {
		sets := []string{"transactionCoordinatorEnabled=true", "kafkaListeners=PLAINTEXT://" + o.kafka}
		servers, err = harness.NewOfKind("standalone", harness.Options{Bin: o.bin, Dir: dir, BrokerSets: sets})
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	o.url, stop = servers.ServiceURL(), func() {
		servers.Kill()
		_ = os.RemoveAll(dir)
	}
	if err = servers.Start(ctx); err != nil {
		stop()
	}
	return stop, err
}

// result has the times of the transactions that have ended within a run.
type result struct {
	commits, whole []time.Duration
	committed      int // also before and after it
}

func (o *options) measure(ctx context.Context, server protocol, workers int) (all result, _ error) {
	ctx, cancel := context.WithTimeout(ctx, o.warmUp+o.duration+3*time.Minute)
	defer cancel()
	run := fmt.Sprint("transactions-", time.Now().UnixMilli())
	var topics []string
	for i := range o.topics {
		topics = append(topics, fmt.Sprint(run, "-", i))
	}
	count, err := server.prepare(ctx, topics)
	if err != nil {
		return all, err
	}
	clients := make([]worker, workers)
	for i := range clients {
		clients[i], err = server.connect(fmt.Sprint(run, "-", i), topics)
		if err != nil {
			return all, err
		}
		defer clients[i].close()
	}
	results, errs, from := make([]result, workers), make([]error, workers), time.Now().Add(o.warmUp)
	var running sync.WaitGroup
	for i, w := range clients {
		running.Go(func() { results[i], errs[i] = o.work(ctx, w, from) })
	}
	running.Wait()
	for _, r := range results {
		all = result{append(all.commits, r.commits...), append(all.whole, r.whole...), all.committed + r.committed}
	}
	if err := errors.Join(errs...); err != nil {
		return all, err
	}
	want := all.committed * o.topics * o.messages
	if got, err := count(want); got != want {
		return all, errors.Join(fmt.Errorf("%d messages are committed, and %d are read", want, got), err)
	}
	return all, nil
}

func (o *options) work(ctx context.Context, w worker, from time.Time) (r result, _ error) {
	payload, until := make([]byte, o.size), from.Add(o.duration)
	for began := time.Now(); began.Before(until); began = time.Now() {
		if err := w.write(ctx, payload, o.messages); err != nil {
			return r, err
		}
		written := time.Now()
		if err := w.commit(ctx); err != nil {
			return r, err
		}
		r.committed++
		if now := time.Now(); now.After(from) && now.Before(until) {
			r.commits, r.whole = append(r.commits, now.Sub(written)), append(r.whole, now.Sub(began))
		}
	}
	return r, nil
}

func percentiles(times []time.Duration) string {
	if len(times) == 0 {
		return "– | –"
	}
	slices.Sort(times)
	return fmt.Sprintf("%.2f ms | %.2f ms", times[len(times)/2].Seconds()*1000, times[len(times)*99/100].Seconds()*1000)
}
