package replicator

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strconv"

	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/client"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/replication"
	"geminga/pkg/messaging/schema"
	"geminga/rpc/pulsarpb"
)

// The functions in this file wait for another cluster.

// errNoTopic says that the other cluster lacks the topic, and that there is no reason to create it.
var errNoTopic = errors.New("the topic does not exist there")

// prepareTopic makes sure that a topic is of the same kind in another cluster, and has at least as many partitions. A producer must
// not come first: it could make that cluster create the topic in its own way.
func (m *Manager) prepareTopic(ctx context.Context, to *remote, name naming.TopicName, create bool) error {
	here, err := m.catalog.Partitions(ctx, name.Partitioned())
	if err != nil {
		return err
	}
	if here > 0 {
		name = name.Partitioned()
	}
	for attempt := 0; ; attempt++ {
		missing, enough, err := to.comparePartitions(ctx, name, here)
		switch {
		case err != nil || enough:
			return err
		case !create:
			return errNoTopic
		case here == 0 && (m.opts.NoTopicCreation || !name.IsPersistent() || len(to.webURLs) == 0):
			return nil // the producer may create it
		case m.opts.NoTopicCreation || attempt > 0:
			return fmt.Errorf("%w: %s has %d partitions here, and there it is missing or has fewer", errRefused, name, here)
		}
		if err := to.createOrGrow(ctx, name, here, missing); err != nil {
			return err
		}
	}
}

func (r *remote) comparePartitions(ctx context.Context, name naming.TopicName, here int) (missing, enough bool, _ error) {
	there, err := r.Partitions(ctx, name.String())
	switch {
	case client.HasCode(err, pulsarpb.ServerError_TopicNotFound), here > 0 && there == 0 && err == nil && !name.IsPersistent():
		return true, false, nil
	case err != nil:
		return false, false, err
	case (here == 0) != (there == 0):
		return false, false, fmt.Errorf("%w: %s has %d partitions here and %d there, where 0 is a topic without any", errRefused, name, here, there)
	}
	return false, there >= here, nil
}

func (r *remote) createOrGrow(ctx context.Context, name naming.TopicName, partitions int, missing bool) error {
	switch {
	case partitions == 0:
		return r.changeTopic(ctx, http.MethodPut, name, "", "")
	case missing:
		return r.changeTopic(ctx, http.MethodPut, name, "/partitions?createLocalTopicOnly=true", strconv.Itoa(partitions))
	}
	return r.changeTopic(ctx, http.MethodPost, name, "/partitions?updateLocalTopicOnly=true", strconv.Itoa(partitions))
}

// open registers the session's producer. kafka announces Kafka's batches.
func (s *session) open(ctx context.Context, to *remote, kafka, create bool) (err error) {
	r := s.replicator
	m, name := r.manager, r.topic.name
	o := client.PipeOptions{
		Topic: name, Name: naming.ReplicatorProducer(m.cluster, r.peer.name), Metadata: map[string]string{replication.KeyLog: r.topic.log},
		ConnectionGroup: strconv.Itoa(int(crc32.ChecksumIEEE([]byte(name.String())) % uint32(m.opts.Connections))),
		Receipt:         s.receive, Writable: r.wake, Ended: func(err error) { r.exec.PostFunc(func() { r.ended(s, err) }) },
	}
	if s.announcedKafka = kafka; kafka {
		o.Metadata[replication.KeyKafka] = "true"
	}
	if !create { // the topic may be in the middle of its deletion
		o.Metadata[serving.KeyExisting] = "true"
	}
	s.pipe, err = to.OpenPipe(ctx, o)
	if !create && client.HasCode(err, pulsarpb.ServerError_TopicNotFound) {
		return errNoTopic
	}
	if client.HasCode(err, pulsarpb.ServerError_IncompatibleSchema) { // a Pulsar that enforces validation wants one, and any of its own will do
		if o.Schema, _, _ = to.Schema(ctx, name.String(), client.LatestSchema); o.Schema != nil {
			s.pipe, err = to.OpenPipe(ctx, o)
		}
	}
	if err == nil {
		s.bySource = s.pipe.Features().GetSupportsReplDedupByLidAndEid()
	}
	return err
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
	theirs, err := s.pipe.RegisterSchema(ctx, &client.Schema{Type: pulsarpb.Schema_Type(own.Type), Data: own.Data, Properties: own.Properties})
	if client.HasCode(err, pulsarpb.ServerError_IncompatibleSchema) {
		err = fmt.Errorf("%w: version %d: %w", errSchema, version, err)
	}
	return theirs, err
}
