package sharepartition

import (
	"context"
	"errors"

	"geminga/pkg/sys/jobs"
)

var errMovedMeanwhile = errors.New("the share group was moved at the same time, so nothing was skipped")

// Skip finishes the first n records that are not finished, whoever holds them, and returns when that is stored. It does not go
// into an open transaction. committed says that the group does not get aborted records, so that they do not count.
func (p *Partition) Skip(ctx context.Context, from Log, n int64, committed bool) error {
	if err := p.follow(ctx); err != nil {
		return err
	}
	first, err := jobs.Await(ctx, "start of the log", from.Log().Start)
	if err != nil {
		return err
	}
	p.mu.Lock()
	moves := p.moves
	before, left := p.state.AfterUnfinished(first, n)
	p.mu.Unlock()
	if left > 0 {
		before, err = afterRecords(ctx, from, before, left, committed)
	}
	if err != nil {
		return err
	}
	p.mu.Lock()
	if p.moves != moves {
		p.mu.Unlock()
		return errMovedMeanwhile
	}
	p.state.Skip(before)
	p.dirty = true
	p.wakeLocked(true)
	p.mu.Unlock()
	return jobs.AwaitErr(ctx, "store a share group", p.env.Store)
}

// afterRecords returns the offset after n records from an offset on, or after the last one if there are fewer.
func afterRecords(ctx context.Context, from Log, offset, n int64, committed bool) (int64, error) {
	s := scanner{from: from, committed: committed}
	s.at.Offset = offset
	stable := from.Log().Stable()
	var stretches []stretch
	err := s.scan(ctx, func(batch []byte, next int64) (int64, bool) {
		if next > stable {
			return 0, false
		}
		stretches = appendStretches(stretches[:0], batch)
		for _, records := range stretches {
			first := max(offset, records.first)
			if taken := min(n, records.next-first); taken > 0 {
				offset, n = first+taken, n-taken
			}
		}
		return next, n > 0
	})
	return offset, err
}
