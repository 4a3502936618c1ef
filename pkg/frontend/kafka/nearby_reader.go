package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"geminga/pkg/frontend/kafka/fetchsession"
	"geminga/pkg/frontend/kafka/relay"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/schemas/schemabridge"
	"geminga/pkg/storage/ledger"
)

// keepUntaken is how long records wait for a consumer's next Fetch. They are read again if it comes later, so that it does not get
// what has been deleted since.
const keepUntaken = 30 * time.Second

// endsLastFor is how long the owner's word on the ends of a partition counts while no read is under way. A follower in Kafka may
// be as far behind. Consumers stop reading, or report no lag, when they reach the end that they are told.
const endsLastFor = 500 * time.Millisecond

func unknownEnds() fetchsession.Ends { return fetchsession.Ends{Start: -1, Stable: -1, End: -1} }

// If the bookies or the store give no entries within storagePatience, the owner sends the records for avoidStorageFor.
const storagePatience, avoidStorageFor = 5 * time.Second, time.Minute

var errStorageIsSlow = errors.New("the bookies or the object store have not answered in time")

// nearbyReader reads one partition for one connection from its owner, in the background. Its methods are called by the
// connection's Fetch.
type nearbyReader struct {
	// These never change.
	ctx      context.Context // of the connection
	front    *Frontend
	budget   *nearbyBudget
	name     naming.TopicName
	topicID  [16]byte
	owner    node
	ownerAt  relay.Owner
	consumer relay.Consumer

	grants int64         // Authorizer.GrantChanges when the permission was checked
	stream *nearbyStream // nil: none has begun
}

// nearbyStream is a series of reads, each from where the one before has ended. A seek replaces it.
type nearbyStream struct {
	*nearbyReader
	ctx    context.Context
	cancel context.CancelFunc
	next   relay.Request // used by the Fetch

	// Only the running read uses these.
	handle             *relay.Handle
	marker             *schemabridge.Marker
	avoidsStorageUntil time.Time

	mu      sync.Mutex // guards the rest
	reading bool
	ready   *nearbyResult
	waiter  *offsetlog.Waiter
	told    fetchsession.Ends // as the owner has last told them
	toldAt  time.Time
}

// nearbyResult is an answer of the owner with its batches.
type nearbyResult struct {
	relay.Answer
	batches []ledger.Payload
	err     error
	waited  bool // Request.Waits

	reserved int64 // of the budget
	expiry   *time.Timer
}

// streamAt returns the stream that goes on from the wanted offset.
func (r *nearbyReader) streamAt(want relay.Request) *nearbyStream {
	if s := r.stream; s == nil || s.next.Offset != want.Offset || s.next.Committed != want.Committed {
		r.close()
		r.stream = &nearbyStream{nearbyReader: r, next: want, told: unknownEnds()}
		r.stream.ctx, r.stream.cancel = context.WithCancel(r.ctx)
		context.AfterFunc(r.stream.ctx, r.stream.discard)
	}
	r.stream.next.MaxBytes = want.MaxBytes
	return r.stream
}

// askNow begins a read that does not wait for records, unless one is under way or has news. It does so if the consumer would
// reach an end that is unknown or old, or always. The channel is nil if none was begun. It is closed when that read has ended, or
// waits for the room that only a Fetch can make.
func (r *nearbyReader) askNow(want relay.Request, always bool) <-chan struct{} {
	s := r.streamAt(want)
	s.mu.Lock()
	defer s.mu.Unlock()
	got, next := s.ready, want.Offset
	if got != nil {
		next = got.Next
	}
	end := offsetlog.Tail{Stable: s.told.Stable, End: s.told.End}.Limit(want.Committed)
	doubtful := next >= end && time.Since(s.toldAt) > endsLastFor
	if got != nil && got.err == nil {
		// Records are read again only once, since the ends of a slow read are always old.
		if isEmpty := next == want.Offset; doubtful && (isEmpty || got.waited) || always && isEmpty {
			s.discardLocked()
		}
	}
	if s.reading || s.ready != nil || !doubtful && !always {
		return nil
	}
	if doubtful {
		s.told = unknownEnds()
	}
	ended := make(chan struct{})
	release := sync.OnceFunc(func() { close(ended) })
	s.reading = true
	go func() {
		defer release()
		s.run(want, release)
	}()
	return ended
}

// take returns the result of a read from the wanted offset, if that has ended and fits. Otherwise, and if the consumer waits, it
// sees to it that a read is under way.
func (r *nearbyReader) take(want relay.Request, waits bool, fits func(bytes int) bool) (_ *nearbyResult, fitted bool) {
	s := r.streamAt(want)
	s.mu.Lock()
	defer s.mu.Unlock()
	got := s.ready
	if got != nil && !fits(got.Bytes) {
		r.budget.keep(s)
		return nil, false
	}
	if got != nil {
		s.handOverLocked()
		if got.err != nil {
			return got, true
		}
		s.next.Offset, s.next.Waits = got.Next, true // the first read does not wait, so that the consumer learns the ends
		if got.Next != want.Offset {
			return got, true
		}
	}
	if !s.reading && waits {
		s.reading = true
		go s.run(s.next, func() {})
	}
	return nil, true
}

// ends returns those of the owner's last answer, even if its records have yet to be read or taken.
func (r *nearbyReader) ends() fetchsession.Ends {
	s := r.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.told
}

// close ends the read that is under way, and drops its result.
func (r *nearbyReader) close() {
	if r.stream != nil {
		r.stream.cancel()
	}
}

// Wait implements fetchsession.Log: it has w woken when a read ends. It returns false if none is under way.
func (r *nearbyReader) Wait(w *offsetlog.Waiter, _ int64) bool {
	s := r.stream
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reading {
		s.waiter = w
	}
	return s.reading
}

// Cancel implements fetchsession.Log.
func (r *nearbyReader) Cancel(w *offsetlog.Waiter) {
	if s := r.stream; s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.waiter == w {
			s.waiter = nil
		}
	}
}

// run makes one read, and wakes the Fetch that waits for it. lacksRoom is called before it waits for the budget.
func (s *nearbyStream) run(req relay.Request, lacksRoom func()) {
	got := &nearbyResult{waited: req.Waits}
	got.err = s.read(req, got, lacksRoom)
	if got.err != nil {
		got.Answer = relay.Answer{}
		s.front.log.Debug("a Kafka consumer goes back to the owner of a partition", "topic", s.name, "reason", got.err)
	}
	s.mu.Lock()
	s.reading, s.ready = false, got
	got.expiry = time.AfterFunc(keepUntaken, s.discard)
	s.budget.keep(s)
	waiter := s.waiter
	s.waiter = nil
	s.mu.Unlock()
	if s.ctx.Err() != nil {
		s.discard()
	}
	if waiter != nil {
		waiter.Wake()
	}
}

func (s *nearbyStream) read(req relay.Request, got *nearbyResult, lacksRoom func()) error {
	if err := s.ask(req, got); err != nil || len(got.Excerpts) == 0 && !got.NeedsBytes {
		return err
	}
	size := got.Bytes
	if got.NeedsBytes {
		size = int(req.MaxBytes)
	}
	var err error
	got.reserved, err = s.budget.reserve(s.ctx, size, lacksRoom)
	if err != nil {
		return err
	}
	if !got.NeedsBytes {
		got.batches, err = s.readExcerpts(&got.Answer)
		if err == nil {
			return nil
		}
		s.front.log.Debug("records are fetched from the owner of a partition", "topic", s.name, "reason", err)
	}
	req.WithBytes, req.Waits = true, true // the records are there, so it waits only for a dispatch rate or a store
	if err := s.ask(req, got); err != nil || got.Bytes == 0 {
		return err
	}
	got.batches = []ledger.Payload{{Data: got.Batches}}
	s.front.core.Options.Traffic.Add(traffic.Relay, s.owner.rack, got.Bytes)
	return nil
}

func (s *nearbyStream) ask(req relay.Request, got *nearbyResult) (err error) {
	if s.handle == nil {
		s.handle, err = s.front.relay.Open(s.ctx, s.ownerAt, s.consumer)
		if err != nil {
			return err
		}
	}
	switch got.Answer, err = s.handle.Read(req); {
	case err != nil:
		return err
	case got.Code == 0:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.told, s.toldAt = fetchsession.Ends{Start: got.Start, Stable: got.Stable, End: got.End}, time.Now()
		return nil
	case got.Code == codeOffsetOutOfRange:
		return offsetlog.ErrOutOfRange
	}
	return fmt.Errorf("the owner has answered with Kafka's error %d", got.Code)
}

func (s *nearbyStream) readExcerpts(a *relay.Answer) ([]ledger.Payload, error) {
	core, began := s.front.core, time.Now()
	if began.Before(s.avoidsStorageUntil) {
		return nil, errStorageIsSlow
	}
	ctx, cancel := context.WithTimeout(s.ctx, storagePatience)
	defer cancel()
	if s.marker == nil {
		s.marker = core.Catalog.Schemas.Bridge.NewMarker(s.name)
	}
	batches, err := relay.Storage{Bookies: core.Bookies, Archive: core.Stores.Reader()}.Batches(ctx, a, s.marker)
	if err != nil && time.Since(began) > storagePatience/5 { // an error that takes long would slow each read down too
		s.avoidsStorageUntil = time.Now().Add(avoidStorageFor)
	}
	return batches, err
}

// discard drops the result that waits, if there is one, and the ends that came with it. The next Fetch reads them again.
func (s *nearbyStream) discard() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ready != nil {
		s.told, s.toldAt = unknownEnds(), time.Time{}
		s.discardLocked()
	}
}

func (s *nearbyStream) discardLocked() {
	relay.Release(s.ready.batches)
	s.handOverLocked()
}

func (s *nearbyStream) handOverLocked() {
	s.ready.expiry.Stop()
	s.budget.release(s, s.ready.reserved)
	s.ready = nil
}
