//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/backoff"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// pulsarClient returns Apache's client. It takes no dialer, so it runs outside the zones.
func (l *load) pulsarClient(name string, transactions bool) (pulsar.Client, error) {
	o := pulsar.ClientOptions{
		URL: "pulsar+ssl://" + l.balancerAddress(), Logger: plog.NewLoggerWithSlog(l.log.With("client", name)),
		TLSTrustCertsFilePath: l.path("data/secrets/clients/ca.pem"), Authentication: pulsar.NewAuthenticationToken(l.appToken),
		EnableTransaction: transactions,
	}
	if !l.opts.defaultClients {
		o.KeepAliveInterval, o.ConnectionTimeout, o.OperationTimeout = clientTimeout, clientTimeout, 3*clientTimeout
	}
	return pulsar.NewClient(o)
}

// ownClient returns the client that geminga and the brokers use. It can run in a zone.
func (l *load) ownClient(at place, name string) (*client.Client, error) {
	o := client.Options{
		URL: "pulsar+ssl://" + joined(at.brokers, 6651), Credentials: client.Token(l.appToken), Logger: l.log.With("client", name),
		Dial: func(ctx context.Context, address string) (net.Conn, error) { return l.dial(ctx, at, address) },
	}
	if !l.opts.defaultClients {
		o.KeepAlive = clientTimeout
	}
	return client.New(o)
}

type cappedBackoff struct{ backoff.Policy }

func (b cappedBackoff) Next() time.Duration { return min(b.Policy.Next(), 200*time.Millisecond) }

func (l *load) backoff() backoff.Policy {
	if l.opts.defaultClients {
		return backoff.NewDefaultBackoff()
	}
	return cappedBackoff{backoff.NewDefaultBackoff()}
}

func partitionOf(topic string, partition int) string {
	return fmt.Sprintf("persistent://public/default/%s-partition-%d", topic, partition)
}

func pulsarMessage(s *stream, n int) *pulsar.ProducerMessage {
	return &pulsar.ProducerMessage{Key: s.name, Payload: s.value(n), Properties: map[string]string{idHeader: s.id(n)}}
}

// startPulsarProducer starts a producer for each partition. It never gives a message up, and relies on deduplication.
func (l *load) startPulsarProducer() {
	const name = "Pulsar producer"
	streams := l.addStreams(pulsarTopic, nil, partitions)
	m := l.pauses.newMeter(name, nil, streams)
	c, err := l.pulsarClient(name, false)
	if !l.found.check(noService, name, err) {
		return
	}
	for _, s := range streams {
		l.producers.Go(func() {
			l.keepRunning(l.producing, name, func() error {
				p, err := c.CreateProducer(pulsar.ProducerOptions{
					Topic: partitionOf(s.topic, s.partition), SendTimeout: -1, BackOffPolicyFunc: l.backoff,
					BatchingMaxPublishDelay: pace / 2,
				})
				if err != nil {
					return err
				}
				for pause(l.producing, pace) {
					n := s.next(false)
					p.SendAsync(context.Background(), pulsarMessage(s, n), func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
						if l.found.check(noService, name, err) {
							s.acknowledged(n)
							m.progress(s)
						}
					})
				}
				return p.FlushWithCtx(context.Background())
			})
		})
	}
}

func (l *load) pulsarTransactions(run func(transaction) error) error {
	c, err := l.pulsarClient("Pulsar transactions", true)
	if err != nil {
		return err
	}
	defer func() { go c.Close() }() // it would wait for a broker that is gone
	producers := make([]pulsar.Producer, partitions)
	for i := 0; i < partitions && err == nil; i++ {
		producers[i], err = c.CreateProducer(pulsar.ProducerOptions{
			Topic: partitionOf(pulsarTxnTopic, i), DisableBatching: true, SendTimeout: transactionTimeout, BackOffPolicyFunc: l.backoff,
		})
	}
	for err == nil && pause(l.producing, pace) {
		err = pulsarTransaction(c, producers, run)
	}
	return err
}

func pulsarTransaction(c pulsar.Client, producers []pulsar.Producer, run func(transaction) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), transactionTimeout)
	defer cancel()
	tx, err := c.NewTransaction(transactionTimeout)
	if err != nil {
		return err
	}
	return run(transaction{
		commit: func() error { return tx.Commit(ctx) },
		abort:  func() error { return tx.Abort(ctx) },
		send: func(s *stream, n int) error {
			message := pulsarMessage(s, n)
			message.Transaction = tx
			_, err := producers[s.partition].Send(ctx, message)
			return err
		},
	})
}

// startPulsarConsumers starts a reader in each zone, and two subscriptions outside the zones.
func (l *load) startPulsarConsumers() error {
	var errs []error
	for _, z := range l.zones {
		r := l.addReader("Pulsar reader", z, onceInOrder, logTopics()...)
		go func() {
			l.found.check(noService, r.name, l.read(context.Background(), l.in(z), r, client.ReaderOptions{Topics: logTopics()}))
		}()
	}
	for i, kind := range []pulsar.SubscriptionType{pulsar.Failover, pulsar.KeyShared} {
		name := []string{"Failover", "Key_Shared"}[i]
		r := l.addReader("Pulsar subscription, "+name, nil, inOrder, logTopics()...)
		c, err := l.pulsarClient(r.name, false)
		errs = append(errs, err)
		if err == nil {
			go l.keepRunning(context.Background(), r.name, func() error { return l.subscribe(c, r, prefix+name, kind) })
		}
	}
	return errors.Join(errs...)
}

func (l *load) subscribe(c pulsar.Client, r *reader, name string, kind pulsar.SubscriptionType) error {
	consumer, err := c.Subscribe(pulsar.ConsumerOptions{
		Topics: logTopics(), SubscriptionName: name, Type: kind, BackOffPolicyFunc: l.backoff,
		SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
	})
	if err != nil {
		return err
	}
	defer consumer.Close()
	for {
		m, err := consumer.Receive(context.Background())
		if err != nil {
			return err
		}
		r.receive(m.Properties()[idHeader], m.Payload(), m.ID())
		_ = consumer.Ack(m) // if it fails, the message comes again
	}
}

// read passes the messages of topics to a reader from their beginning, until ctx ends.
func (l *load) read(ctx context.Context, at place, r *reader, o client.ReaderOptions) error {
	c, err := l.ownClient(at, r.name)
	if err != nil {
		return err
	}
	defer c.Close()
	o.Start = client.Earliest()
	consumer, err := c.NewReader(ctx, o)
	for ; err != nil && pause(ctx, pace); consumer, err = c.NewReader(ctx, o) {
		l.log.Warn("starting again", "client", r.name, "error", err)
	}
	for err == nil {
		var m *client.Message
		if m, err = consumer.Receive(ctx); err == nil {
			r.receive(m.Properties[idHeader], m.Payload, m.ID)
		}
	}
	if ctx.Err() != nil {
		err = nil
	}
	return err
}

// pulsarIsDenied returns an error unless the ACL keeps the role from reading deniedTopic.
func (l *load) pulsarIsDenied(ctx context.Context, at place) error {
	c, err := l.ownClient(at, "denied")
	if err != nil {
		return err
	}
	defer c.Close()
	switch _, err := c.NewReader(ctx, client.ReaderOptions{Topics: []string{deniedTopic}}); {
	case err == nil:
		l.found.add(notDenied, "Pulsar reader", "it may read %s", deniedTopic)
	case !client.HasCode(err, pulsarpb.ServerError_AuthorizationError):
		return fmt.Errorf("reading %s: %w", deniedTopic, err)
	}
	return nil
}
