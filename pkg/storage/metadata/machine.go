package metadata

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/google/btree"

	"geminga/pkg/sys/invariant"
)

// MaxPageSize bounds the bytes of keys and values of one page of a list. A page has at least one item.
const MaxPageSize = 8 << 20

// Machine is the ordered map of versioned keys that all replicas of the metadata group hold. It is pure: two machines
// that apply the same transactions are equal. One goroutine uses it at a time; a Clone may be read by others meanwhile.
//
// Invariants, checked after every transaction in invariants builds:
//
//  1. All or nothing: a transaction whose conditions do not all hold, or which is malformed, changes nothing.
//  2. Every transaction that changes something raises Revision by 1; no other does.
//  3. The version of a key is the revision at which it was last written. So a version belongs to one content of one
//     key for ever: it never repeats, not even when the key is deleted and created again, and it grows with each write.
//     (What is not promised: that it grows by 1.)
//  4. Events report every change, in the order of the operations: replaying them over an older copy gives this one.
//
// Rejected: versions that count the puts of a key from 1. A key that is deleted and created again then repeats them,
// and a compare-and-set of an old owner succeeds against a record that it never saw.
//
// The items are in a B-tree, not in a sorted slice: with 300,000 keys a delete and a create cost 5 µs and 340 µs, and
// the tree clones in constant time for snapshots.
type Machine struct {
	items    *btree.BTreeG[Item]
	revision uint64
}

const treeDegree = 64

// NewMachine returns an empty map at revision 0.
func NewMachine() *Machine {
	return &Machine{items: btree.NewG(treeDegree, func(a, b Item) bool { return a.Key < b.Key })}
}

// Clone returns a copy in constant time (copy on write). The copy may be read, and changed, by another goroutine
// while this one goes on. Clone itself counts as a use of the machine.
func (m *Machine) Clone() *Machine { return &Machine{items: m.items.Clone(), revision: m.revision} }

// Revision counts the transactions that changed something.
func (m *Machine) Revision() uint64 { return m.revision }

// Len is the number of keys.
func (m *Machine) Len() int { return m.items.Len() }

// Get returns the item of a key, or false and an item with the key and version 0.
func (m *Machine) Get(key string) (Item, bool) {
	if it, ok := m.items.Get(Item{Key: key}); ok {
		return it, true
	}
	return Item{Key: key}, false
}

// List returns the items whose keys start with prefix and are greater than after, in order of their keys: at most
// limit (0 = no limit) and about MaxPageSize bytes. If more is true, call again after the last key.
func (m *Machine) List(prefix, after string, limit int) (items []Item, more bool) {
	size := 0
	m.items.AscendGreaterOrEqual(Item{Key: max(prefix, after)}, func(it Item) bool {
		switch {
		case !strings.HasPrefix(it.Key, prefix):
			return false
		case it.Key == after:
			return true
		case limit > 0 && len(items) == limit, size > MaxPageSize:
			more = true
			return false
		}
		size += len(it.Key) + len(it.Value)
		items = append(items, it)
		return true
	})
	return items, more
}

// Apply applies a transaction and returns the events for watchers; version 0 is a deletion. It keeps no reference to txn.
func (m *Machine) Apply(txn Txn) (Outcome, []Item) {
	if err := txn.Validate(); err != nil {
		return m.refuse(err, -1), nil
	}
	for i, c := range txn.Conditions {
		if it, _ := m.Get(c.Key); it.Version != c.Version {
			return m.refuse(fmt.Errorf("%w: %s: %d, not %d", ErrBadVersion, c.Key, it.Version, c.Version), i), nil
		}
	}
	out := Outcome{Failed: -1, Versions: make([]int64, len(txn.Ops))}
	events := make([]Item, 0, len(txn.Ops))
	version := int64(m.revision) + 1
	for i := range txn.Ops {
		op := &txn.Ops[i]
		switch op.Kind {
		case OpPut:
			events = append(events, Item{Key: op.Key, Value: append([]byte{}, op.Value...), Version: version})
			out.Versions[i] = version
		case OpAdd:
			old, _ := m.Get(op.Key)
			sum, err := addCounter(old, op.Delta)
			if err != nil {
				return m.refuse(err, -1), nil
			}
			events = append(events, Item{Key: op.Key, Value: strconv.AppendInt(nil, sum, 10), Version: version})
			out.Versions[i] = sum
		case OpDelete:
			if _, exists := m.Get(op.Key); exists {
				events = append(events, Item{Key: op.Key})
			}
		}
	}
	m.replay(events)
	out.Revision = m.revision
	if invariant.Enabled {
		m.check(events)
	}
	return out, events
}

// replay applies events as one revision.
func (m *Machine) replay(events []Item) {
	if len(events) == 0 {
		return
	}
	for _, it := range events {
		if it.Version == 0 {
			m.items.Delete(it)
		} else {
			m.items.ReplaceOrInsert(it)
		}
	}
	m.revision++
}

func (m *Machine) refuse(err error, failed int) Outcome {
	return Outcome{Err: err, Failed: failed, Revision: m.revision}
}

// addCounter returns the counter's new value.
func addCounter(old Item, delta int64) (int64, error) {
	var n int64
	if old.Version != 0 {
		var err error
		if n, err = strconv.ParseInt(string(old.Value), 10, 64); err != nil {
			return 0, fmt.Errorf("%w: %s: not a counter", ErrBadTxn, old.Key)
		}
	}
	if (delta > 0 && n > math.MaxInt64-delta) || (delta < 0 && n < math.MinInt64-delta) {
		return 0, fmt.Errorf("%w: %s: counter overflow", ErrBadTxn, old.Key)
	}
	return n + delta, nil
}

// check asserts the invariants after a transaction.
func (m *Machine) check(events []Item) {
	for _, ev := range events {
		it, ok := m.Get(ev.Key)
		invariant.Assert(ok == (ev.Version != 0), "%s: event of version %d, exists %t", ev.Key, ev.Version, ok)
		invariant.Assert(it.Version == ev.Version && string(it.Value) == string(ev.Value), "%s: event is not the state", ev.Key)
		invariant.Assert(!ok || it.Version == int64(m.revision), "%s: version %d at revision %d", ev.Key, it.Version, m.revision)
	}
}
