package managedledger

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// However spans are joined, each says what its entries would, and none reaches over a gap.
func TestTimeIndexStaysShortAndTrue(t *testing.T) {
	const parts = 1000
	var confirmed atomic.Int64
	confirmed.Store(parts*spanEntries - 1)
	log, r := sharedlog.NewView(nil, ledger.Ref{ID: 1}, &confirmed).Snapshot(), rand.New(rand.NewPCG(1, 2))
	times := r.Perm(2 * parts)
	sum := func(first, last ledger.EntryID) (s timeSpan) {
		for i := first; i <= last; i++ {
			if i%100 == 99 {
				return timeSpan{}
			}
			s.add(ledger.Position{Ledger: 1, Entry: i * spanEntries}, int64(times[2*i]))
			s.add(ledger.Position{Ledger: 1, Entry: (i+1)*spanEntries - 1}, int64(times[2*i+1]))
		}
		return s
	}
	var x timeIndex
	for i := range ledger.EntryID(parts) {
		x.insert(sum(i, i), log)
		x.insert(sum(i/2, i/2), log)
	}
	var covered int64
	for _, s := range x.spans {
		covered += s.entries(log) / spanEntries
		if want := sum(s.first.Entry/spanEntries, s.last.Entry/spanEntries); s != want {
			t.Errorf("%+v, want %+v", s, want)
		}
	}
	if len(x.spans) != maxSpans || covered != parts-10 {
		t.Errorf("%d spans cover %d parts", len(x.spans), covered)
	}
}
