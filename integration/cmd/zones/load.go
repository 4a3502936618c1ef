//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/remote/adminclient"
)

// All clients have this role. ACLs allow it the topics, groups and transactional ids that begin with prefix, except deniedTopic.
const (
	role   = "app"
	prefix = "z-"

	kafkaTopic     = prefix + "kafka"
	kafkaTxnTopic  = prefix + "kafka-txn"
	pulsarTopic    = prefix + "pulsar"
	pulsarTxnTopic = prefix + "pulsar-txn"
	compactedTopic = prefix + "compacted"
	scalableTopic  = prefix + "scalable"
	deniedTopic    = prefix + "denied"
	shareGroup     = prefix + "share"

	partitions = 3
	// pace is the time between two records of a stream, and between two polls of a Kafka consumer.
	pace = 200 * time.Millisecond
	// clientTimeout is how long a client waits for a broker that is silent. The clients' defaults are 20 seconds and more.
	clientTimeout = time.Second
	// connectTimeout matters to franz-go, which connects anew for each request that it has queued for a silent broker.
	connectTimeout     = 250 * time.Millisecond
	transactionTimeout = 6 * time.Second
)

// load is all producers and consumers.
type load struct {
	*cluster
	history *history
	found   *violations
	pauses  *pauses
	log     *slog.Logger // of the clients
	streams []*stream
	readers []*reader

	producing     context.Context
	stopProducing context.CancelFunc
	producers     sync.WaitGroup
	// Records that Kafka consumers with a rack have fetched from their own zone, and from another.
	near, far atomic.Int64
	reshaped  atomic.Int64 // splits and merges of the scalable topic
}

// place says where a client runs, and which brokers it uses.
type place struct {
	zone    *zone // nil: outside the zones
	brokers []*machine
}

func (l *load) in(z *zone) place { return place{z, l.brokers()} }

func (l *load) dial(ctx context.Context, from place, address string) (net.Conn, error) {
	timeout, host := connectTimeout, l.outside
	if l.opts.defaultClients {
		timeout = 10 * time.Second
	}
	if from.zone != nil {
		host = from.zone.clients
	}
	connecting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := l.network.Dial(connecting, host, address)
	if err != nil {
		return nil, err
	}
	config := l.tls.Clone()
	config.ServerName, _, _ = net.SplitHostPort(address)
	secure := tls.Client(conn, config)
	greeting, cancel := context.WithTimeout(ctx, timeout+2*clientTimeout)
	defer cancel()
	if err := secure.HandshakeContext(greeting); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return secure, nil
}

// logTopics are those whose every record is read with both protocols.
func logTopics() []string { return []string{kafkaTopic, kafkaTxnTopic, pulsarTopic, pulsarTxnTopic} }

func (l *load) streamsOf(topics ...string) []*stream {
	return slices.DeleteFunc(slices.Clone(l.streams), func(s *stream) bool { return !slices.Contains(topics, s.topic) })
}

func (l *load) addStreams(topic string, z *zone, count int) (all []*stream) {
	for i := range count {
		all = append(all, l.history.newStream(topic, i, z))
	}
	l.streams = append(l.streams, all...)
	return all
}

// addReader adds a reader that lasts for the whole run.
func (l *load) addReader(workload string, z *zone, p promise, topics ...string) *reader {
	r := l.history.newReader(named(workload, z), p, l.streamsOf(topics...))
	r.meter = l.pauses.newMeter(workload, z, r.streams)
	r.meter.reads = true
	l.readers = append(l.readers, r)
	return r
}

// create makes the topics, the ACLs and the configs. It can be repeated.
func (l *load) create(ctx context.Context) error {
	admin := l.admin(time.Minute, l.brokers()...)
	for _, call := range []struct {
		path string
		body any
	}{
		{"persistent/public/default/" + pulsarTopic + "/partitions", partitions},
		{"persistent/public/default/" + pulsarTxnTopic + "/partitions", partitions},
		{"persistent/public/default/" + deniedTopic + "/partitions", 1},
		{scalablePath + "?numInitialSegments=2", nil},
		{scalablePath + "/subscriptions/" + scalableSubscription, nil},
	} {
		if err := admin.Do(ctx, "PUT", "/admin/v2/"+call.path, call.body, nil); err != nil && adminclient.StatusOf(err) != 409 {
			return fmt.Errorf("%s: %w", call.path, err)
		}
	}
	client, err := l.kafkaClient(l.in(nil), "admin", asToken(l.adminToken), kgo.RequestTimeoutOverhead(10*time.Second))
	if err != nil {
		return err
	}
	defer client.Close()
	return errors.Join(l.createKafkaTopics(ctx, client), l.createACLs(ctx, client), configureShareGroup(ctx, client))
}

func (l *load) createKafkaTopics(ctx context.Context, client *kgo.Client) error {
	retention := new(fmt.Sprint(l.opts.retention().Milliseconds()))
	tiered := map[string]*string{"retention.ms": retention, "remote.storage.enable": new("true"), "local.retention.ms": new("5000")}
	for topic, configs := range map[string]map[string]*string{
		kafkaTopic: tiered, kafkaTxnTopic: tiered,
		compactedTopic: {
			"cleanup.policy": new("compact"), "segment.ms": new("15000"), "max.compaction.lag.ms": new("15000"),
			"delete.retention.ms": retention, "retention.ms": retention, // the latter applies only to the original log
		},
	} {
		_, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 3, configs, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("%s: %w", topic, err)
		}
	}
	return nil
}

func (l *load) createACLs(ctx context.Context, client *kgo.Client) error {
	all := []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:" + role).Topics(prefix).Groups(prefix).TransactionalIDs(prefix).
			ResourcePatternType(kadm.ACLPatternPrefixed),
		kadm.NewACLs().Deny("User:" + role).Topics(deniedTopic).ResourcePatternType(kadm.ACLPatternLiteral),
	}
	if l.opts.control {
		all = all[:1]
	}
	for _, acls := range all {
		results, err := kadm.NewClient(client).CreateACLs(ctx, acls.Operations(kadm.OpAll))
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		if err != nil {
			return fmt.Errorf("ACLs: %w", err)
		}
	}
	return nil
}

func configureShareGroup(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
			{Name: "share.isolation.level", Value: new("read_committed")},
			{Name: "share.delivery.count.limit", Value: new("25")},
		},
	}}
	answer, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.Resources[0].ErrorCode)
}

// begin starts all clients. The consumers run until the process ends.
func (l *load) begin() error {
	if err := retry(l.opts.patience, l.create); err != nil {
		return err
	}
	l.producing, l.stopProducing = context.WithCancel(context.Background())
	var errs []error
	for _, z := range l.zones {
		errs = append(errs, l.startKafkaProducer("Kafka producer", z, l.addStreams(kafkaTopic, z, partitions)))
	}
	errs = append(errs, l.startKafkaProducer("Kafka producer, compacted topic", nil, l.addStreams(compactedTopic, nil, partitions)))
	l.startPulsarProducer()
	l.startTransactions("Kafka transactions", kafkaTxnTopic, l.kafkaTransactions)
	l.startTransactions("Pulsar transactions", pulsarTxnTopic, l.pulsarTransactions)
	errs = append(errs, l.startScalable(), l.startKafkaConsumers(), l.startPulsarConsumers())
	return errors.Join(errs...)
}

// keepRunning starts a session again after each error, as the supervisor of an application does.
func (l *load) keepRunning(ctx context.Context, name string, session func() error) {
	for ctx.Err() == nil {
		if err := session(); err != nil {
			l.log.Warn("starting again", "client", name, "error", err)
		}
		pause(ctx, 100*time.Millisecond)
	}
}

// transaction is one of either protocol.
type transaction struct {
	send          func(s *stream, n int) error
	commit, abort func() error
}

// startTransactions runs transactions that each write a record to every partition. Every fourth is aborted. session connects, and
// calls run for one transaction after another.
func (l *load) startTransactions(workload, topic string, session func(run func(transaction) error) error) {
	streams := l.addStreams(topic, nil, partitions)
	for _, s := range streams {
		s.siblings = streams
	}
	m := l.pauses.newMeter(workload, nil, streams)
	l.producers.Go(func() {
		l.keepRunning(l.producing, workload, func() error {
			return session(func(tx transaction) error { return l.runTransaction(tx, streams, m) })
		})
	})
}

func (l *load) runTransaction(tx transaction, streams []*stream, m *meter) error {
	n := 0
	for _, s := range streams {
		n = s.next(true)
	}
	for i, s := range streams {
		if l.opts.control && i == 1 && n%50 == 10 {
			continue
		}
		if err := tx.send(s, n); err != nil {
			return errors.Join(err, tx.abort())
		}
	}
	if n%4 == 3 {
		return tx.abort()
	}
	for _, s := range streams {
		s.committing(n)
	}
	if err := tx.commit(); err != nil {
		return err
	}
	for _, s := range streams {
		s.acknowledged(n)
		m.progress(s)
	}
	return nil
}

// finish stops the producers, and gives the readers time to get everything.
func (l *load) finish() {
	l.stopProducing()
	stopped := make(chan struct{})
	go func() {
		l.producers.Wait()
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-time.After(l.opts.patience):
		l.found.add(noService, "the producers", "a send has no outcome")
	}
	end := time.Now().Add(l.opts.patience)
	for _, r := range l.readers {
		l.found.check(lost, r.name, retry(time.Until(end), func(context.Context) error { return r.missing(time.Time{}, end) }))
		l.found.check(notAtomic, r.name, retry(time.Until(end), func(context.Context) error { return r.partialTransaction() }))
	}
}
