package replica

import (
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
)

// preloading is when a read next looks whether it needs the disk. That costs system calls, so it looks ever less often while the
// page cache has its bytes.
type preloading struct {
	index  uint64 // of the last record that it has come to
	skip   int    // records
	stride int
}

// preload asks the disk for a run and the following ones at once.
func (r *reading) preload(at runindex.Run) {
	p := &r.preloading
	if at.Index == p.index {
		return
	}
	p.index = at.Index
	if p.skip > 0 {
		p.skip--
		return
	}
	if loaded := r.group.Store.Group.Preload(func(yield func(journal.PlannedRead) bool) { r.plan(at, yield) }); loaded > 0 {
		p.skip, p.stride = loaded-1, 0
	} else {
		p.skip, p.stride = p.stride, 4*p.stride+3
	}
}

// plan yields what the request needs of each record from a run on.
func (r *reading) plan(at runindex.Run, yield func(journal.PlannedRead) bool) {
	following, bytes := r.following, r.bytes
	wide := at
	for {
		bytes -= int(at.Length)
		more := at.End() < r.confirmed && int(at.End()-r.next)+1 < r.entries && bytes > 0
		if more {
			next, err := r.group.FSM.FindNext(r.id, at.End()+1, &following)
			at, more = next.Run, err == nil && next.Found
		}
		if more && at.Index == wide.Index && at.Offset > wide.Offset {
			wide.Length, wide.Count = at.Offset+at.Length-wide.Offset, wide.Count+at.Count
			continue
		}
		read := journal.PlannedRead{Index: wide.Index, Piece: wide.Command(), Bulk: r.bulk, Unchecked: suitsInPlace(wide)}
		if !yield(read) || !more {
			return
		}
		wide = at
	}
}
