package migration

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"geminga/pkg/messaging/adminclient"
	"geminga/pkg/messaging/client"
	"geminga/pkg/messaging/entrycopy"
	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// This file has all that a job does by the binary protocol. keys.go says why.

// Connect returns a new client of the brokers that serve a topic, with client.Options.Replicator set.
type Connect func(context.Context, naming.TopicName) (*client.Client, error)

func isUnreachable(err error) bool {
	return errors.Is(err, client.ErrUnreachable) || errors.Is(err, client.ErrTimeout)
}

// reading is a pass over the first entries of a partition.
type reading struct {
	name      naming.TopicName
	compacted bool
	entries   int64 // at most
	visit     func(*client.Client, client.Entry) (more bool, _ error)
}

func (j *Job) read(ctx context.Context, c *cluster, r reading) error {
	if r.entries == 0 {
		return nil
	}
	brokers, err := c.connect(ctx, r.name)
	if err != nil {
		return c.failed("its brokers", err)
	}
	defer brokers.Close()
	reader, err := brokers.NewReader(ctx, client.ReaderOptions{Topics: []string{r.name.String()}, Subscription: holdName + "-" + rand.Text(),
		Start: client.Earliest(), ReadCompacted: r.compacted, NoCreate: true, QueueBytes: 4 << 20})
	if err != nil {
		return c.failed("its brokers", err)
	}
	defer func() { _ = reader.Close(ctx) }() // the end of the connection closes it too
	ends, err := reader.LastMessageIDs(ctx)
	last := ends[r.name.String()].Position
	for more := last.Entry >= 0; more && err == nil; {
		var e client.Entry
		moment, cancel := context.WithTimeoutCause(ctx, j.opts.Patience, fmt.Errorf("%w: the stored entries do not arrive", client.ErrTimeout))
		e, err = reader.ReceiveEntry(moment)
		if cancel(); err != nil {
			break
		}
		if more, err = r.visit(brokers, e); err != nil {
			return err
		}
		r.entries--
		more = more && r.entries > 0 && positionOf(e.Position).Before(positionOf(last))
	}
	return c.failed("its brokers", err)
}

func positionOf(p client.Position) adminclient.Position {
	return adminclient.Position{Ledger: p.Ledger, Entry: p.Entry}
}

// isOwn reports that an entry on Pulsar was published on Geminga.
func (j *Job) isOwn(e client.Entry) bool {
	return e.Metadata.Replicated && string(entrycopy.SourceOf(e.Section.Metadata).Cluster) == j.geminga.name
}

// oldestCompacted returns the position of the first entry in Pulsar's compacted view that Geminga must get.
func (j *Job) oldestCompacted(ctx context.Context, p *partition) (at adminclient.Position, exists bool, _ error) {
	err := j.read(ctx, j.pulsar, reading{p.name, true, p.from.internal.Compacted.Entries, func(_ *client.Client, e client.Entry) (bool, error) {
		at, exists = positionOf(e.Position), !j.isOwn(e)
		return !exists, nil
	}})
	return at, exists, err
}

// firstArrived returns the position on Pulsar of the first entry that Geminga has got from there.
func (j *Job) firstArrived(ctx context.Context, p *partition) (at adminclient.Position, exists bool, _ error) {
	err := j.read(ctx, j.geminga, reading{p.name, false, p.to.internal.Entries, func(_ *client.Client, e client.Entry) (bool, error) {
		origin := entrycopy.SourceOf(e.Section.Metadata)
		at = adminclient.Position{Ledger: origin.Ledger, Entry: origin.Entry}
		exists = origin.HasPosition && string(origin.Cluster) == j.pulsar.name
		return !exists, nil
	}})
	return at, exists, err
}

// sendKeys sends the entries of the compacted view that lie before the log, which must be held.
func (j *Job) sendKeys(ctx context.Context, p *partition) error {
	stats, err := j.pulsar.InternalStats(ctx, p.name)
	if err != nil {
		return j.pulsar.failed(p.name, err)
	}
	first, begun, err := j.firstArrived(ctx, p)
	if err != nil {
		return err
	}
	s := &sender{job: j, name: p.name, schemas: map[int64][]byte{}, changed: make(chan struct{}, 1), ended: make(chan error, 1)}
	defer s.close()
	err = j.read(ctx, j.pulsar, reading{p.name, true, stats.Compacted.Entries, func(pulsar *client.Client, e client.Entry) (bool, error) {
		switch {
		case len(stats.Ledgers) > 0 && e.Position.Ledger >= stats.Ledgers[0].ID:
			return false, nil
		case j.isOwn(e):
			return true, nil
		case begun && positionOf(e.Position).Before(first):
			return false, errors.New("newer messages are on Geminga already")
		}
		return true, s.send(ctx, pulsar, e)
	}})
	if err != nil {
		return err
	}
	return s.await(ctx, func() bool { return s.unconfirmed.Load() == 0 })
}

// sender writes entries to a partition on Geminga as Pulsar's replicator would, with their positions on Pulsar. So Geminga drops
// those that an interrupted run has sent already, and the positions of subscriptions cover them.
type sender struct {
	job     *Job
	name    naming.TopicName
	brokers *client.Client
	pipe    *client.Pipe
	schemas map[int64][]byte // Geminga's versions, by Pulsar's

	unconfirmed atomic.Int64
	changed     chan struct{}
	ended       chan error
}

func (s *sender) open(ctx context.Context) (err error) {
	j := s.job
	if s.brokers, err = j.geminga.connect(ctx, s.name); err != nil {
		return err
	}
	s.pipe, err = s.brokers.OpenPipe(ctx, client.PipeOptions{
		Topic: s.name, Name: naming.ReplicatorProducer(j.pulsar.name, j.geminga.name), Writable: s.wake, Ended: func(err error) { s.ended <- err },
		Receipt: func(client.Receipt) {
			s.unconfirmed.Add(-1)
			s.wake()
		},
	})
	return err
}

func (s *sender) close() {
	if s.pipe != nil {
		s.pipe.Close()
	}
	if s.brokers != nil {
		s.brokers.Close()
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
			return s.job.geminga.failed("its brokers", err)
		case <-time.After(s.job.opts.Patience):
			return s.job.geminga.failed("its brokers", fmt.Errorf("%w: no receipt comes", client.ErrTimeout))
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (s *sender) send(ctx context.Context, pulsar *client.Client, e client.Entry) (err error) {
	if s.pipe == nil {
		if err := s.open(ctx); err != nil {
			return s.job.geminga.failed("its brokers", err)
		}
	}
	c := entrycopy.Changes{From: s.job.pulsar.name, Ledger: e.Position.Ledger, Entry: e.Position.Entry}
	if version := e.Metadata.SchemaVersion; len(version) == 8 {
		if c.SchemaVersion, err = s.translate(ctx, pulsar, int64(binary.BigEndian.Uint64(version))); err != nil {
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
func (s *sender) translate(ctx context.Context, pulsar *client.Client, version int64) (there []byte, _ error) {
	if there, known := s.schemas[version]; known || version < 0 {
		return there, nil
	}
	subject := fmt.Sprint("version ", version, " of the schema")
	switch schema, _, err := pulsar.Schema(ctx, s.name.String(), version); {
	case errors.Is(err, client.ErrNoSchema):
	case err != nil:
		return nil, s.job.pulsar.failed(subject, err)
	case schema.Type != pulsarpb.Schema_None:
		if there, err = s.pipe.RegisterSchema(ctx, schema); err != nil {
			return nil, s.job.geminga.failed(subject, err)
		}
	}
	s.schemas[version] = there
	return there, nil
}
