package repair

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/ledger"
)

// quarantine lists the ledgers whose entries are intact but may differ from the committed ones: one whose running checksum
// did not match, or all after a diverged replica was rebuilt. Reads refuse them until the checksum matches. Each mismatch
// fetches the ledger from the next peer; after the last peer it waits for the next scrub.
type quarantine struct {
	all atomic.Bool // all ledgers are quarantined

	mu      sync.RWMutex
	ledgers map[ledger.ID]int // number of fetches so far
}

func (q *quarantine) Contains(id ledger.ID) bool {
	if q.all.Load() {
		return true
	}
	q.mu.RLock()
	defer q.mu.RUnlock()
	_, in := q.ledgers[id]
	return in
}

// mismatch quarantines a ledger, and reports whether it has been fetched fewer than most times.
func (q *quarantine) mismatch(id ledger.ID, most int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := q.ledgers[id]
	q.ledgers[id] = min(n+1, most)
	return n < most
}

// resetTries allows new fetches of a ledger: peers may have been repaired since.
func (q *quarantine) resetTries(id ledger.ID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, in := q.ledgers[id]; in {
		q.ledgers[id] = 0
	}
}

// peersTried returns how many peers have sent wrong entries, so that the next one is asked first.
func (q *quarantine) peersTried() (n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, fetched := range q.ledgers {
		n = max(n, fetched-1)
	}
	return n
}

func (q *quarantine) Add(id ledger.ID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, in := q.ledgers[id]; !in {
		q.ledgers[id] = 0
	}
}

func (q *quarantine) clear(id ledger.ID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.ledgers, id)
}

func (q *quarantine) prune(m *ledger.Machine) {
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.ledgers, func(id ledger.ID, _ int) bool {
		_, present := m.State(id)
		return !present
	})
}

func (q *quarantine) list() grouplog.Quarantined {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.all.Load() || len(q.ledgers) > maxQuarantined {
		return grouplog.Quarantined{All: true}
	}
	return grouplog.Quarantined{Ledgers: slices.Sorted(maps.Keys(q.ledgers))}
}

// maxQuarantined is how many ledgers are stored by id; beyond it a restart quarantines all.
const maxQuarantined = 1000
