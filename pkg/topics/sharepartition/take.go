package sharepartition

import (
	"context"
	"errors"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/sharestate"
	"geminga/pkg/transactions/txnbuffer"
)

// maxPassed bounds the bytes without a record for the member that one Take reads.
const maxPassed = 16 << 20

// Fetch is one request of a member. It may go through several partitions.
type Fetch struct {
	sharestate.Claim
	Rules
	Committed bool // the isolation level is read_committed
	MaxBytes  int  // the first batch is exempt
	Bytes     int
	ReadAhead *offsetlog.AheadBudget
}

// Full reports that the fetch takes no more.
func (f *Fetch) Full() bool { return f.Claim.Full() || f.Bytes > 0 && f.Bytes >= f.MaxBytes }

// Log is a partition's topic, as one reader sees it.
type Log interface {
	Log() *offsetlog.Log
	Judge(entry []byte, at ledger.Position) txnbuffer.Verdict
	// BeginBatches precedes the calls of Convert for the entries of a read.
	BeginBatches()
	// Convert returns the batch for an entry of Pulsar's, which may be empty.
	Convert(ctx context.Context, entry []byte) ([]byte, error)
}

// Source is a Log that a member's connection reads.
type Source interface {
	Log
	// Pause returns how long the dispatch rate allows nothing.
	Pause() time.Duration
	Delivered(messages, bytes int64)
}

// Taken is what a fetch has got from a partition. The batches belong to the receiver.
type Taken struct {
	Batches  []ledger.Payload
	Acquired []sharestate.Acquired
	Bytes    int
	// RetryIn is positive if the dispatch rate or an object store holds records back.
	RetryIn time.Duration
}

// taking is a call of Take.
type taking struct {
	*Partition
	*Fetch
	from   Source
	got    *Taken
	moves  int
	at     int64 // it has seen all records before this offset
	passed int
	ended  bool
}

// Take acquires records for an attached member. It does not wait for new ones. What it has got is valid also after an error.
func (p *Partition) Take(ctx context.Context, from Source, f *Fetch, got *Taken) error {
	got.RetryIn = 0
	if err := p.follow(ctx); err != nil {
		return err
	}
	t := taking{Partition: p, Fetch: f, from: from, got: got}
	if _, wanted := t.next(true); !wanted {
		return nil
	}
	select {
	case p.reading <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-p.reading }()
	before := f.Claim
	f.Until = p.clock(time.Now().Add(f.Lock))
	err := t.run(ctx)
	t.finish(f.Records-before.Records, f.Again-before.Again)
	return err
}

// next returns the offset to read from, or false if there is nothing to take.
func (t *taking) next(first bool) (offset int64, wanted bool) {
	limit := t.from.Log().Tail().Limit(t.Committed)
	t.mu.Lock()
	defer t.mu.Unlock()
	if first {
		t.moves, t.state.UsesDeadLetters = t.Partition.moves, t.DeadLetters
	}
	offset, wanted = t.state.Next(t.at, &t.Claim)
	return offset, wanted && offset < limit && t.validLocked()
}

// validLocked reports that the member and the state are still those with which the call has begun.
func (t *taking) validLocked() bool {
	return t.moves == t.Partition.moves && t.source == fromState && t.members[t.Holder] != nil
}

func (t *taking) run(ctx context.Context) error {
	for !t.ended && !t.Full() && t.passed < maxPassed {
		offset, wanted := t.next(false)
		if !wanted {
			return nil
		}
		t.got.RetryIn = t.from.Pause()
		if t.got.RetryIn > 0 {
			return nil
		}
		t.at = offset
		read, err := t.reader.read(t.from.Log(), offset, t.Fetch)
		switch {
		case errors.Is(err, errStoreIsSlow):
			t.got.RetryIn = storePatience
			return nil
		case errors.Is(err, offsetlog.ErrOutOfRange) && offset <= read.End:
			t.reader.forget()
			t.pass(read.Start)
			continue
		case err != nil:
			return err
		}
		if err := t.takeEntries(ctx, &read); err != nil {
			return err
		}
	}
	return nil
}

func (t *taking) takeEntries(ctx context.Context, read *offsetlog.Fetched) (err error) {
	defer read.Release()
	t.from.BeginBatches()
	t.ended = len(read.Entries) == 0
	whole := 0
	for ; whole < len(read.Entries) && !t.ended && !t.Full() && t.from.Pause() == 0; whole++ {
		entry := &read.Entries[whole]
		var batch ledger.Payload
		if !read.IsGap() {
			batch, err = t.batchOf(ctx, entry)
		}
		if err != nil || t.ended || !t.takeBatch(entry.Payload.Data, batch) {
			break
		}
	}
	t.reader.stopAfter(read, whole)
	return err
}

// batchOf returns nothing for an entry that has no record for the member.
func (t *taking) batchOf(ctx context.Context, entry *ledger.Entry) (ledger.Payload, error) {
	batch, err := batchIn(ctx, t.from, entry, t.Committed)
	if errors.Is(err, errTrimmed) {
		t.ended = true
		t.reader.forget()
		return ledger.Payload{}, nil
	}
	return batch, err
}

// takeBatch reports whether the group has got to the end of the entry.
func (t *taking) takeBatch(entry []byte, batch ledger.Payload) bool {
	_, next, _ := kafkabatch.Offsets(entry)
	if t.Bytes > 0 && t.Bytes+len(batch.Data) > t.MaxBytes {
		t.ended = true
		return false
	}
	before := t.Records
	t.reader.stretches = appendStretches(t.reader.stretches[:0], batch.Data)
	whole := t.acquire(t.reader.stretches, next)
	if t.Records == before {
		t.passed += len(entry)
		return whole
	}
	batch.Retain()
	t.got.Batches = append(t.got.Batches, batch)
	t.got.Bytes += len(batch.Data)
	t.Bytes += len(batch.Data)
	t.from.Delivered(t.Records-before, int64(len(batch.Data)))
	return whole
}

// acquire takes the records of an entry that ends before next, and passes the offsets around them.
func (t *taking) acquire(records []stretch, next int64) (whole bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.validLocked() {
		t.ended = true
		return false
	}
	before := t.Records
	for _, s := range records {
		t.passLocked(s.first)
		t.got.Acquired = t.state.Acquire(s.first, s.next, t.Records > before, &t.Claim, t.got.Acquired)
		if t.state.End() < s.next {
			t.ended = true
			return false
		}
		t.at = max(t.at, s.next)
	}
	t.passLocked(next)
	return true
}

func (t *taking) pass(next int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.validLocked() {
		t.passLocked(next)
	}
}

// passLocked finishes the offsets from t.at to before next.
func (t *taking) passLocked(next int64) {
	if t.at < next {
		t.state.Pass(t.at, next)
		t.at, t.dirty = next, true
	}
}

func (t *taking) finish(records, again int64) {
	t.mu.Lock()
	if records > 0 {
		t.expireByLocked(t.Until)
		t.counts.delivered(time.Now(), records, again, int64(t.got.Bytes), t.members[t.Holder])
	}
	dirty := t.dirty
	offset, room := t.state.Next(0, &t.Claim)
	t.mu.Unlock()
	if dirty {
		t.env.Store(nil)
	}
	if records > 0 && room {
		t.reader.readAhead(t.from.Log(), offset, t.Fetch)
	}
}
