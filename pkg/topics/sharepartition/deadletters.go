package sharepartition

import (
	"bytes"
	"context"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/topics/sharestate"
)

// A call of NextDeadLetters returns at most so many records, and stops reading when it has so many bytes.
const (
	maxDeadLetters     = 500
	maxDeadLetterBytes = 256 << 10
)

// DeadLetter is a record that waits to be written to the dead-letter topic.
type DeadLetter struct {
	sharestate.DeadLetter
	// RecordContent is empty if it was not asked for, or if compaction or DeleteRecords has removed the record.
	kafkabatch.RecordContent
}

// StartDeadLetters calls Env.SendDeadLetters if records wait for the dead-letter topic and nobody is sending them.
func (p *Partition) StartDeadLetters() {
	p.mu.Lock()
	start := !p.sending && !p.closed && p.state.CountDeadLetters() > 0
	p.sending = p.sending || start
	p.mu.Unlock()
	if start {
		p.env.SendDeadLetters()
	}
}

// EndDeadLetters reports that no record waits any more, and the sender must stop. Otherwise the stats show why, unless that is nil.
func (p *Partition) EndDeadLetters(why error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sending, p.sendError = !p.closed && p.state.CountDeadLetters() > 0, ""
	if p.sending && why != nil {
		p.sendError = why.Error()
	}
	return !p.sending
}

// HasDeadLetters reports whether any record from an offset on waits for the dead-letter topic.
func (p *Partition) HasDeadLetters(offset int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.closed && len(p.state.DeadLetters(offset, 1)) > 0
}

// NextDeadLetters returns the first records from an offset on that wait for the dead-letter topic. It reads their content unless
// from is nil. It blocks.
func (p *Partition) NextDeadLetters(ctx context.Context, from Log, offset int64) ([]DeadLetter, error) {
	if err := p.follow(ctx); err != nil {
		return nil, err
	}
	var letters []DeadLetter
	p.mu.Lock()
	for _, waiting := range p.state.DeadLetters(offset, maxDeadLetters) {
		letters = append(letters, DeadLetter{DeadLetter: waiting})
	}
	p.mu.Unlock()
	if from == nil || len(letters) == 0 {
		return letters, nil
	}
	return readContents(ctx, from, letters)
}

// readContents fills in the first letters, and returns those.
func readContents(ctx context.Context, from Log, letters []DeadLetter) ([]DeadLetter, error) {
	s := scanner{from: from}
	s.at.Offset = letters[0].Offset
	done, size := 0, 0
	wanted := func(before int64) bool {
		return done < len(letters) && letters[done].Offset < before && size < maxDeadLetterBytes
	}
	err := s.scan(ctx, func(batch []byte, next int64) (int64, bool) {
		if len(batch) > 0 {
			base := kafkabatch.HeaderOf(batch).BaseOffset
			damaged := kafkabatch.Records(batch, func(r kafkabatch.Record) {
				for offset := base + int64(r.Index); wanted(offset + 1); done++ {
					if letters[done].Offset == offset {
						letters[done].RecordContent = r.Content()
						size += letters[done].Size()
					}
				}
			})
			for ; damaged != nil && wanted(next); done++ {
				letters[done].RecordContent = kafkabatch.RecordContent{Value: bytes.Clone(batch)}
				letters[done].SetHeader(kafkabatch.UnconvertedProperty, damaged.Error())
				size += len(batch)
			}
		}
		for wanted(next) {
			done++
		}
		if done == len(letters) || size >= maxDeadLetterBytes {
			letters = letters[:done]
			return 0, false
		}
		return letters[done].Offset, true
	})
	return letters, err
}

// FinishDeadLetters finishes records that NextDeadLetters has returned. written says that the dead-letter topic has them.
func (p *Partition) FinishDeadLetters(letters []DeadLetter, written bool) {
	offsets := make([]int64, len(letters))
	for i, l := range letters {
		offsets[i] = l.Offset
	}
	p.mu.Lock()
	o := p.state.FinishDeadLetters(offsets, written)
	p.dirty = true // also if the outcome counts nothing, as for a rejected record that is dropped
	p.wakeLocked(false)
	p.settleAndUnlock(o, nil, func(error) {})
}
