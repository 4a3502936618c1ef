package ledger

import (
	"iter"
	"maps"
	"slices"

	"geminga/pkg/sys/invariant"
)

// State is all that the machine knows of one ledger.
//
//	          append (owner)
//	           ┌──────┐
//	           │      ▼
//	create ─▶ open ─────── fence(e) ──▶ fenced ──┐ fence(e' ≥ e)
//	           │                          │  ▲───┘
//	           └────── close(last) ───────┤
//	                                      ▼
//	                                    closed ──▶ (delete, from any state)
type State struct {
	Owner    Epoch   // epoch of creation: the only one that may append
	Epoch    Epoch   // the highest epoch that created, fenced or closed the ledger. INVARIANT: Epoch >= Owner
	Last     EntryID // last entry, NoEntry when empty
	Bytes    int64   // payload bytes ever appended, those that Close discarded included
	Checksum uint64  // running over (entry id, crc) of all entries up to Summed
	Summed   EntryID // INVARIANT: == Last until Close discards entries, then >= Last
	Fenced   bool
	Closed   bool
}

// Result is the outcome of a command, as its caller learns it.
type Result struct {
	Ledger ID
	Last   EntryID // last entry after the command; NoEntry when there is no ledger
	Epoch  Epoch   // the ledger's epoch after the command; 0 when there is no ledger
	Err    error   // nil, or one of this package's errors itself, never wrapped. Not nil: nothing changed
	Bytes  int64   // as in Extent; only for a fence
}

// Extent is what a fence has found in a ledger.
type Extent struct {
	Last EntryID
	// Bytes are those of the payloads up to Last. It is 0 if the bookie does not know, or is of an older build.
	Bytes int64
}

// Change is a command's effect, for the caller's index. It is zero for retries and refusals.
type Change struct {
	Created   bool
	Appended  bool    // entries First … First+Count-1 are new
	First     EntryID // of Appended
	Count     int     // of Appended
	Truncated bool    // entries after Last are discarded for ever
	Closed    bool
	Last      EntryID // of Closed
	Deleted   bool    // drop all of it
}

// Machine is the state of one group's ledgers, without their payloads. It is deterministic, and not safe for concurrent
// use.
//
// Invariants of each ledger, asserted after every command in invariants builds:
//
//  1. An append applies only at Last+1. One from the owner that ends at or before Last is a retry: it succeeds without
//     effect, even after Fence or Close. Any other is refused, with the current Last.
//  2. After Fence no append applies: only the owner may append, and recovery just reads and closes. Epoch never falls.
//  3. A closed ledger never changes. Close beyond Last is refused; entries after the closing entry are discarded.
//  4. ErrNoLedger proves that, at this point of the log, the ledger was not created or was deleted.
//  5. An entry id is written once. Checksum covers every (id, crc) in order, so it reveals diverged replicas.
//
// A Close from an older epoch is refused, or it could discard entries that the new owner has served:
//
//	old owner (epoch 1)            new owner (epoch 2)
//	append 0…9, no answer
//	close(at 4), delayed
//	                               fence(2) → last 9
//	                               … serves 0…9 to readers
//	close(at 4) arrives            must not discard 5…9
//
// Epoch 0 skips that check, for callers that have fixed the closing entry by a compare-and-set of the topic's ledger list.
// Without epochs in Close, safety would depend on every caller doing so.
type Machine struct {
	ledgers map[ID]*State
}

// NewMachine returns a machine without ledgers.
func NewMachine() *Machine { return &Machine{ledgers: map[ID]*State{}} }

// Len is the number of ledgers.
func (m *Machine) Len() int { return len(m.ledgers) }

// State returns a copy of what is known of a ledger.
func (m *Machine) State(id ID) (State, bool) {
	if st := m.ledgers[id]; st != nil {
		return *st, true
	}
	return State{}, false
}

// Ledgers yields all ledgers by ascending id. The machine must not change meanwhile.
func (m *Machine) Ledgers() iter.Seq2[ID, State] {
	return func(yield func(ID, State) bool) {
		for _, id := range slices.Sorted(maps.Keys(m.ledgers)) {
			if !yield(id, *m.ledgers[id]) {
				return
			}
		}
	}
}

// Clone returns an independent copy, at the cost of one small copy for each ledger.
func (m *Machine) Clone() *Machine {
	states := make([]State, 0, len(m.ledgers))
	out := make(map[ID]*State, len(m.ledgers))
	for id, st := range m.ledgers {
		states = append(states, *st)
		out[id] = &states[len(states)-1]
	}
	return &Machine{ledgers: out}
}

// Apply carries out one command. It keeps nothing of c. A command that fails changes nothing.
func (m *Machine) Apply(c *Command) (Result, Change) {
	if !invariant.Enabled {
		return m.apply(c)
	}
	before, existed := m.State(c.Ledger)
	res, change := m.apply(c)
	m.check(c, before, existed, res, change)
	return res, change
}

func (m *Machine) apply(c *Command) (Result, Change) {
	st := m.ledgers[c.Ledger]
	switch {
	case c.Op == OpCreate:
		return m.create(c, st)
	case c.Op == OpDelete:
		return m.delete(c, st)
	case st == nil:
		return Result{Ledger: c.Ledger, Last: NoEntry, Err: ErrNoLedger}, Change{}
	}
	var change Change
	err := ErrBadCommand
	switch c.Op {
	case OpAppend:
		change, err = st.append(c)
	case OpFence:
		err = st.fence(c.Epoch)
	case OpClose:
		change, err = st.close(c)
	}
	res := st.result(c.Ledger, err)
	if c.Op == OpFence && err == nil && st.Summed == st.Last { // else Bytes includes entries that a close has discarded
		res.Bytes = st.Bytes
	}
	return res, change
}

func (st *State) result(id ID, err error) Result {
	return Result{Ledger: id, Last: st.Last, Epoch: st.Epoch, Err: err}
}

// create is idempotent for the creating epoch, even if the ledger is fenced or closed by now; the first append reports
// that.
func (m *Machine) create(c *Command, st *State) (Result, Change) {
	if st == nil {
		st = &State{Owner: c.Epoch, Epoch: c.Epoch, Last: NoEntry, Summed: NoEntry}
		m.ledgers[c.Ledger] = st
		return st.result(c.Ledger, nil), Change{Created: true}
	}
	if st.Owner != c.Epoch {
		return st.result(c.Ledger, ErrExists), Change{}
	}
	return st.result(c.Ledger, nil), Change{}
}

// delete is idempotent and takes any epoch. It leaves no tombstone, because ids are never reused.
func (m *Machine) delete(c *Command, st *State) (Result, Change) {
	res := Result{Ledger: c.Ledger, Last: NoEntry}
	if st == nil {
		return res, Change{}
	}
	delete(m.ledgers, c.Ledger)
	return res, Change{Deleted: true}
}

func (st *State) append(c *Command) (Change, error) {
	if c.Count <= 0 || c.First < 0 || c.First+EntryID(c.Count) < 0 {
		return Change{}, ErrBadCommand
	}
	end := c.First + EntryID(c.Count) - 1
	switch {
	case c.Epoch == st.Owner && end <= st.Last:
		return Change{}, nil // a retry
	case c.Epoch < st.Epoch:
		return Change{}, ErrFenced // before ErrClosed: the caller must learn that it lost the ledger
	case st.Closed:
		return Change{}, ErrClosed
	case st.Fenced:
		return Change{}, ErrFenced
	case c.Epoch != st.Owner:
		return Change{}, ErrExists // a newer epoch that never fenced: not the owner
	case c.First != st.Last+1:
		return Change{}, ErrNotNext
	}
	sum, bytes, ok := sumBody(st.Checksum, c.First, c.Count, c.Body)
	if !ok {
		return Change{}, ErrBadCommand
	}
	st.Last, st.Summed, st.Checksum = end, end, sum
	st.Bytes += bytes
	return Change{Appended: true, First: c.First, Count: c.Count}, nil
}

// fence raises the epoch. On a closed ledger there is nothing to fence, and the caller learns Last.
func (st *State) fence(epoch Epoch) error {
	switch {
	case st.Closed:
		return nil
	case epoch < st.Epoch:
		return ErrFenced
	}
	st.Epoch, st.Fenced = epoch, true
	return nil
}

func (st *State) close(c *Command) (Change, error) {
	switch {
	case c.Last < NoEntry:
		return Change{}, ErrBadCommand
	case st.Closed && c.Last == st.Last:
		return Change{}, nil // a retry, or another owner that came to the same decision
	case st.Closed:
		return Change{}, ErrClosed
	case c.Epoch != 0 && c.Epoch < st.Epoch:
		return Change{}, ErrFenced
	case c.Last > st.Last:
		return Change{}, ErrNotNext
	}
	change := Change{Closed: true, Last: c.Last, Truncated: c.Last < st.Last}
	st.Closed, st.Last = true, c.Last
	st.Epoch = max(st.Epoch, c.Epoch)
	return change, nil
}
