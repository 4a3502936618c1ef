package verification

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/client"
)

// ReaderOptions say what a Reader reads.
type ReaderOptions struct {
	Topic        naming.TopicName // a partition, or a topic without any
	Subscription string           // how its name begins
	After        Position
	Compacted    bool // the compacted view in place of the log
	// Patience is how long a stored entry may take to arrive.
	Patience time.Duration
}

// Reader is a Log that ends at the entry which was the last when it was opened.
type Reader struct {
	opts     ReaderOptions
	consumer *client.Consumer
	at, last Position
	entry    Entry
	ended    context.Context // so that Next needs no timer while entries are queued
}

// Open connects a reader. The caller closes it.
func Open(ctx context.Context, c *client.Client, o ReaderOptions) (*Reader, error) {
	start := client.Earliest()
	if o.After.Ledger >= 0 {
		start.Position = client.Position{Ledger: o.After.Ledger, Entry: o.After.Entry}
	}
	consumer, err := c.NewReader(ctx, client.ReaderOptions{
		Topics: []string{o.Topic.String()}, Subscription: o.Subscription + "-" + rand.Text(), Start: start, ReadCompacted: o.Compacted,
		NoCreate: true, QueueSize: 100_000, QueueBytes: 8 << 20,
	})
	if err != nil {
		return nil, err
	}
	ended, end := context.WithCancel(context.Background())
	end()
	r := &Reader{opts: o, consumer: consumer, at: o.After, ended: ended}
	ends, err := consumer.LastMessageIDs(ctx)
	if err != nil {
		r.Close(ctx)
		return nil, err
	}
	r.last = positionOf(ends[o.Topic.String()].Position)
	return r, nil
}

// Next implements Log.
func (r *Reader) Next(ctx context.Context) (*Entry, error) {
	for r.last.Entry >= 0 && r.at.Before(r.last) {
		e, err := r.receive(ctx)
		if err != nil {
			return nil, err
		}
		if at := positionOf(e.Position); r.at.Before(at) { // a broker begins with the entry at which a reader starts
			r.at, r.entry = at, Entry{e, r.opts.Compacted}
			return &r.entry, nil
		}
	}
	return nil, nil
}

func (r *Reader) receive(ctx context.Context) (client.Entry, error) {
	if err := ctx.Err(); err != nil {
		return client.Entry{}, err
	}
	if e, err := r.consumer.ReceiveEntry(r.ended); !errors.Is(err, context.Canceled) {
		return e, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, r.opts.Patience, client.ErrTimeout)
	defer cancel()
	e, err := r.consumer.ReceiveEntry(ctx)
	if errors.Is(err, client.ErrTimeout) {
		err = fmt.Errorf("%w: the stored entries up to %s do not arrive", err, r.last)
	}
	return e, err
}

// Close leaves nothing behind on the broker.
func (r *Reader) Close(ctx context.Context) {
	_ = r.consumer.Close(ctx) // the end of the connection closes it too
}

// WithCompacted returns a Log of all that a topic has: the entries of its compacted view that lie before its log, and then the
// log. The log is asked first, so that nothing is trimmed between the two.
func WithCompacted(log, view Log) Log { return &joined{log: log, view: view} }

type joined struct {
	log, view Log // view is nil once it has ended
	first     *Entry
	begun     bool
}

func (j *joined) Next(ctx context.Context) (_ *Entry, err error) {
	if j.view == nil {
		return j.log.Next(ctx)
	}
	if !j.begun {
		j.begun = true
		j.first, err = j.log.Next(ctx)
		if err != nil {
			return nil, err
		}
	}
	e, err := j.view.Next(ctx)
	if err != nil || e != nil && (j.first == nil || positionOf(e.Position).Before(positionOf(j.first.Position))) {
		return e, err
	}
	j.view = nil
	return j.first, nil
}
