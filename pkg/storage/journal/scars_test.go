package journal

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestRandomScars has a journal live on after it was damaged, and be damaged again. Its owner does what package bookie does: a
// group that is stopped begins again, and what cannot be read comes from others. From then on everything that the group wants is
// there, whatever the next starts read; and no start, nor any read, ever takes for good what was replaced.
func TestRandomScars(t *testing.T) {
	t.Parallel()
	for seed := range runs(60) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			w := newRandom(t, seed)
			w.rng = rand.New(rand.NewPCG(seed, 0x7363617273))
			w.open()
			for range 5 {
				w.bad = seed%3 == 2
				for range 15 {
					w.step()
				}
				w.rest()
				w.scar()
			}
			mustClose(t, w.j)
		})
	}
}

// scar damages a journal that was closed, opens it, and heals its groups.
func (w *random) scar() {
	w.hurt()
	w.scarred = true
	for w.one(3) { // starts that do not come far
		w.mem.PowerOffAfter(w.rng.Int64N(30))
		if j, err := Open(w.options(w.seen(w.mem))); err == nil {
			_ = j.Close()
		}
		w.mem = w.mem.Crash(w.rng.Uint64())
		w.note("a start was cut off")
	}
	w.j = mustOpen(w.t, w.options(w.seen(w.mem)))
	for _, id := range slices.Sorted(maps.Keys(w.groups)) {
		w.heal(w.j.Group(id), w.groups[id])
	}
	w.matches(w.groups)
}

// mended heals what a start finds wrong once more: what was whole beside the damage may have been recycled since, and then the
// damage is all there is. False: power was lost.
func (w *random) mended(states []models) bool {
	for id, m := range states[0] {
		g := w.j.Group(id)
		wrong, held := g.Damaged() != nil, recordsOf(g)
		for index, k := range m.compacted { // less of it may be left than there was
			wrong = wrong || !readable(g, index) || held[index].Pruned && !k.pruned
		}
		if !wrong {
			continue
		}
		w.mem.PowerOffAfter(1 << 40)
		w.mem.SetCapacity(1 << 40) // it waits for room
		if w.j.Err() != nil {
			return false
		}
		if len(states) > 1 {
			_ = w.j.Close() // its disk may be a bad one
			w.t.Skip("nobody can tell what the group has lost")
		}
		w.heal(g, m)
	}
	return true
}

// hurt takes the newest segment away, has a page that cannot be read, flips a bit, makes nonsense of a page, or cuts a segment
// off that another one follows.
func (w *random) hurt() {
	all := regions(w.t, w.mem)
	r := all[w.rng.IntN(len(all))]
	newest := all[len(all)-1].path
	off := r.from + w.rng.Int64N(r.to-r.from)
	w.sector.path = ""
	if w.one(8) { // its summary stays, and proves that it was there
		w.note("%s is gone", newest)
		must(w.t, w.mem.Remove(newest))
		must(w.t, w.mem.SyncDir(testDir))
		return
	}
	if w.one(2) { // they name what the bytes do not, until they are lost
		removeSummaries(w.t, w.mem)
	}
	f, err := w.mem.Open(r.path)
	must(w.t, err)
	page, end := off/holeSize, all[len(all)-1].from
	switch {
	case w.one(3) && (r.path != newest || page > 0 && page < end/holeSize): // else nobody could tell what is lost
		w.sector = badSector{path: r.path, page: page}
		w.note("page %d of %s cannot be read", page, r.path)
	case r.path == newest || w.one(2):
		flip(w.t, w.mem, r.path, off, 1<<w.rng.IntN(8))
		w.note("flip %s at %d", r.path, off)
	case w.one(3):
		must(w.t, f.Truncate(off))
		w.note("cut %s at %d", r.path, off)
	default:
		off &^= holeSize - 1
		size, err := f.Size()
		must(w.t, err)
		page := make([]byte, min(holeSize, size-off))
		for i := range page {
			page[i] = byte(w.rng.Uint32())
		}
		_, err = f.WriteAt(page, off)
		must(w.t, err)
		w.note("nonsense in %s at %d", r.path, off)
	}
	must(w.t, f.SyncData())
	must(w.t, f.Close())
}

// heal does what the owner of a group does after a start.
func (w *random) heal(g *Group, m *model) {
	damage, bad := g.Damaged(), uint64(0)
	for i := m.first; i <= m.last && i > 0 && damage == nil; i++ { // a summary hides what the bytes show
		if err := g.Get(i, new(Record)); errors.Is(err, ErrCorrupt) {
			bad = i
		}
	}
	committed := m.last
	if m.first != 0 {
		committed = w.between(max(bad, m.first-1), m.last)
	}
	switch {
	case g.lost != nil:
		w.note("group %d begins again behind %d: %v", g.id, committed, damage)
		must(w.t, g.Reset(committed))
		m.reset(committed)
	case damage != nil || bad > 0:
		w.note("group %d begins again behind %d, with its vote: %v, %d", g.id, committed, damage, bad)
		must(w.t, g.TruncateSuffix(committed+1))
		m.randomTruncate(committed + 1)
		must(w.t, g.CompactPrefix(committed))
		m.randomCompact(committed)
	}
	for _, index := range slices.Sorted(maps.Keys(m.compacted)) {
		w.fetch(g, m, index)
	}
	var unwanted []uint64
	for index, h := range recordsOf(g) {
		if _, kept := m.compacted[index]; !kept && !h.InLog {
			unwanted = append(unwanted, index)
		}
	}
	g.Release(unwanted)
}

// fetch has a record from others if it cannot be read here.
func (w *random) fetch(g *Group, m *model, index uint64) {
	k := m.compacted[index]
	h := recordsOf(g)[index]
	if !h.Damaged && readable(g, index) {
		m.compacted[index] = compactedModel{k.gen, h.Pruned} // it may have lost what was to replace it by less
		return
	}
	rec := RecordCopy{Index: index, Term: k.gen, Data: crashPayload(g.id, index, k.gen)}
	if k.pruned {
		rec = prunedTo(rec, testPieces())
	}
	w.note("group %d fetches %d, generation %d", g.id, index, k.gen)
	must(w.t, g.Keep([]RecordCopy{rec}))
}

func readable(g *Group, index uint64) bool {
	_, err := g.ReadCopy(index)
	return err == nil
}

// matchesScarred is matches for a journal that was damaged once: what the group does not want may be held, but not be read.
func matchesScarred(g *Group, m *model) error {
	if err := matchesLog(g, m); err != nil {
		return err
	}
	for index, k := range m.compacted {
		if _, err := g.ReadCopy(index); err != nil {
			return fmt.Errorf("index %d is kept as %+v: %w", index, k, err)
		}
	}
	return matchesCompacted(g, m, func(err error) bool { return errors.Is(err, ErrCorrupt) })
}

// A log that goes on below where it began, because records were lost in between, has nothing kept there: it would be counted for
// ever, and its segment never recycled.
func TestLogGoesOnBelowItsBeginning(t *testing.T) {
	var g Group
	at := func(segment uint32, index uint64) place { return place{segment, uint32(index) * 100, 100} }
	for i := uint64(1); i <= 5; i++ {
		g.append(i, at(1, i))
	}
	g.compact(4)
	for i := uint64(2); i <= 4; i++ {
		g.append(i, at(2, i))
	}
	g.compact(4)
	if err := checkUses(&g); err != nil {
		t.Error(err)
	}
}
