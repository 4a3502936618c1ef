//go:build linux

package main

import (
	"fmt"
	"math/bits"
	"time"
)

// keyOf gives the records of the compacted topic keys of all temperatures: the keys of level k come once in 2^(k+3) records.
func keyOf(n int) string {
	level := bits.TrailingZeros(uint(n + 1))
	return fmt.Sprint(level, "-", (n+1)>>(level+1)%4)
}

func isTombstone(n int) bool { return n%5 == 3 }

// caughtUp returns an error unless the reader has come to the last value that was acknowledged before until.
func (r *reader) caughtUp(until time.Time) error {
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	for _, s := range r.streams {
		for n := len(s.records) - 1; n > r.received[s].last; n-- {
			if acked := s.records[n].acked; !acked.IsZero() && acked.Before(until) && !isTombstone(n) {
				return fmt.Errorf("it is at record %d, and %s is acknowledged", r.received[s].last, s.id(n))
			}
		}
	}
	return nil
}

// wrongView compares the table that the reader has built with the one that the producer has written up to the reader's position.
// It leaves out keys that were written again before horizon, because a compaction may have removed their records ahead of the
// reader.
func (r *reader) wrongView(horizon time.Time) error {
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	for _, s := range r.streams {
		got, written, read := r.received[s], map[string]int{}, map[string]int{}
		for n, record := range s.records {
			switch {
			case got.got(n):
				written[keyOf(n)], read[keyOf(n)] = n, n
			case n <= got.last:
				written[keyOf(n)] = n
			case record.sent.Before(horizon):
				delete(written, keyOf(n))
			}
		}
		for key, want := range written {
			if have, ok := read[key]; ok && have != want || !ok && !isTombstone(want) {
				return fmt.Errorf("the key %s was last written by %s; the reader has the key: %v, from record %d",
					key, s.id(want), ok, have)
			}
		}
	}
	return nil
}

// share returns which part of all committed records the reader has received.
func (r *reader) share() float64 {
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	got, all := 0, 0
	for _, s := range r.streams {
		for n, record := range s.records {
			if !record.hidden {
				all++
			}
			if r.received[s].got(n) {
				got++
			}
		}
	}
	return float64(got) / float64(max(all, 1))
}
