package runindex

import "sort"

const (
	recentBlocks = 16 // of a layer, so that readers of different ledgers seldom evict each other's
	runsPerMark  = 16
)

// block is a cached block. Each run is encoded relative to the one before, so a search starts at a mark.
type block struct {
	number int
	marks  []blockDecoder // the first is at the start; each other has just decoded a run
}

func (l *Layer) block(number int) (*block, error) {
	slot := &l.recent[number%recentBlocks]
	if at := slot.Load(); at != nil && at.number == number {
		return at, nil
	}
	b, err := l.ReadBlock(number, nil)
	if err != nil {
		return nil, err
	}
	d := blockDecoder{b: b}
	at := &block{number, []blockDecoder{d}}
	for n := 1; d.next(); n++ {
		if n%runsPerMark == 0 {
			at.marks = append(at.marks, d)
		}
	}
	slot.Store(at)
	return at, nil
}

// before returns the last mark that has passed only runs which end before want.
func (b *block) before(want key) blockDecoder {
	later := b.marks[1:]
	return b.marks[sort.Search(len(later), func(i int) bool { return !key{later[i].ledger, later[i].run.End()}.less(want) })]
}
