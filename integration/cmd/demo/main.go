// Command demo starts a standalone and runs a small shop on it, so that the console has something to show. `make demo` runs it
// from the root of the repository.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// ports are those of the standalone.
type ports struct{ pulsar, http, kafka, registry string }

func main() {
	var p ports
	flag.StringVar(&p.pulsar, "pulsar", "6650", "the port for Pulsar clients")
	flag.StringVar(&p.http, "http", "8080", "the port of the console and the admin REST API")
	flag.StringVar(&p.kafka, "kafka", "9092", "the port for Kafka clients")
	flag.StringVar(&p.registry, "registry", "8081", "the port of the schema registry")
	data := flag.String("data", "data/demo", "the data directory; the log is written beside it")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, p, *data)
	interrupted := ctx.Err() != nil
	stop()
	if err != nil && !interrupted {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, p ports, data string) error {
	if p.kafka == "" || p.registry == "" {
		return errors.New("the shop needs the Kafka port and the schema registry: do not set KAFKA or SCHEMA_REGISTRY to nothing")
	}
	broker, err := startStandalone(ctx, p, data)
	if err != nil {
		return err
	}
	defer broker.stop()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		<-broker.ended
		cancel(broker.failure())
	}()
	shop, err := openShop(ctx, p)
	if err != nil {
		return err
	}
	defer shop.close()

	fmt.Printf(welcome, p.http, data, broker.log)
	err = shop.run(ctx)
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

const welcome = `
The shop is running. Open the console at http://localhost:%s

  topic    written by                               read by
  orders   a Pulsar producer, with an Avro schema   billing (Pulsar, Key_Shared), warehouse (Kafka group)
  clicks   a Kafka producer, with the registry      analytics (Pulsar, Shared), recommendations (Kafka group)

The subscription "invoices" of orders has no consumer, so its backlog grows. Find it in the console, or try these in another terminal:

  bin/geminga tail clicks --follow
  bin/geminga topics show orders
  bin/geminga consume orders invoices

The data is in %s, and the log in %s. Ctrl-C stops the shop and the standalone.
`
