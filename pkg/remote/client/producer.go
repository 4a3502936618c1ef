package client

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// ProducerOptions describe a producer. Only Topic is required.
type ProducerOptions struct {
	Topic       string
	Name        string  // empty: the broker chooses one
	Schema      *Schema // nil: bytes
	Compression pulsarpb.CompressionType
	Metadata    map[string]string // shown in the topic's stats
	// LastSequenceID is the one before the first message's. If nil, it is the last that the broker has stored under Name.
	LastSequenceID *int64

	SendTimeout     time.Duration // default 30 s; negative: none
	MaxPending      int           // messages without a receipt; default 1,000
	MaxPendingBytes int           // default 16 MiB; one message may always be pending
	BatchMessages   int           // the most in a batch; 0: no batches
	BatchDelay      time.Duration // default 1 ms

	Hash            Hash // default: as Kafka's Java producer on Kafka's topics, else JavaStringHash
	SinglePartition bool // messages without a key go to one partition, and not to each in turn
	Lazy            bool // connect to a partition at its first message
	NoCreate        bool // a missing topic is TopicNotFound

	// ConnectionGroup separates connections. A broker throttles a producer by not reading from its connection, which delays all on
	// it.
	ConnectionGroup string
}

// Producer sends messages to a topic, which may be partitioned.
type Producer struct {
	client *Client
	opts   ProducerOptions
	topic  naming.TopicName
	life   context.Context
	end    context.CancelCauseFunc

	mu           sync.Mutex
	partitions   []*partitionProducer // only grows
	kafkaTopic   bool
	turn         int // chooses the partition of a message without a key
	pending      int
	pendingBytes int
	room         signal
}

// NewProducer connects a producer. ctx bounds only that.
func (c *Client) NewProducer(ctx context.Context, o ProducerOptions) (*Producer, error) {
	name, err := naming.ParseTopicName(o.Topic)
	if err != nil {
		return nil, err
	}
	o.SendTimeout = cmp.Or(o.SendTimeout, 30*time.Second)
	o.MaxPending, o.MaxPendingBytes = cmp.Or(o.MaxPending, 1000), cmp.Or(o.MaxPendingBytes, 16<<20)
	o.BatchDelay = cmp.Or(o.BatchDelay, time.Millisecond)
	layout, err := c.partitioning(ctx, name, !o.NoCreate)
	if err != nil {
		return nil, err
	}
	names := layout.names(name)
	p := &Producer{client: c, opts: o, topic: name, turn: rand.N(len(names))}
	p.life, p.end = context.WithCancelCause(c.life)
	context.AfterFunc(p.life, p.failPending)
	p.adopt(layout)
	if !o.Lazy {
		if err := forAll(p.partitions, func(pp *partitionProducer) error { return pp.link.open(ctx) }); err != nil {
			_ = p.Close(ctx)
			return nil, err
		}
	}
	if names[0] != name {
		c.refreshWhile(p.life, func() {
			if layout, err := c.partitioning(p.life, name, false); err == nil {
				p.adopt(layout)
			}
		})
	}
	return p, nil
}

func (p *Producer) adopt(layout partitioning) {
	names := layout.names(p.topic)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.kafkaTopic = layout.kafkaTopic
	for _, name := range names[min(len(names), len(p.partitions)):] {
		p.partitions = append(p.partitions, newPartitionProducer(p, name))
	}
}

// Done is closed when the producer has been closed, or a broker has refused it for good. Err then says why.
func (p *Producer) Done() <-chan struct{} { return p.life.Done() }

// Err is nil until Done is closed.
func (p *Producer) Err() error { return endOf(p.life) }

// SchemaVersion returns the version under which the producer's schema is registered, once it is connected; else NoSchema.
func (p *Producer) SchemaVersion() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	version := NoSchema
	for _, pp := range p.partitions {
		version = max(version, decodeVersion(pp.schemaVersion))
	}
	return version
}

// Send returns when the message is stored. After an error it may be stored or not.
func (p *Producer) Send(ctx context.Context, m *Outgoing) (MessageID, error) {
	type result struct {
		id  MessageID
		err error
	}
	done := make(chan result, 1)
	if err := p.SendAsync(ctx, m, func(id MessageID, err error) { done <- result{id, err} }); err != nil {
		return MessageID{}, err
	}
	if p.opts.BatchMessages > 0 {
		p.flushBatches()
	}
	select {
	case r := <-done:
		return r.id, r.err
	case <-ctx.Done():
		return MessageID{}, context.Cause(ctx)
	}
}

// SendAsync waits while too much is pending. Unless it returns an error, done is called once, and must not block.
func (p *Producer) SendAsync(ctx context.Context, m *Outgoing, done func(MessageID, error)) error {
	size := m.size()
	return p.admit(ctx, routingKey{m.key(), m.KeyBase64}, size, func(pp *partitionProducer) error {
		return pp.addMessage(m, waiter{done, size})
	})
}

// SendEntry is SendAsync for an entry as a topic stores it: a batch, a chunk or a marker, compressed or encrypted. Metadata and
// body are sent unchanged, so the sequence ids, the producer's name and the schema's version are the caller's business.
func (p *Producer) SendEntry(
	ctx context.Context, meta *pulsarpb.MessageMetadata, body []byte, done func(MessageID, error),
) error {
	key := routingKey{meta.PartitionKey, meta.GetPartitionKeyB64Encoded()}
	return p.admit(ctx, key, len(body), func(pp *partitionProducer) error {
		pp.flushBatch()
		return pp.addEntry(meta, body, []waiter{{done, len(body)}}, false)
	})
}

// admit calls add under the lock, when the key's partition has been connected and there is room.
func (p *Producer) admit(ctx context.Context, key routingKey, size int, add func(*partitionProducer) error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	pp := p.choose(key)
	if !pp.opened {
		p.mu.Unlock()
		err := pp.link.open(ctx)
		p.mu.Lock()
		if err != nil {
			return err
		}
	}
	for p.pending >= p.opts.MaxPending || p.pending > 0 && p.pendingBytes+size > p.opts.MaxPendingBytes {
		if err := p.room.await(ctx, p.life, &p.mu); err != nil {
			return err
		}
	}
	if p.life.Err() != nil {
		return p.Err()
	}
	if err := add(pp); err != nil {
		return err
	}
	p.pending, p.pendingBytes = p.pending+1, p.pendingBytes+size
	return nil
}

func (p *Producer) choose(key routingKey) *partitionProducer {
	n := len(p.partitions)
	if key.text != nil && n > 1 {
		return p.partitions[int(p.hash(key))%n]
	}
	if !p.opts.SinglePartition && len(p.partitions[p.turn].batch.waiters) == 0 { // a batch that has begun is filled first
		p.turn = (p.turn + 1) % n
	}
	return p.partitions[p.turn]
}

func (p *Producer) flushBatches() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pp := range p.partitions {
		pp.flushBatch()
	}
}

// Flush waits until every send is done, and its callback has returned.
func (p *Producer) Flush(ctx context.Context) error {
	p.flushBatches()
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.pending > 0 {
		if err := p.room.await(ctx, context.Background(), &p.mu); err != nil {
			return err
		}
	}
	return p.Err()
}

// finish tells the senders of an entry its fate, and frees its room. It is called without the lock.
func (p *Producer) finish(e *pendingEntry, id MessageID, err error) {
	size := 0
	for i, w := range e.waiters {
		if e.batch && err == nil {
			id.BatchIndex, id.BatchSize = int32(i), int32(len(e.waiters))
		}
		w.done(id, err)
		size += w.size
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending, p.pendingBytes = p.pending-len(e.waiters), p.pendingBytes-size
	p.room.raise()
}

func (p *Producer) all() []*partitionProducer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clip(p.partitions)
}

func (p *Producer) failPending() {
	for _, pp := range p.all() {
		pp.failPending(p.Err())
	}
}

// Close fails what is pending, and waits until the brokers have removed the producer. It is needed after Done as well.
func (p *Producer) Close(ctx context.Context) error {
	p.end(fmt.Errorf("the producer is %w", ErrClosed))
	p.failPending()
	var links []*link
	for _, pp := range p.all() {
		links = append(links, pp.link)
	}
	return closeAll(ctx, links)
}
