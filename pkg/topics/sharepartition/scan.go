package sharepartition

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/transactions/txnbuffer"
)

// errTrimmed says that an entry was trimmed after it had been read. The next read tells what is left.
var errTrimmed = errors.New("the entry has been trimmed")

// trimPause lets the log catch up with a trim that the topic already knows of.
const trimPause = 10 * time.Millisecond

// batchIn returns the batch of an entry, or nothing if that has no record for the group.
func batchIn(ctx context.Context, from Log, entry *ledger.Entry, committed bool) (ledger.Payload, error) {
	switch verdict := from.Judge(entry.Payload.Data, entry.Position); {
	case verdict == txnbuffer.Trimmed:
		return ledger.Payload{}, errTrimmed
	case verdict == txnbuffer.Marker, verdict == txnbuffer.IsAborted && committed:
		return ledger.Payload{}, nil
	}
	if batch, ok := kafkabatch.Stored(entry.Payload.Data); ok {
		return ledger.Payload{Data: batch, Owner: entry.Payload.Owner}, nil
	}
	batch, err := from.Convert(ctx, entry.Payload.Data)
	return ledger.Payload{Data: batch}, err
}

// scanner reads the log beside the members, and acquires nothing.
type scanner struct {
	from      Log
	committed bool
	at        offsetlog.Position
}

// scan calls visit for each batch from the scanner's offset on, until the log ends or visit returns false. visit gets the offset
// after the batch, and returns the next one that it needs. The batch may be empty, and is valid during the call.
func (s *scanner) scan(ctx context.Context, visit func(batch []byte, next int64) (needed int64, more bool)) error {
	for more := true; more; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		offset := s.at.Offset
		read, err := readLog(s.from.Log(), s.at, firstRead, s.committed)
		if errors.Is(err, offsetlog.ErrOutOfRange) && offset <= read.End {
			s.at = offsetlog.Position{Offset: read.Start}
			continue
		}
		if err == nil {
			more, err = s.visitEntries(ctx, &read, visit)
		}
		if errors.Is(err, errTrimmed) {
			s.at, more = offsetlog.Position{Offset: s.at.Offset}, true
			jobs.Receive(ctx, time.After(trimPause))
		} else if err != nil {
			return fmt.Errorf("read offset %d: %w", offset, err)
		}
	}
	return nil
}

func (s *scanner) visitEntries(
	ctx context.Context, read *offsetlog.Fetched, visit func(batch []byte, next int64) (int64, bool),
) (more bool, err error) {
	defer read.Release()
	s.from.BeginBatches()
	for i := range read.Entries {
		entry := &read.Entries[i]
		_, next, _ := kafkabatch.Offsets(entry.Payload.Data)
		if next <= s.at.Offset {
			continue
		}
		var batch ledger.Payload
		if !read.IsGap() {
			batch, err = batchIn(ctx, s.from, entry, s.committed)
		}
		if err != nil {
			return false, err
		}
		needed, more := visit(batch.Data, next)
		if !more {
			return false, nil
		}
		s.at = offsetlog.Position{Offset: needed}
	}
	if len(read.Entries) == 0 {
		return false, nil
	}
	if after := read.After(len(read.Entries)); !read.IsGap() && after.Offset == s.at.Offset {
		s.at = after // saves a search
	}
	return true, nil
}
