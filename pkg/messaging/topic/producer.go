package topic

import (
	"errors"
	"fmt"
	"time"

	"geminga/pkg/messaging/dedup"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/messaging/txn"
)

// ProducerRequest asks for a producer.
type ProducerRequest struct {
	ID               uint64
	Name             string // "": the broker generates one
	Epoch            uint64 // rises with each of the client's attempts to connect
	UserProvidedName bool
	AccessMode       AccessMode
	TopicEpoch       uint64            // from its last exclusive access; 0: none
	OnWait           func(name string) // called before AddProducer returns if it has to wait for exclusive access; may be nil
	Metadata         map[string]string
	Address          string // of the client, for stats
	ClientVersion    string
	Role             string // for txn.Question
	Sink             Sink
	// Kafka says that each payload is a record batch that has passed kafkabatch.Check. OpenOffsets must have succeeded.
	Kafka bool
	// Source is the cluster whose replicator it is, or "". Replication.Expect must have succeeded. No limit or access mode applies
	// to it.
	Source string
}

// Producer is a producer on one connection; a client that reconnects gets a new one. The exported fields never change.
//
// A removed Producer accepts no more messages, but those in flight still complete and their receipts go to its Sink.
// Completions use only the Producer itself, so its name and its connection may be reused or gone by then.
type Producer struct {
	ID               uint64
	Name             string
	Epoch            uint64
	UserProvidedName bool
	AccessMode       AccessMode
	TopicEpoch       uint64 // 0: shared access
	Metadata         map[string]string
	Address          string
	ClientVersion    string
	ConnectedSince   time.Time

	topic   *Topic
	out     *outbox
	kafka   bool
	inbound *inbound // nil: it is no replicator
	removed bool
	pending int    // messages in flight
	drained func() // if not nil, called when the last message in flight has its receipt
	dedup   *dedup.Producer
	counts  producerCounters

	role       string
	unverified *unverified // nil: no message waits for a coordinator
	staleTxn   txn.ID      // see Claim.MayBeStale
}

// Topic returns the topic. Any goroutine.
func (p *Producer) Topic() *Topic { return p.topic }

// AddProducer registers a producer. done gets the last stored sequence id of that producer name (-1: none or unknown). It is
// called before AddProducer returns, unless the producer has to wait for exclusive access.
func (t *Topic) AddProducer(r ProducerRequest, done func(p *Producer, lastSequenceID int64, err error)) {
	t.usage.count++
	p, err := t.addProducer(&r)
	if errors.Is(err, errWait) {
		t.producers.wait(r, done)
		return
	}
	if err != nil {
		done(nil, -1, err)
		return
	}
	last := int64(-1)
	if p.dedup != nil {
		last = t.dedup.LastSequenceID(p.dedup)
	}
	done(p, last, nil)
}

func (t *Topic) addProducer(r *ProducerRequest) (*Producer, error) {
	if err := t.ready(); err != nil {
		return nil, err
	}
	if r.Kafka {
		if err := t.offsetsOpen(); err != nil {
			return nil, err
		}
	}
	if t.opts.ImportsFrom != "" {
		return nil, fmt.Errorf("%s: %w", t.fullName, ErrImporting)
	}
	if t.Sealed() {
		return nil, fmt.Errorf("%s: %w", t.fullName, refusal.ErrTerminated)
	}
	if r.Name == "" {
		r.Name = t.env.Names.Next()
	}
	if err := t.producers.admit(r, t.opts.MaxProducersPerTopic); err != nil {
		return nil, err
	}
	p := &Producer{
		ID: r.ID, Name: r.Name, Epoch: r.Epoch, UserProvidedName: r.UserProvidedName, AccessMode: r.AccessMode,
		Metadata: r.Metadata, Address: r.Address, ClientVersion: r.ClientVersion, ConnectedSince: time.Now(), topic: t, kafka: r.Kafka,
		role: r.Role,
	}
	if r.Source != "" {
		t.replication.connect(r.Source, p)
	} else if t.dedup != nil && !r.Kafka {
		p.dedup = t.dedup.Connect(p.Name, p.ClientVersion)
	}
	t.producers.add(p, r)
	t.replication.producerAdded(p)
	return p, nil
}

// RemoveProducer removes a producer whose client has closed it or whose connection is gone. drained, if not nil, is called
// when its last message in flight has a receipt, perhaps at once. A producer that is already removed only gets that call.
func (t *Topic) RemoveProducer(p *Producer, drained func()) {
	t.exec.AssertCurrent()
	t.producers.remove(p)
	if drained != nil {
		p.whenDrained(drained)
	}
	for t.state == running && t.producers.len() == 0 && len(t.producers.waiting) > 0 {
		w := t.producers.nextWaiting()
		t.AddProducer(w.request, w.done)
	}
}

func (p *Producer) whenDrained(f func()) {
	if p.pending == 0 {
		f()
		return
	}
	p.drained = f
}

// CancelWaitingProducer cancels a request that waits for exclusive access; its done gets ErrNotReady. Other requests
// are not affected.
func (t *Topic) CancelWaitingProducer(s Sink, id uint64) {
	t.exec.AssertCurrent()
	t.producers.failWaiting(func(r *ProducerRequest) bool { return r.Sink == s && r.ID == id })
}

// ExclusiveProducer returns the name of the producer with exclusive access, or "".
func (t *Topic) ExclusiveProducer() string {
	if t.producers.exclusive == nil {
		return ""
	}
	return t.producers.exclusive.Name
}
