package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// ConsumerOptions describe a consumer. Subscription is required, and either Topics or Pattern.
type ConsumerOptions struct {
	Topics        []string
	Pattern       string // see ParsePattern
	Subscription  string
	Type          pulsarpb.CommandSubscribe_SubType
	NonDurable    bool
	Earliest      bool // where a new subscription begins; else at the end
	Name          string
	Priority      int32
	Metadata      map[string]string // shown in the topic's stats
	ReadCompacted bool
	NoCreate      bool // a missing topic is TopicNotFound
	// StopAtDamage makes Receive fail with ErrDamaged from the first entry on that cannot be read. Else that is acknowledged and
	// passed over, as Pulsar's clients do.
	StopAtDamage bool

	QueueSize  int // messages that are fetched ahead of Receive; default 1,000
	QueueBytes int // and their bytes; default 16 MiB

	// Allow, if set, is asked before each partition is subscribed to. Its error fails Subscribe; what appears later is left out.
	Allow           func(ctx context.Context, topic naming.TopicName) error
	ConnectionGroup string // see ProducerOptions
}

// ReaderOptions describe a reader. The fields that ConsumerOptions has too mean the same.
type ReaderOptions struct {
	Topics  []string
	Pattern string
	// Start is Earliest, Latest, or on a single partition the message after which to begin. The zero value is Latest.
	Start     MessageID
	Inclusive bool      // begin with Start itself
	StartTime time.Time // if set, begin with the first message published then or later

	Subscription          string // default: a random name
	Name                  string
	Metadata              map[string]string
	ReadCompacted         bool
	NoCreate              bool
	QueueSize, QueueBytes int
	Allow                 func(ctx context.Context, topic naming.TopicName) error
	ConnectionGroup       string
}

// Consumer receives the messages of one subscription on some topics, which may be partitioned.
type Consumer struct {
	client  *Client
	opts    ConsumerOptions
	topics  []naming.TopicName
	pattern *Pattern
	reader  bool // it acknowledges by itself
	life    context.Context
	end     context.CancelCauseFunc
	// receiving is held by the one goroutine that unpacks entries.
	receiving chan struct{}

	mu         sync.Mutex
	partitions map[string]*partitionConsumer
	queue      []*entry // as they have arrived
	queueBytes int
	starved    []*partitionConsumer // they wait for room in the queue
	feeder     *time.Timer
	ready      *unpacked   // the entry whose messages are being received; nil: none
	chunked    []*assembly // the oldest first
	damage     error       // see StopAtDamage
	changed    signal
}

// Subscribe connects a consumer. ctx bounds only that.
func (c *Client) Subscribe(ctx context.Context, o ConsumerOptions) (*Consumer, error) {
	if o.Subscription == "" {
		return nil, fmt.Errorf("%w: a consumer needs the name of a subscription", ErrBadOption)
	}
	from := start{id: Latest()}
	if o.Earliest {
		from.id = Earliest()
	}
	return c.newConsumer(ctx, o, from, false)
}

// NewReader connects a consumer that leaves no subscription behind, and whose messages need no acknowledgement.
func (c *Client) NewReader(ctx context.Context, o ReaderOptions) (*Consumer, error) {
	from := start{id: o.Start, inclusive: o.Inclusive, time: o.StartTime}
	if o.Start == (MessageID{}) || !o.StartTime.IsZero() {
		from.id = Latest()
	}
	return c.newConsumer(ctx, ConsumerOptions{
		Topics: o.Topics, Pattern: o.Pattern, Subscription: cmp.Or(o.Subscription, "reader-"+rand.Text()[:12]), NonDurable: true,
		Name: o.Name, Metadata: o.Metadata,
		ReadCompacted: o.ReadCompacted, NoCreate: o.NoCreate, QueueSize: o.QueueSize, QueueBytes: o.QueueBytes, Allow: o.Allow,
		ConnectionGroup: o.ConnectionGroup,
	}, from, true)
}

// start is where a consumer begins.
type start struct {
	id        MessageID
	inclusive bool
	time      time.Time
}

func (c *Client) newConsumer(ctx context.Context, o ConsumerOptions, from start, reader bool) (*Consumer, error) {
	o.QueueSize, o.QueueBytes = cmp.Or(o.QueueSize, 1000), cmp.Or(o.QueueBytes, 16<<20)
	o.Name = cmp.Or(o.Name, rand.Text()[:8])
	k := &Consumer{
		client: c, opts: o, reader: reader, partitions: map[string]*partitionConsumer{}, receiving: make(chan struct{}, 1),
	}
	if err := k.parseTopics(); err != nil {
		return nil, err
	}
	names, err := k.discover(ctx, !o.NoCreate)
	if err != nil {
		return nil, err
	}
	if len(names) != 1 && !from.id.isEnd() {
		return nil, fmt.Errorf("%w: a message id is valid in one partition only, and there are %d: name the partition",
			ErrBadOption, len(names))
	}
	k.life, k.end = context.WithCancelCause(c.life)
	err = forAll(names, func(name naming.TopicName) error { return k.allow(ctx, name) })
	if err == nil {
		err = forAll(names, func(name naming.TopicName) error { return k.add(ctx, name, from) })
	}
	if err != nil {
		_ = k.Close(ctx)
		return nil, err
	}
	if k.pattern != nil || !slices.Equal(names, k.topics) {
		c.refreshWhile(k.life, k.refresh)
	}
	return k, nil
}

func (k *Consumer) parseTopics() (err error) {
	if (k.opts.Pattern == "") == (len(k.opts.Topics) == 0) {
		return fmt.Errorf("%w: a consumer needs either topics or a pattern", ErrBadOption)
	}
	if k.opts.Pattern != "" {
		k.pattern, err = ParsePattern(k.opts.Pattern)
		return err
	}
	for _, topic := range k.opts.Topics {
		name, err := naming.ParseTopicName(topic)
		if err != nil {
			return err
		}
		k.topics = append(k.topics, name)
	}
	return nil
}

// discover returns the partitions that the consumer should have, each once.
func (k *Consumer) discover(ctx context.Context, create bool) (all []naming.TopicName, _ error) {
	if k.pattern != nil {
		return k.client.matches(ctx, k.pattern)
	}
	seen := map[naming.TopicName]bool{}
	for _, topic := range k.topics {
		names, err := k.client.expand(ctx, topic, create)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if !seen[name] {
				seen[name], all = true, append(all, name)
			}
		}
	}
	return all, nil
}

func (k *Consumer) allow(ctx context.Context, name naming.TopicName) error {
	if k.opts.Allow == nil {
		return nil
	}
	return k.opts.Allow(ctx, name)
}

func (k *Consumer) add(ctx context.Context, name naming.TopicName, from start) error {
	pc := newPartitionConsumer(k, name, from)
	k.mu.Lock()
	k.partitions[pc.topic] = pc
	k.mu.Unlock()
	err := pc.link.open(ctx)
	if err != nil {
		pc.leave()
	} else if !from.time.IsZero() && name.IsPersistent() {
		err = pc.seek(ctx, from)
	}
	if k.pattern != nil && HasCode(err, pulsarpb.ServerError_TopicNotFound) { // deleted since it was listed
		return nil
	}
	return err
}

func (k *Consumer) remove(pc *partitionConsumer) {
	k.mu.Lock()
	defer k.mu.Unlock()
	pc.session = session{}
	pc.discardQueued()
	delete(k.partitions, pc.topic)
}

// refresh subscribes to new partitions from their beginning: all that they hold is newer than the consumer.
func (k *Consumer) refresh() {
	names, err := k.discover(k.life, false)
	for _, name := range names {
		k.mu.Lock()
		known := k.partitions[name.String()] != nil
		k.mu.Unlock()
		if !known && k.allow(k.life, name) == nil {
			err = cmp.Or(k.add(k.life, name, start{id: Earliest()}), err)
		}
	}
	if err != nil && k.life.Err() == nil {
		k.client.opts.Logger.Debug("new partitions and topics are not yet subscribed to", "subscription",
			k.opts.Subscription, "error", err)
	}
}

func (k *Consumer) all() []*partitionConsumer {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Values(k.partitions))
}

// Topics returns the partitions that the consumer has now.
func (k *Consumer) Topics() (names []naming.TopicName) {
	for _, pc := range k.all() {
		names = append(names, pc.link.topic)
	}
	return names
}

// ordered is true for the types of subscription that deliver in order, and can only begin again at the first unacknowledged
// message.
func (k *Consumer) ordered() bool {
	return k.opts.Type == pulsarpb.CommandSubscribe_Exclusive || k.opts.Type == pulsarpb.CommandSubscribe_Failover
}

// Done is closed when the consumer has been closed, or a broker has refused it for good. Err then says why.
func (k *Consumer) Done() <-chan struct{} { return k.life.Done() }

// Err is nil until Done is closed.
func (k *Consumer) Err() error { return endOf(k.life) }

// Receive waits for the next message.
func (k *Consumer) Receive(ctx context.Context) (m *Message, err error) {
	err = k.whenReady(ctx, nil, func() {
		m = k.ready.next()
		if k.ready.count == 0 {
			k.ready = nil
			k.partitions[m.ID.Topic].entryDone(m.ID.Position)
		}
	})
	return m, err
}

// whenReady unpacks entries until there is a message, and then calls use under the lock. It returns without that when the queue
// is empty and giveUp says so.
func (k *Consumer) whenReady(ctx context.Context, giveUp func() bool, use func()) error {
	select {
	case k.receiving <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-k.receiving }()
	k.mu.Lock()
	defer k.mu.Unlock()
	for {
		switch {
		case k.life.Err() != nil:
			return k.Err()
		case k.damage != nil:
			return k.damage
		case k.ready != nil:
			use()
			return nil
		case len(k.queue) > 0:
			k.unpackNext()
		case giveUp != nil && giveUp():
			return nil
		default:
			if err := k.changed.await(ctx, k.life, &k.mu); err != nil {
				return err
			}
		}
	}
}

// EndOfTopic reports that all topics are terminated, and that their messages are received and acknowledged.
func (k *Consumer) EndOfTopic() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, pc := range k.partitions {
		if !pc.reachedEnd {
			return false
		}
	}
	return len(k.partitions) > 0 && len(k.queue) == 0 && k.ready == nil
}

// Unsubscribe deletes the subscription and closes the consumer. After an error the consumer goes on, with the partitions that are
// left.
func (k *Consumer) Unsubscribe(ctx context.Context) error {
	err := forAll(k.all(), func(pc *partitionConsumer) error {
		return pc.link.exclusively(ctx, func(ctx context.Context) error {
			_, err := pc.link.request(ctx, func(id uint64, request *uint64) *pulsarpb.BaseCommand {
				return &pulsarpb.BaseCommand{
					Type: pulsarpb.BaseCommand_UNSUBSCRIBE.Enum(), Unsubscribe: &pulsarpb.CommandUnsubscribe{
						ConsumerId: &id, RequestId: request,
					},
				}
			})
			if err == nil {
				pc.leave()
			}
			return err
		})
	})
	if err != nil {
		return err
	}
	return k.Close(ctx)
}

// Close waits until the brokers have removed the consumer, and so have its acknowledgements. It is needed after Done as well.
func (k *Consumer) Close(ctx context.Context) error {
	k.end(fmt.Errorf("the consumer is %w", ErrClosed))
	var links []*link
	for _, pc := range k.all() {
		links = append(links, pc.link)
	}
	return closeAll(ctx, links)
}
