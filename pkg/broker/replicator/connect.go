package replicator

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/client"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/topics/replication"
	"geminga/rpc/pulsarpb"
)

// The functions in this file wait for another cluster.

// Why a replicator stays without a session, although nothing is wrong.
var (
	errNoTopic   = errors.New("the topic does not exist there, and there is no reason to create it")
	errNotNeeded = errors.New("there is nothing to send")
)

// attempt says what a replicator connects for.
type attempt struct {
	create bool // the topic there
	needed bool // it has something to send
	kafka  bool // it announces Kafka's batches
	rename bool // see errEarlierLog
}

// connect opens the session. Without anything to send it only checks that a Pulsar can be reached: while a replicator is
// connected there, no producer gets exclusive access.
func (s *session) connect(ctx context.Context, to *remote, a attempt) error {
	r := s.replicator
	if err := r.manager.prepareTopic(ctx, to, r.topic.name, a.create); err != nil {
		return err
	}
	broker, err := to.Broker(ctx)
	if err != nil {
		return err
	}
	if !broker.IsGeminga() && !a.needed {
		return errNotNeeded
	}
	return s.open(ctx, to, a)
}

// open registers the session's producer.
func (s *session) open(ctx context.Context, to *remote, a attempt) (err error) {
	r := s.replicator
	m, name := r.manager, r.topic.name
	o := client.PipeOptions{
		Topic: name, Name: naming.ReplicatorProducer(m.cluster, r.peer.name),
		Metadata:        map[string]string{replication.KeyLog: r.topic.log},
		ConnectionGroup: strconv.Itoa(int(crc32.ChecksumIEEE([]byte(name.String())) % uint32(m.opts.Connections))),
		Receipt:         s.receive, Writable: r.wake, Ended: func(err error) { r.exec.PostFunc(func() { r.ended(s, err) }) },
	}
	s.remote, s.announcedKafka, s.renamed = to, a.kafka, a.rename
	if a.rename {
		o.Name += "-" + r.topic.log
	}
	if a.kafka {
		o.Metadata[replication.KeyKafka] = "true"
	}
	if !a.create { // the topic may be in the middle of its deletion
		o.Metadata[serving.KeyExisting] = "true"
	}
	s.pipe, err = to.OpenPipe(ctx, o)
	if !a.create && client.HasCode(err, pulsarpb.ServerError_TopicNotFound) {
		return errNoTopic
	}
	// a Pulsar that enforces validation wants one, and any of its own will do
	if client.HasCode(err, pulsarpb.ServerError_IncompatibleSchema) {
		o.Schema, _, _ = to.Schema(ctx, name.String(), client.LatestSchema)
		if o.Schema != nil {
			s.pipe, err = to.OpenPipe(ctx, o)
		}
	}
	if err == nil {
		broker := s.pipe.Broker()
		s.bySource, s.toPulsar = broker.Features.GetSupportsReplDedupByLidAndEid(), !broker.IsGeminga()
	}
	return err
}

// identifyTimeout is short, because the replicator takes no other step meanwhile.
const identifyTimeout = 5 * time.Second

// identify returns a name for the log that the session writes to. If the other cluster does not tell when that was created, the
// connection stands for it: no cluster is set up anew while one lasts.
func (s *session) identify(ctx context.Context) string {
	if admin := s.remote.admin; admin != nil {
		ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
		defer cancel()
		if created, err := admin.Created(ctx, s.replicator.topic.name); err == nil {
			return "created " + created
		}
	}
	return "connection " + s.pipe.Broker().Connection
}

// translate returns the other cluster's version of a schema; nil if the schema has been deleted here.
func (s *session) translate(ctx context.Context, version int64) ([]byte, error) {
	r := s.replicator
	stored, err := r.manager.catalog.Schemas.SchemaRegistry().Get(ctx, schema.IDOf(r.topic.name), version)
	if errors.Is(err, schema.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	own := stored.Schema
	theirs, err := s.pipe.RegisterSchema(ctx, &client.Schema{
		Type: pulsarpb.Schema_Type(own.Type), Data: own.Data, Properties: own.Properties,
	})
	if client.HasCode(err, pulsarpb.ServerError_IncompatibleSchema) {
		err = fmt.Errorf("%w: version %d: %w", errSchema, version, err)
	}
	return theirs, err
}
