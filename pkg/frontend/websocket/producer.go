package websocket

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"geminga/pkg/frontend/gateway"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/authz"
	"geminga/rpc/pulsarpb"
)

const (
	// unansweredBytes bounds the frames of a producer whose answers are not yet written. Beyond it the socket is not read.
	unansweredBytes = 2 << 20
	frameOverhead   = 512
	// busyFor lets a socket take the name of one that its peer has just closed.
	busyFor = 250 * time.Millisecond
)

// Pulsar's numbers in "send-error:N".
const (
	badJSON       = 3
	badPayload    = 7
	publishFailed = 8
)

type producer struct {
	socket   *socket
	topic    naming.TopicName
	opts     client.ProducerOptions
	producer *client.Producer

	answered, written chan struct{} // wake the writer and the reader

	mu         sync.Mutex
	answers    []receipt
	unanswered int // bytes
}

func newProducer(k *socket, topic naming.TopicName, q *query, metadata map[string]string) (*producer, error) {
	o := client.ProducerOptions{
		Topic: topic.String(), Name: q.text("producerName"), Metadata: metadata, ConnectionGroup: gateway.ProducerGroup(topic),
		SendTimeout: q.millis("sendTimeoutMillis", 30*time.Second), MaxPending: q.count("maxPendingMessages", 0),
		Hash: choice(q, "hashingScheme", nil, map[string]client.Hash{
			"JavaStringHash": client.JavaStringHash, "Murmur3_32Hash": client.Murmur3Hash,
		}),
		SinglePartition: choice(q, "messageRoutingMode", true, map[string]bool{"SinglePartition": true, "RoundRobinPartition": false}),
		Compression:     pulsarpb.CompressionType(choice(q, "compressionType", 0, pulsarpb.CompressionType_value)),
	}
	if err := gateway.CheckProducerName(o.Name); err != nil {
		return nil, err
	}
	if o.SendTimeout == 0 {
		o.SendTimeout = -1
	}
	if q.values.Has("initialSequenceId") {
		o.LastSequenceID = new(q.number("initialSequenceId", 0, -1, math.MaxInt64-1))
	}
	if q.flag("batchingEnabled", false) {
		o.BatchDelay = q.millis("batchingMaxPublishDelay", time.Millisecond)
		o.BatchMessages = q.count("batchingMaxMessages", 1000)
		if o.BatchMessages == 0 {
			o.BatchMessages = math.MaxInt32
		}
	}
	if q.values.Has("encryptionKeys") {
		q.fault("encryptionKeys", "a producer of the WebSocket API cannot encrypt")
	}
	return &producer{socket: k, topic: topic, opts: o, answered: make(chan struct{}, 1), written: make(chan struct{}, 1)}, q.err
}

func (p *producer) needs() []authz.Request {
	return []authz.Request{authz.OnTopic(authz.Produce, p.topic, "")}
}

func (p *producer) open(ctx context.Context) (err error) {
	p.producer, err = gateway.WhileBusy(ctx, busyFor, func() (*client.Producer, error) {
		return p.socket.server.gateway.Client.NewProducer(ctx, p.opts)
	})
	return err
}

// publication is a frame of a producer.
type publication struct {
	Payload, Key, Context, EventTime *gateway.Text
	Properties                       map[string]gateway.Text
	ReplicationClusters              []string
	DeliverAt, DeliverAfterMs        json.Number
}

// receipt answers a publication.
type receipt struct {
	Result        string        `json:"result"`
	MessageID     []byte        `json:"messageId,omitempty"`
	ErrorCode     int           `json:"errorCode"`
	ErrorMsg      string        `json:"errorMsg,omitempty"`
	Context       *gateway.Text `json:"context,omitempty"`
	SchemaVersion int           `json:"schemaVersion"`

	size int // of the publication
}

func (p *producer) receive(frame []byte) error {
	size := len(frame) + frameOverhead
	for !p.reserve(size) {
		select {
		case <-p.written:
		case <-p.socket.life.Done():
			return nil
		}
	}
	var in publication
	if err := json.Unmarshal(frame, &in); err != nil {
		p.fail(receipt{size: size}, badJSON, fmt.Errorf("the frame is not a message in JSON: %w", err))
		return nil
	}
	r := receipt{size: size, Context: in.Context}
	m, err := in.message()
	if err != nil {
		p.fail(r, badPayload, err)
		return nil
	}
	done := func(id client.MessageID, err error) {
		if err != nil {
			p.fail(r, publishFailed, err)
			return
		}
		id.BatchSize = 0 // as in Pulsar
		r.Result, r.MessageID = "ok", id.Bytes()
		p.socket.server.metrics.count(published)
		p.answer(r)
	}
	if err := p.producer.SendAsync(p.socket.life, m, done); err != nil {
		done(client.MessageID{}, err)
	}
	return nil
}

func (in *publication) message() (_ *client.Outgoing, err error) {
	if in.Payload == nil {
		return nil, errors.New("the message has no payload")
	}
	m := &client.Outgoing{Properties: gateway.Strings(in.Properties), ReplicateTo: in.ReplicationClusters}
	m.Payload, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(string(*in.Payload), "="))
	if err != nil {
		return nil, fmt.Errorf("the payload is not Base64: %w", err)
	}
	m.HasKey = in.Key != nil
	if m.HasKey {
		m.Key = string(*in.Key)
	}
	if in.EventTime != nil {
		m.EventTime, err = parseTime(string(*in.EventTime))
		if err != nil {
			return nil, fmt.Errorf("eventTime %.100q is not like 2018-11-26T14:22:59.84+01:00", *in.EventTime)
		}
	}
	m.DeliverAt, err = gateway.DeliveryTime(in.DeliverAt, in.DeliverAfterMs)
	return m, err
}

// parseTime also takes a time without seconds, as Java does.
func parseTime(text string) (time.Time, error) {
	if t, err := time.Parse("2006-01-02T15:04Z07:00", text); err == nil {
		return t, nil
	}
	return time.Parse(time.RFC3339, text)
}

func (p *producer) reserve(size int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	room := p.unanswered == 0 || p.unanswered+size <= unansweredBytes
	if room {
		p.unanswered += size
	}
	return room
}

func (p *producer) fail(r receipt, code int, err error) {
	r.Result, r.ErrorMsg = "send-error:"+strconv.Itoa(code), err.Error()
	p.socket.server.metrics.count(failed)
	p.answer(r)
}

func (p *producer) answer(r receipt) {
	p.mu.Lock()
	p.answers = append(p.answers, r)
	p.mu.Unlock()
	wake(p.answered)
}

// send answers also what is under way when the socket ends: a peer may send and close without waiting.
func (p *producer) send() error {
	k := p.socket
	for k.life.Err() == nil {
		select {
		case <-p.answered:
			if err := p.writeAnswers(); err != nil {
				k.end(err)
			}
		case <-k.life.Done():
		}
	}
	ctx, cancel := context.WithTimeout(k.server.life, 30*time.Second)
	defer cancel()
	_ = p.producer.Flush(ctx) // each message has its own answer
	return p.writeAnswers()
}

func (p *producer) writeAnswers() error {
	p.mu.Lock()
	answers := p.answers
	p.answers = nil
	p.mu.Unlock()
	size := 0
	for i := range answers {
		if err := p.socket.writeJSON(&answers[i]); err != nil {
			return err
		}
		size += answers[i].size
	}
	p.mu.Lock()
	p.unanswered -= size
	p.mu.Unlock()
	wake(p.written)
	return nil
}

func (p *producer) close(ctx context.Context) { _ = p.producer.Close(ctx) }

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
