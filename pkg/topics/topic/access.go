package topic

import (
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/messaging/refusal"
)

// AccessMode of a producer, numbered as in the protocol.
type AccessMode uint8

// The access modes. All but the first ask for exclusive access. If other producers are connected, the new one is refused,
// waits until they have left, or fences them.
const (
	ProducerShared AccessMode = iota
	ProducerExclusive
	ProducerWaitForExclusive
	ProducerExclusiveWithFencing
)

// String returns the name that stats show.
func (m AccessMode) String() string {
	switch m {
	case ProducerShared:
		return "Shared"
	case ProducerExclusive:
		return "Exclusive"
	case ProducerWaitForExclusive:
		return "WaitForExclusive"
	case ProducerExclusiveWithFencing:
		return "ExclusiveWithFencing"
	}
	return fmt.Sprintf("AccessMode(%d)", uint8(m))
}

// errWait says that a producer has to wait for exclusive access.
var errWait = errors.New("producer waits until it can be alone")

type waitingProducer struct {
	request ProducerRequest
	done    func(*Producer, int64, error)
}

// ownerShift is where the owner's epoch starts in a topic epoch. The bits below count that owner's grants.
const ownerShift = 32

// admitAccessMode applies the access modes to a request, and closes the producers that it fences. old is the producer that
// the request replaces, or nil.
func (s *producerSet) admitAccessMode(r *ProducerRequest, old *Producer) error {
	others := s.len()
	if old != nil {
		others--
	}
	switch {
	case r.AccessMode > ProducerExclusiveWithFencing:
		return fmt.Errorf("producer access mode %d: %w", r.AccessMode, refusal.ErrBadRequest)
	case r.AccessMode == ProducerShared:
		if s.exclusive != nil && s.exclusive != old {
			return fmt.Errorf("%s has an exclusive producer: %w", s.topicName, refusal.ErrProducerBusy)
		}
		return nil
	case r.TopicEpoch>>ownerShift > uint64(s.ownerEpoch):
		return fmt.Errorf("topic epoch %d was never given: %w", r.TopicEpoch, refusal.ErrBadRequest)
	case r.TopicEpoch != 0 && r.TopicEpoch < s.topicEpoch:
		return fmt.Errorf("%q on %s has epoch %d, another got %d: %w", r.Name, s.topicName, r.TopicEpoch, s.topicEpoch,
			refusal.ErrProducerFenced)
	case others == 0:
		return nil
	case r.AccessMode == ProducerExclusiveWithFencing, s.exclusive != nil && r.TopicEpoch > s.topicEpoch:
		s.fenceAllBut(old)
		return nil
	case r.AccessMode == ProducerWaitForExclusive:
		return errWait
	}
	return fmt.Errorf("%s has other producers: %w", s.topicName, refusal.ErrProducerFenced)
}

// fenceAllBut spares the replicators of other clusters too.
func (s *producerSet) fenceAllBut(spared *Producer) {
	for _, p := range s.byName {
		if p != spared && p.inbound == nil {
			s.close(p)
		}
	}
}

// grantExclusive gives a producer exclusive access, and a new topic epoch unless it presents the latest one. A producer that
// reconnects with an older epoch is fenced for good.
//
// Topic epochs start with the owner's epoch, so they rise from owner to owner without being stored. A new owner does not
// know the last one, however: a fenced producer may connect first, until the rightful one presents its higher epoch.
func (s *producerSet) grantExclusive(p *Producer, epoch uint64) {
	if epoch == 0 || epoch < s.topicEpoch {
		epoch = max(s.topicEpoch+1, uint64(s.ownerEpoch)<<ownerShift)
	}
	s.exclusive, s.topicEpoch, p.TopicEpoch = p, epoch, epoch
}

// wait queues a request for exclusive access.
func (s *producerSet) wait(r ProducerRequest, done func(*Producer, int64, error)) {
	s.waiting = append(s.waiting, waitingProducer{r, done})
	if r.OnWait != nil {
		r.OnWait(r.Name)
	}
}

// nextWaiting dequeues the oldest request; there must be one.
func (s *producerSet) nextWaiting() waitingProducer {
	w := s.waiting[0]
	s.waiting = slices.Delete(s.waiting, 0, 1)
	return w
}

// failWaiting dequeues the matching requests and answers them with ErrNotReady.
func (s *producerSet) failWaiting(match func(*ProducerRequest) bool) {
	var failed []waitingProducer
	s.waiting = slices.DeleteFunc(s.waiting, func(w waitingProducer) bool {
		if !match(&w.request) {
			return false
		}
		failed = append(failed, w)
		return true
	})
	for _, w := range failed {
		w.done(nil, -1, refusal.ErrNotReady)
	}
}
