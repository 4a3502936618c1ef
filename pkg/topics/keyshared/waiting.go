package keyshared

import (
	"math/bits"

	"geminga/pkg/storage/ledger"
)

// waitPage is the number of positions in a page. It is small because a stuck key may leave one position in every page.
const waitPage = 64

// WaitingSet maps the positions of waiting entries to their replayInfo. The zero value is empty.
type WaitingSet struct {
	n     int
	pages map[waitKey]*waitingPage
	last  *waitingPage // most recently used; may be nil
	spare []*waitingPage
}

type waitKey struct {
	ledger ledger.ID
	page   int64 // entry / waitPage
}

// waitingPage holds consecutive positions. Bit i of present says that position i is in the set.
type waitingPage struct {
	key     waitKey
	n       int
	present [waitPage / 64]uint64
	items   [waitPage]ReplayInfo
}

// ReplayInfo is what Key_Shared remembers of an entry until it is read again.
type ReplayInfo struct {
	Hash     Hash
	Messages int32 // 0: unknown
}

// Len returns the number of positions.
func (w *WaitingSet) Len() int { return w.n }

// find returns the page of a position, or nil, and the position's index in it.
func (w *WaitingSet) find(p ledger.Position) (page *waitingPage, at int64) {
	key := waitKey{p.Ledger, int64(p.Entry) / waitPage}
	if w.last == nil || w.last.key != key {
		found := w.pages[key]
		if found == nil {
			return nil, 0
		}
		w.last = found
	}
	return w.last, int64(p.Entry) % waitPage
}

// Get reports whether a position is in the set.
func (w *WaitingSet) Get(p ledger.Position) (info ReplayInfo, ok bool) {
	if page, i := w.find(p); page != nil && page.present[i/64]&(1<<(i%64)) != 0 {
		return page.items[i], true
	}
	return ReplayInfo{}, false
}

// Add reports whether the position is new. If not, its info stays unchanged.
func (w *WaitingSet) Add(p ledger.Position, info ReplayInfo) bool {
	page, i := w.find(p)
	if page == nil {
		page, i = w.open(p)
	}
	word, bit := &page.present[i/64], uint64(1)<<(i%64)
	if *word&bit != 0 {
		return false
	}
	*word |= bit
	page.items[i] = info
	page.n++
	w.n++
	return true
}

func (w *WaitingSet) open(p ledger.Position) (*waitingPage, int64) {
	var page *waitingPage
	if n := len(w.spare); n > 0 {
		page, w.spare = w.spare[n-1], w.spare[:n-1]
	} else {
		page = new(waitingPage)
	}
	page.key = waitKey{p.Ledger, int64(p.Entry) / waitPage}
	if w.pages == nil {
		w.pages = make(map[waitKey]*waitingPage)
	}
	w.pages[page.key], w.last = page, page
	return page, int64(p.Entry) % waitPage
}

// Remove reports whether the position was in the set.
func (w *WaitingSet) Remove(p ledger.Position) (info ReplayInfo, ok bool) {
	page, i := w.find(p)
	if page == nil || page.present[i/64]&(1<<(i%64)) == 0 {
		return ReplayInfo{}, false
	}
	page.present[i/64] &^= 1 << (i % 64)
	page.n--
	w.n--
	if page.n == 0 {
		delete(w.pages, page.key)
		w.last = nil
		if len(w.spare) < 64 {
			w.spare = append(w.spare, page)
		}
	}
	return page.items[i], true
}

// EachOfBatch visits, in order, the messages in the set that belong to a batch of size messages. visit must not change the set.
func (w *WaitingSet) EachOfBatch(batch ledger.Position, size int32, visit func(id ledger.Position, info ReplayInfo)) {
	for first := int32(0); first < size; first += waitPage {
		page, _ := w.find(SplitID(batch, first, size))
		if page == nil {
			continue
		}
		for n, word := range page.present {
			for ; word != 0; word &= word - 1 {
				i := 64*n + bits.TrailingZeros64(word)
				visit(SplitID(batch, first+int32(i), size), page.items[i])
			}
		}
	}
}

// Clear empties the set.
func (w *WaitingSet) Clear() { *w = WaitingSet{} }

// Check reports whether the counts are right; for invariants builds.
func (w *WaitingSet) Check() bool {
	all := 0
	for key, page := range w.pages {
		n := 0
		for _, word := range page.present {
			n += bits.OnesCount64(word)
		}
		if n != page.n || n == 0 || page.key != key {
			return false
		}
		all += n
	}
	return all == w.n
}
