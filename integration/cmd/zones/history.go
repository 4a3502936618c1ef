//go:build linux

package main

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// idHeader names the header of a Kafka record, or the property of a Pulsar message, that says which record it is.
const idHeader = "id"

// history has everything that was sent. Its lock also guards all streams and readers.
type history struct {
	mu      sync.Mutex
	streams map[string]*stream
	found   *violations
}

// stream is the numbered records of one producer in one partition, or of one key in the scalable topic.
type stream struct {
	history     *history
	name, topic string
	partition   int
	zone        *zone     // of its producer; nil: outside the zones
	siblings    []*stream // each transaction writes the same number to all of these
	records     []record
}

type record struct {
	sent, acked time.Time // acked is zero unless the send or its commit was confirmed
	hidden      bool      // it is in a transaction that nobody has tried to commit
}

func (h *history) newStream(topic string, partition int, z *zone) *stream {
	s := &stream{history: h, name: fmt.Sprintf("%s/%d", topic, partition), topic: topic, partition: partition, zone: z}
	if z != nil {
		s.name += "/" + z.name
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.streams[s.name] = s
	return s
}

// next returns the number of a record that is about to be sent.
func (s *stream) next(inTransaction bool) int {
	s.history.mu.Lock()
	defer s.history.mu.Unlock()
	s.records = append(s.records, record{sent: time.Now(), hidden: inTransaction})
	return len(s.records) - 1
}

// committing allows readers to get a record. Whether they must is unknown until it is acknowledged.
func (s *stream) committing(n int) {
	s.history.mu.Lock()
	defer s.history.mu.Unlock()
	s.records[n].hidden = false
}

func (s *stream) acknowledged(n int) {
	s.history.mu.Lock()
	defer s.history.mu.Unlock()
	s.records[n].acked = time.Now()
}

func (s *stream) id(n int) string { return s.name + " " + strconv.Itoa(n) }

// value is nil for a tombstone.
func (s *stream) value(n int) []byte {
	if s.topic == compactedTopic && isTombstone(n) {
		return nil
	}
	return []byte(strings.Repeat(s.id(n)+";", 8))
}

func (h *history) acknowledgedRecords() (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.streams {
		for _, r := range s.records {
			if !r.acked.IsZero() {
				n++
			}
		}
	}
	return n
}

// promise is what a protocol promises a reader, beyond every acknowledged record and none of an aborted transaction.
type promise int

const (
	anyOrder promise = iota
	inOrder          // a record may come again, but never for the first time after a later one
	onceInOrder
)

// reader checks what a consumer, or a group of them, receives.
type reader struct {
	history  *history
	name     string
	promise  promise
	streams  []*stream
	received map[*stream]*received
	meter    *meter // or nil
}

type received struct {
	has  []bool
	last int
}

func (r *received) got(n int) bool { return n < len(r.has) && r.has[n] }

func (h *history) newReader(name string, p promise, streams []*stream) *reader {
	r := &reader{history: h, name: name, promise: p, streams: streams, received: map[*stream]*received{}}
	for _, s := range streams {
		r.received[s] = &received{last: -1}
	}
	return r
}

// receive checks one record. where is its offset or message id.
func (r *reader) receive(id string, value []byte, where any) {
	h := r.history
	h.mu.Lock()
	defer h.mu.Unlock()
	name, number, _ := strings.Cut(id, " ")
	s := h.streams[name]
	n, err := strconv.Atoi(number)
	got := r.received[s]
	if err != nil || got == nil || n < 0 || n >= len(s.records) || string(value) != string(s.value(n)) {
		h.found.add(unsent, r.name, "%q at %v has the value %.40q", id, where, value)
		return
	}
	switch {
	case s.records[n].hidden:
		h.found.add(uncommitted, r.name, "%s at %v is in a transaction that is open or aborted", id, where)
	case got.got(n) && r.promise == onceInOrder:
		h.found.add(duplicated, r.name, "%s comes again at %v", id, where)
	case !got.got(n) && n < got.last && r.promise != anyOrder:
		h.found.add(reordered, r.name, "%s comes at %v, after record %d", id, where, got.last)
	}
	if !got.got(n) && r.meter != nil {
		r.meter.progress(s)
	}
	got.has = append(got.has, make([]bool, max(0, n+1-len(got.has)))...)
	got.has[n], got.last = true, max(got.last, n)
}

// missing returns an error if the reader lacks a record that was sent after from, and acknowledged before until.
func (r *reader) missing(from, until time.Time) error {
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	count, first := 0, ""
	for _, s := range r.streams {
		got := r.received[s]
		for n, record := range s.records {
			if got.got(n) || record.acked.IsZero() || !record.sent.After(from) || !record.acked.Before(until) {
				continue
			}
			if count++; count == 1 {
				first = fmt.Sprintf("%s, acknowledged at %s; the reader is at %d", s.id(n), record.acked.Format("15:04:05.000"), got.last)
			}
		}
	}
	if count > 0 {
		return fmt.Errorf("%d acknowledged records are missing, first %s", count, first)
	}
	return nil
}

// partialTransaction returns an error if the reader has only a part of a transaction. That matters for commits with an unknown
// outcome.
func (r *reader) partialTransaction() error {
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	for _, s := range r.streams {
		for _, other := range s.siblings {
			for n, has := range r.received[s].has {
				if has && !r.received[other].got(n) {
					return fmt.Errorf("it has %s, but not %s", s.id(n), other.id(n))
				}
			}
		}
	}
	return nil
}

// oldest returns when the oldest record that the reader has of a stream was sent.
func (r *reader) oldest(s *stream) time.Time {
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	for n, has := range r.received[s].has {
		if has {
			return s.records[n].sent
		}
	}
	return time.Now()
}
