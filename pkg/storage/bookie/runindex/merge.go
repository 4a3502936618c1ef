package runindex

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/ledger"
)

// cursor walks through the runs of a layer or of a tail, by ledger and first entry. It starts before the first one.
type cursor struct {
	id ledger.ID
	at Run

	layer *Layer
	block int // the next one
	dec   blockDecoder
	buf   []byte

	tail map[ledger.ID][]Run
	ids  []ledger.ID // not begun yet
	runs []Run       // of id, not visited yet

	done bool
	err  error
}

func (c *cursor) next() {
	if c.layer == nil {
		c.nextOfTail()
		return
	}
	for !c.dec.next() {
		switch {
		case c.dec.bad:
			c.err = fmt.Errorf("%w: index %s, block %d", fault.ErrDamaged, c.layer.Name, c.block-1)
		case c.block == len(c.layer.dir):
			c.done = true
		default:
			c.buf, c.err = c.layer.ReadBlock(c.block, c.buf)
		}
		c.done = c.done || c.err != nil
		if c.done {
			return
		}
		c.dec = blockDecoder{b: c.buf}
		c.block++
	}
	c.id, c.at = c.dec.ledger, c.dec.run
}

func (c *cursor) nextOfTail() {
	for len(c.runs) == 0 {
		if len(c.ids) == 0 {
			c.done = true
			return
		}
		c.id, c.runs, c.ids = c.ids[0], c.tail[c.ids[0]], c.ids[1:]
	}
	c.at, c.runs = c.runs[0], c.runs[1:]
}

// Merge visits the live runs of layers, oldest first, and a tail, by ledger and first entry. A newer source hides the older ones
// from its first entry of a ledger on. last returns a ledger's end, or false if it is deleted. damaged is told of unreadable
// layers.
func Merge(
	layers []*Layer, tail map[ledger.ID][]Run, last func(ledger.ID) (ledger.EntryID, bool), visit func(ledger.ID,
		Run) error, damaged func(error),
) (err error) {
	var sources []*cursor
	for _, l := range layers {
		sources = append(sources, &cursor{layer: l})
	}
	sources = append(sources, &cursor{tail: tail, ids: slices.Sorted(maps.Keys(tail))})
	for _, c := range sources {
		c.next()
	}
	for id, some := lowest(sources); some && err == nil; id, some = lowest(sources) {
		end, exists := last(id)
		if !exists {
			end = ledger.NoEntry
		}
		for i := 0; i < len(sources) && err == nil; i++ {
			err = sources[i].visit(id, min(end, lastVisible(sources[i+1:], id)), visit)
		}
	}
	for _, c := range sources {
		if c.err != nil && damaged != nil {
			damaged(c.err)
		}
		err = cmp.Or(err, c.err)
	}
	return err
}

// visit visits a ledger's runs up to last and skips the rest.
func (c *cursor) visit(id ledger.ID, last ledger.EntryID, visit func(ledger.ID, Run) error) error {
	for ; !c.done && c.id == id; c.next() {
		if c.at.First > last {
			continue
		}
		if err := visit(id, c.at.Clipped(last)); err != nil {
			return err
		}
	}
	return nil
}

// lastVisible returns the last entry of a ledger that newer sources do not hide.
func lastVisible(newer []*cursor, id ledger.ID) ledger.EntryID {
	limit := ledger.EntryID(math.MaxInt64)
	for _, c := range newer {
		if !c.done && c.id == id {
			limit = min(limit, c.at.First-1)
		}
	}
	return limit
}

func lowest(sources []*cursor) (id ledger.ID, some bool) {
	for _, c := range sources {
		if !c.done && (!some || c.id < id) {
			id, some = c.id, true
		}
	}
	return id, some
}
