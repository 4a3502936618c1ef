package websocket

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"geminga/pkg/frontend/gateway"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/authz"
	"geminga/rpc/pulsarpb"
)

const (
	maxQueueSize = 1000
	// queueBytes is what a consumer fetches ahead of its socket.
	queueBytes    = 1 << 20
	consumerGroup = "consume"
	// maxClaimedBatch bounds the work for an id that this socket has not delivered: its acknowledgement has a bit for each message.
	maxClaimedBatch = 10_000
)

// cryptoAction is what happens to an encrypted message, for which a broker has no key.
type cryptoAction int

const (
	cryptoConsume cryptoAction = iota
	cryptoDiscard
	cryptoFail
)

// consumer is the endpoint of a consumer or a reader.
type consumer struct {
	socket       *socket
	topics       []naming.TopicName // as the peer has named them
	pattern      *client.Pattern
	subscription string
	durable      bool
	details      bool
	crypto       cryptoAction
	window       *window
	deadLetters  *deadLetters // nil: none

	subscribe func(context.Context) (*client.Consumer, error)
	consumer  *client.Consumer
}

func newReceiver(k *socket, subscription string, q *query) *consumer {
	return &consumer{
		socket: k, subscription: strings.Clone(subscription), details: q.flag("details", false),
		crypto: choice(q, "cryptoFailureAction", cryptoConsume, map[string]cryptoAction{
			"CONSUME": cryptoConsume, "DISCARD": cryptoDiscard, "FAIL": cryptoFail,
		}),
		window: newWindow(min(max(1, q.count("receiverQueueSize", maxQueueSize)), maxQueueSize)),
	}
}

// newConsumer takes the topics from the query if the path has none.
func newConsumer(
	k *socket, topic *naming.TopicName, subscription string, q *query, metadata map[string]string,
) (*consumer, error) {
	c := newReceiver(k, subscription, q)
	o := client.ConsumerOptions{
		Subscription: c.subscription, Name: q.text("consumerName"), Priority: int32(q.count("priorityLevel", 0)), Metadata: metadata,
		Type:       pulsarpb.CommandSubscribe_SubType(choice(q, "subscriptionType", 0, pulsarpb.CommandSubscribe_SubType_value)),
		NonDurable: choice(q, "subscriptionMode", false, map[string]bool{"Durable": false, "NonDurable": true}),
		Earliest:   choice(q, "subscriptionInitialPosition", false, map[string]bool{"Latest": false, "Earliest": true}),
		NoCreate:   !q.flag("createTopic", true), QueueSize: c.window.size, QueueBytes: queueBytes, Allow: c.allow,
		ConnectionGroup: consumerGroup,
	}
	c.durable = !o.NonDurable
	if topic != nil {
		c.topics = []naming.TopicName{*topic}
	} else if err := c.parseTopics(q); err != nil {
		return nil, err
	} else if c.pattern != nil {
		o.Pattern = q.text("topicsPattern")
	}
	for _, name := range c.topics {
		o.Topics = append(o.Topics, name.String())
	}
	w := c.window
	w.pull, w.nackDelay = q.flag("pullMode", false), q.millis("negativeAckRedeliveryDelay", time.Minute)
	w.ackTimeout = q.millis("ackTimeoutMillis", 0)
	if w.ackTimeout > 0 && w.ackTimeout < time.Second {
		q.fault("ackTimeoutMillis", "want 0, or at least 1000")
	}
	w.redeliver = func(ids []client.MessageID) { c.consumer.Redeliver(ids...) }
	c.deadLetters = parseDeadLetters(c, q, &o)
	c.subscribe = func(ctx context.Context) (*client.Consumer, error) { return k.server.gateway.Client.Subscribe(ctx, o) }
	return c, q.err
}

func (c *consumer) parseTopics(q *query) (err error) {
	list, pattern := q.text("topics"), q.text("topicsPattern")
	if (list == "") == (pattern == "") {
		return fmt.Errorf("%w: give either topics or topicsPattern", gateway.ErrBadRequest)
	}
	if pattern != "" {
		c.pattern, err = client.ParsePattern(pattern)
		return err
	}
	for text := range strings.SplitSeq(list, ",") {
		name, err := naming.ParseTopicName(strings.TrimSpace(text))
		if err != nil {
			return err
		}
		c.topics = append(c.topics, name)
	}
	return nil
}

// newReader begins the name of its subscription with the role, which a namespace may demand.
func newReader(k *socket, topic naming.TopicName, q *query, metadata map[string]string) (*consumer, error) {
	c := newReceiver(k, strings.TrimPrefix(roleOf(k.identity)+"-reader-"+rand.Text()[:12], "-"), q)
	c.topics, c.window.anonymous = []naming.TopicName{topic}, true
	o := client.ReaderOptions{
		Topics: []string{topic.String()}, Subscription: c.subscription, Name: q.text("readerName"), Metadata: metadata,
		Inclusive: q.flag("inclusive", false),
		NoCreate:  !q.flag("createTopic", true), QueueSize: c.window.size, QueueBytes: queueBytes, Allow: c.allow,
		ConnectionGroup: consumerGroup,
	}
	if q.values.Has("startTime") {
		o.StartTime = time.UnixMilli(max(1, q.number("startTime", 0, 0, math.MaxInt64>>13)))
	}
	start := cmp.Or(q.text("messageId"), "latest")
	var err error
	o.Start, err = client.ParseMessageID(start)
	if err != nil {
		o.Start, err = parseID(strings.ReplaceAll(start, " ", "+"))
		if err != nil { // a plus that was not escaped
			q.fault("messageId", "want earliest, latest, the messageId of a frame, or ledger:entry")
		}
	}
	c.subscribe = func(ctx context.Context) (*client.Consumer, error) { return k.server.gateway.Client.NewReader(ctx, o) }
	return c, q.err
}

func parseID(text string) (client.MessageID, error) {
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return client.MessageID{}, err
	}
	return client.MessageIDFromBytes(b)
}

func (c *consumer) needsOf(topic naming.TopicName) []authz.Request {
	needs := []authz.Request{authz.ToSubscribe(topic, c.subscription, c.durable)}
	if c.deadLetters != nil {
		needs = append(needs, authz.OnTopic(authz.Produce, c.deadLetters.topicFor(topic), ""))
	}
	return needs
}

func (c *consumer) needs() (needs []authz.Request) {
	topics := c.topics
	if c.pattern != nil {
		needs = append(needs, authz.Request{Need: authz.Lookup, Namespace: c.pattern.Namespace})
	}
	if c.consumer != nil {
		topics = append(c.consumer.Topics(), topics...)
	}
	for _, topic := range topics {
		needs = append(needs, c.needsOf(topic)...)
	}
	return needs
}

// allow is asked for each partition and each match of the pattern, also for those that appear later.
func (c *consumer) allow(ctx context.Context, topic naming.TopicName) error {
	return c.socket.authorize(ctx, c.needsOf(topic)...)
}

func (c *consumer) open(ctx context.Context) (err error) {
	c.consumer, err = gateway.WhileBusy(ctx, busyFor, func() (*client.Consumer, error) { return c.subscribe(ctx) })
	return err
}

// command is a frame of a consumer or a reader.
type command struct {
	Type           gateway.Text
	MessageID      gateway.Text
	PermitMessages json.Number
}

func (c *consumer) receive(frame []byte) error {
	var in command
	if err := json.Unmarshal(frame, &in); err != nil {
		return fmt.Errorf("%w: %w", errBadFrame, err)
	}
	switch {
	case in.Type == "isEndOfTopic":
		c.socket.sendEndOfTopic(c.consumer.EndOfTopic)
	case c.window.anonymous:
		c.window.free()
	case in.Type == "permit":
		n, err := in.PermitMessages.Int64()
		if err != nil || n < 0 || n > math.MaxInt32 {
			return fmt.Errorf("%w: a permit needs permitMessages, a number that is not negative", errBadFrame)
		}
		c.window.permit(n)
	case in.Type == "unsubscribe":
		return cmp.Or(c.consumer.Unsubscribe(c.socket.life), errUnsubscribed)
	default:
		return c.acknowledge(&in)
	}
	return nil
}

func (c *consumer) acknowledge(in *command) error {
	id, err := parseID(string(in.MessageID))
	if err != nil {
		return fmt.Errorf("%w: an acknowledgement needs the messageId of a message", errBadFrame)
	}
	if in.Type == "negativeAcknowledge" {
		c.window.postpone(id, c.window.nackDelay)
		c.socket.server.metrics.count(negativelyAcknowledged)
		return nil
	}
	if delivered, known := c.window.remove(id); known {
		c.consumer.Ack(delivered)
	} else if id.BatchSize <= maxClaimedBatch { // it has timed out, or came by an earlier socket
		c.consumer.Ack(id)
	}
	c.socket.server.metrics.count(acknowledged)
	return nil
}

func (c *consumer) send() error {
	k := c.socket
	for k.life.Err() == nil {
		if !c.window.hasRoom() {
			select {
			case <-c.window.changed:
				continue
			case <-k.life.Done():
			case <-c.consumer.Done():
			}
			break
		}
		m, err := c.consumer.Receive(k.life)
		if err != nil {
			break
		}
		if err := c.deliver(m); err != nil {
			return err
		}
	}
	if err := c.consumer.Err(); !errors.Is(err, client.ErrClosed) {
		return err
	}
	return errUnsubscribed
}

func (c *consumer) deliver(m *client.Message) error {
	switch {
	case m.Encryption != nil && c.crypto == cryptoDiscard:
		c.consumer.Ack(m.ID)
	case m.Encryption != nil && c.crypto == cryptoFail: // it stays in the backlog, for a consumer that has the key
	case c.deadLetters.takes(m):
		c.deadLetters.move(m)
	default:
		c.window.add(m.ID)
		c.socket.server.metrics.count(delivered)
		return c.socket.writeMessage(m, c.details)
	}
	return nil
}

func (c *consumer) close(ctx context.Context) {
	c.window.stop()
	_ = c.consumer.Close(ctx) // else the broker removes it with the connection, or when the command arrives
	c.deadLetters.close(ctx)
}
