// Command clients runs the programs in ../clients, one for each language of Pulsar's and Kafka's clients, against a fresh
// standalone and a fresh cluster, or against a server that runs already. It prints a table of features and clients.
// ../clients/README.md says what a program is given and what it prints.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"geminga/integration/internal/doctable"
	"geminga/integration/internal/netns"
)

type options struct {
	bin, dir, work, doc string
	clients, on         string
	url, httpURL        string
	kafkaBrokers        string
	kafkaDoc            string
	parallel            int
	timeout             time.Duration
	fast                bool
}

func main() {
	o := &options{}
	flag.StringVar(&o.bin, "bin", "../bin", "directory of the built daemons")
	flag.StringVar(&o.dir, "dir", "clients", "directory with a folder for each language")
	flag.StringVar(&o.clients, "clients", "",
		"comma-separated LANGUAGE or LANGUAGE@VERSION, or kafka for all of Kafka's; empty: all")
	flag.StringVar(&o.on, "on", "standalone,cluster", "servers to start, comma-separated: standalone, cluster")
	flag.StringVar(&o.url, "url", "", "pulsar:// URL of a running server to use instead; needs -http-url")
	flag.StringVar(&o.httpURL, "http-url", "", "http:// URL of that server")
	flag.StringVar(&o.kafkaBrokers, "kafka-brokers", "", "host:port of a running server to use instead, for Kafka's clients")
	flag.StringVar(&o.work, "work", "",
		"directory for builds and logs, kept between runs; empty: geminga-clients in the user's cache directory")
	flag.StringVar(&o.doc, "doc", "", "file whose table of results is rewritten")
	flag.StringVar(&o.kafkaDoc, "kafka-doc", "", "the same for Kafka's clients")
	flag.IntVar(&o.parallel, "parallel", 3, "runs at a time, each in a network namespace of its own")
	flag.DurationVar(&o.timeout, "timeout", 15*time.Minute, "of one client on one server")
	flag.BoolVar(&o.fast, "fast", false, "ask the clients to run only what is quick")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "clients: unexpected argument %q: choose clients with -clients\n", flag.Arg(0))
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := o.run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "clients:", err)
		os.Exit(1)
	}
}

func (o *options) run(ctx context.Context) error {
	if err := o.validate(); err != nil {
		return err
	}
	if err := o.resolveDirs(); err != nil {
		return err
	}
	clients, err := findClients(o.dir, o.clients)
	if err != nil {
		return err
	}
	if clients = slices.DeleteFunc(clients, o.lacksServer); len(clients) == 0 {
		return errors.New("a running server is named by -url for Pulsar's clients, and by -kafka-brokers for Kafka's")
	}
	jobs := o.jobs(clients)
	if netns.Enter() {
		return jobs[0].run(ctx)
	}
	for _, c := range clients {
		if err := o.prepare(ctx, c); err != nil {
			return err
		}
	}
	results := o.runAll(ctx, jobs)
	if err := ctx.Err(); err != nil {
		return err
	}
	return o.report(clients, results)
}

func (o *options) validate() error {
	switch {
	case (o.url == "") != (o.httpURL == ""):
		return errors.New("-url and -http-url must be given together")
	case o.parallel < 1:
		return fmt.Errorf("-parallel %d: must be at least 1", o.parallel)
	}
	switch o.on {
	case "standalone", "cluster", "standalone,cluster", "cluster,standalone":
		return nil
	}
	return fmt.Errorf("-on %s: there are standalone and cluster", o.on)
}

// resolveDirs makes the paths absolute, because each client runs in its own folder.
func (o *options) resolveDirs() (err error) {
	if o.work == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return fmt.Errorf("give -work: %w", err)
		}
		o.work = filepath.Join(cache, "geminga-clients")
	}
	o.work, err = filepath.Abs(o.work)
	if err != nil {
		return err
	}
	o.dir, err = filepath.Abs(o.dir)
	return err
}

func (o *options) usesRunningServer() bool { return o.url != "" || o.kafkaBrokers != "" }

// lacksServer reports whether a running server is named only for the other protocol.
func (o *options) lacksServer(c client) bool {
	if c.speaksKafka() {
		return o.usesRunningServer() && o.kafkaBrokers == ""
	}
	return o.usesRunningServer() && o.url == ""
}

func (o *options) jobs(clients []client) (jobs []job) {
	servers := strings.Split(o.on, ",")
	if o.usesRunningServer() {
		servers = []string{outside}
	}
	for _, c := range clients {
		for _, server := range servers {
			jobs = append(jobs, job{opts: o, client: c, server: server})
		}
	}
	return jobs
}

func (o *options) report(clients []client, results []result) error {
	var all checks
	for _, r := range results {
		all = append(all, r.checks...)
	}
	ofPulsar := slices.DeleteFunc(slices.Clone(clients), client.speaksKafka)
	ofKafka := slices.DeleteFunc(slices.Clone(clients), func(c client) bool { return !c.speaksKafka() })
	if err := errors.Join(showTable(ofPulsar, results, o.doc), showTable(ofKafka, results, o.kafkaDoc)); err != nil {
		return err
	}
	fmt.Printf("\nclients: %s\n", all.summary())
	if failed := len(all.with(fail)); failed > 0 {
		return fmt.Errorf("%d of %d checks failed", failed, len(all))
	}
	return nil
}

// showTable prints the results of these clients, and writes them into doc unless that is empty.
func showTable(clients []client, results []result, doc string) error {
	if len(clients) == 0 {
		return nil
	}
	text := table(clients, results)
	fmt.Printf("\n%s", text)
	if doc == "" {
		return nil
	}
	return doctable.Rewrite(doc, "clients", text)
}
