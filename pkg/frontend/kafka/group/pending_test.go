package group

import (
	"bytes"
	"slices"
	"testing"
	"time"
)

// withPending runs steps on a group, which is replaced by one from its log after each. It returns the committed and the pending
// offsets.
func withPending(t *testing.T, steps ...func(*Groups, time.Time)) (committed, pending []int64) {
	t.Helper()
	now, s := time.UnixMilli(1e12), New(Options{}, nil)
	var log []byte
	for _, step := range steps {
		step(s, now)
		s.Tick(now)
		log = append(log, s.Changes()...)
		replayed, restored := New(Options{}, nil), New(Options{}, nil)
		if replayed.Apply(log) != nil || restored.Apply(s.Snapshot()) != nil || !bytes.Equal(replayed.Snapshot(), restored.Snapshot()) {
			t.Fatal("the log and the snapshot give different groups")
		}
		replayed.ended, s = s.ended, replayed
		s.Resume(now)
		log = append(log, s.Changes()...)
	}
	offsets, _ := s.Offsets(Member{Group: "g"})
	for _, o := range offsets {
		committed = append(committed, o.Offset)
	}
	for _, o := range s.Pending("g") {
		pending = append(pending, o.Offset)
	}
	return committed, pending
}

func TestOffsetsInTransactions(t *testing.T) {
	type step = func(*Groups, time.Time)
	at := func(partition int32, offset int64) Commit {
		return Commit{Member: Member{Group: "g", Generation: -1}, Offsets: []Offset{{Topic: "t", Partition: partition, Offset: offset}}}
	}
	in := func(serial uint64, r Commit, want Code) step {
		return func(s *Groups, now time.Time) {
			if code := s.CommitIn(now, Transaction{ProducerID: 1, Serial: serial}, r); code != want {
				t.Errorf("code %d instead of %d", code, want)
			}
		}
	}
	end := func(serial uint64, commit bool) step {
		return func(s *Groups, now time.Time) { s.End(now, "g", Transaction{ProducerID: 1, Serial: serial}, commit) }
	}
	plain := func(r Commit) step { return func(s *Groups, now time.Time) { s.Commit(now, r) } }
	zombie := at(0, 1)
	zombie.ID, zombie.Generation = "gone", 1
	for name, c := range map[string]struct {
		steps              []step
		committed, pending []int64
	}{
		"open": {[]step{plain(at(0, 1)), in(1, at(0, 2), OK)}, []int64{1}, []int64{2}},
		"committed": {
			[]step{in(1, at(0, 1), OK), in(1, at(1, 2), OK), in(1, at(0, 3), OK), end(1, true)}, []int64{3, 2}, nil,
		},
		"aborted": {[]step{plain(at(0, 1)), in(1, at(0, 2), OK), end(1, false)}, []int64{1}, nil},
		"a later commit stays": {
			[]step{in(1, at(0, 1), OK), in(1, at(1, 2), OK), plain(at(0, 3)), end(1, true)}, []int64{3, 2}, nil,
		},
		"a repeated end": {
			[]step{in(1, at(0, 1), OK), end(1, true), in(2, at(0, 2), OK), end(1, true)}, []int64{1}, []int64{2},
		},
		"offsets after the end":    {[]step{end(1, false), in(1, at(0, 1), InvalidTransactionState)}, nil, nil},
		"one that has never ended": {[]step{in(1, at(0, 1), OK), in(2, at(1, 2), OK), end(2, true)}, []int64{2}, nil},
		"a member that is gone":    {[]step{plain(at(0, 5)), in(1, zombie, UnknownMemberID)}, []int64{5}, nil},
		"no deletion meanwhile": {
			[]step{in(1, at(0, 1), OK), func(s *Groups, _ time.Time) { s.Delete("g") }, end(1, true)}, []int64{1}, nil,
		},
	} {
		if committed, pending := withPending(t, c.steps...); !slices.Equal(committed, c.committed) ||
			!slices.Equal(pending, c.pending) {
			t.Errorf("%s: %v are committed and %v pending", name, committed, pending)
		}
	}
}
