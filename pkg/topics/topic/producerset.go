package topic

import (
	"fmt"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
)

// producerSet holds the producers of a topic and decides which may connect: by name here, by access mode in access.go. It
// runs on the topic's executor.
type producerSet struct {
	topicName  string
	ownerEpoch ledger.Epoch

	byName   map[string]*Producer
	outboxes map[Sink]*outbox
	inbound  int // how many of them are replicators of other clusters

	exclusive  *Producer // has exclusive access; nil: access is shared
	topicEpoch uint64    // the highest that this owner has seen, see grantExclusive
	waiting    []waitingProducer
}

// outbox collects the receipts for one connection.
type outbox struct {
	sink      Sink
	receipts  []Receipt
	producers int // registered ones that use it
}

func newProducerSet(topicName string, ownerEpoch ledger.Epoch) producerSet {
	return producerSet{topicName: topicName, ownerEpoch: ownerEpoch, byName: map[string]*Producer{}, outboxes: map[Sink]*outbox{}}
}

// len counts the producers of this cluster's clients.
func (s *producerSet) len() int { return len(s.byName) - s.inbound }

// admit returns why a producer may not connect, or errWait. If it may, admit removes the producers that it replaces or
// fences. limit is maxProducersPerTopic.
func (s *producerSet) admit(r *ProducerRequest, limit int) error {
	old := s.byName[r.Name]
	// Another id on the same connection is another producer, however often it has reconnected.
	if old != nil && (old.Epoch >= r.Epoch || old.out.sink == r.Sink && old.ID != r.ID) {
		return fmt.Errorf("%q on %s: %w", r.Name, s.topicName, refusal.ErrProducerBusy)
	}
	if r.Source != "" {
		limit, r.AccessMode = 0, ProducerShared
	} else if old != nil && old.inbound != nil {
		return fmt.Errorf("%q on %s is a replicator: %w", r.Name, s.topicName, refusal.ErrProducerBusy)
	} else if err := s.admitAccessMode(r, old); err != nil {
		return err
	}
	switch {
	case old != nil && old.out.sink == r.Sink:
		s.remove(old) // closing its id would close the new producer
	case old != nil:
		s.close(old)
	case limit > 0 && s.len() >= limit:
		return fmt.Errorf("%s has %d producers: %w", s.topicName, limit, refusal.ErrTooManyProducers)
	}
	return nil
}

// add registers the producer of an admitted request.
func (s *producerSet) add(p *Producer, r *ProducerRequest) {
	p.out = s.outboxes[r.Sink]
	if p.out == nil {
		p.out = &outbox{sink: r.Sink}
		s.outboxes[r.Sink] = p.out
	}
	p.out.producers++
	s.byName[p.Name] = p
	if p.inbound != nil {
		s.inbound++
	}
	if r.AccessMode != ProducerShared {
		s.grantExclusive(p, r.TopicEpoch)
	}
}

func (s *producerSet) remove(p *Producer) {
	if p.removed {
		return
	}
	p.removed = true
	if s.byName[p.Name] == p {
		delete(s.byName, p.Name)
	}
	if p.inbound != nil {
		s.inbound--
	}
	if s.exclusive == p {
		s.exclusive = nil
	}
	if p.dedup != nil {
		p.dedup.Disconnect()
	}
	p.out.producers--
	if p.out.producers == 0 {
		delete(s.outboxes, p.out.sink)
	}
}

// close removes a producer and tells its client.
func (s *producerSet) close(p *Producer) {
	s.remove(p)
	p.out.sink.CloseProducer(p.ID)
}

// closeAll closes all producers and fails the waiting requests.
func (s *producerSet) closeAll() {
	s.failWaiting(func(*ProducerRequest) bool { return true })
	for _, p := range s.byName {
		s.close(p)
	}
}

// closeAllAfterReceipts is closeAll, but tells each client only after the receipts of its messages in flight. Otherwise
// the client would resend them, or report them as failed, although they are stored.
func (s *producerSet) closeAllAfterReceipts() {
	s.failWaiting(func(*ProducerRequest) bool { return true })
	for _, p := range s.byName {
		s.remove(p)
		p.whenDrained(func() { p.out.sink.CloseProducer(p.ID) })
	}
}
