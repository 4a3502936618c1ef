package pulsarmove

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/client"
	"geminga/pkg/topics/entrycopy"
)

// sender writes entries to a partition on Geminga as Pulsar's replicator would, with their positions on Pulsar. So Geminga drops
// those that an interrupted run has sent already, and the positions of subscriptions cover them.
type sender struct {
	*env
	name    naming.TopicName
	pipe    *client.Pipe
	schemas map[int64][]byte // Geminga's versions, by Pulsar's

	unconfirmed atomic.Int64
	changed     chan struct{}
	ended       chan error
}

func (s *sender) open(ctx context.Context) (err error) {
	brokers, err := s.geminga.brokers(ctx, s.name)
	if err != nil {
		return err
	}
	s.pipe, err = brokers.OpenPipe(ctx, client.PipeOptions{
		Topic: s.name, Name: naming.ReplicatorProducer(s.pulsar.name, s.geminga.name), Writable: s.wake,
		Ended: func(err error) { s.ended <- err },
		Receipt: func(client.Receipt) {
			s.unconfirmed.Add(-1)
			s.wake()
		},
	})
	return s.geminga.failed("its brokers", err)
}

func (s *sender) close() {
	if s.pipe != nil {
		s.pipe.Close()
	}
}

func (s *sender) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

func (s *sender) await(ctx context.Context, done func() bool) error {
	for !done() {
		select {
		case <-s.changed:
		case err := <-s.ended:
			return s.geminga.failed("its brokers", err)
		case <-time.After(s.opts.Patience):
			return s.geminga.failed("its brokers", fmt.Errorf("%w: no receipt comes", client.ErrTimeout))
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (s *sender) send(ctx context.Context, e *client.Entry) (err error) {
	if s.pipe == nil {
		if err := s.open(ctx); err != nil {
			return err
		}
	}
	c := entrycopy.Changes{From: s.pulsar.name, Ledger: e.Position.Ledger, Entry: e.Position.Entry}
	if version := e.Metadata.SchemaVersion; len(version) == 8 {
		c.SchemaVersion, err = s.translate(ctx, int64(binary.BigEndian.Uint64(version)))
		if err != nil {
			return err
		}
	}
	if err := s.await(ctx, func() bool { return s.pipe.Room() > 0 }); err != nil {
		return err
	}
	s.unconfirmed.Add(1)
	s.pipe.WriteEntry(&e.Metadata, func(frame []byte) []byte { return c.Append(frame, &e.Section) })
	return nil
}

// translate returns Geminga's version of one of Pulsar's schemas; nil if that has been deleted.
func (s *sender) translate(ctx context.Context, version int64) (target []byte, _ error) {
	if target, known := s.schemas[version]; known || version < 0 {
		return target, nil
	}
	schema, err := s.pulsar.schemaOf(ctx, s.name, version)
	if err != nil {
		return nil, err
	}
	if schema != nil {
		if target, err = s.pipe.RegisterSchema(ctx, schema); err != nil {
			return nil, s.geminga.failed(fmt.Sprint("version ", version, " of the schema"), err)
		}
	}
	s.schemas[version] = target
	return target, nil
}
