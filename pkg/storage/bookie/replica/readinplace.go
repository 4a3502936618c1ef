package replica

import (
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/ledger"
)

const (
	// minInPlace is the mean size of entries from which a run is read without its record. A sector of an older life of the file
	// could hold smaller ones whole, with checksums that match.
	minInPlace = 4 << 10
	// maxInPlace is the most that one ledger may have in a row of a record. More is read as a whole record, which needs no copy.
	maxInPlace = 128 << 10
)

func suitsInPlace(at runindex.Run) bool {
	return at.Length/at.Count >= minInPlace && at.Length <= maxInPlace
}

// sendInPlace reads a run of large entries straight into the answer, and verifies it there. The command's header proves which
// entries these are, and their checksums, which the broker made, that they are whole. So the other ledgers in the record cost
// nothing.
//
// It reports false, and has sent nothing, if the run is not suited or anything is wrong. A read of the record then finds the damage
// and has it repaired.
func (r *reading) sendInPlace(at runindex.Run, answer *readAnswer) bool {
	if _, cached := r.cached.body(at); cached || !suitsInPlace(at) {
		return false
	}
	if wide, _ := r.readAhead(at); wide > maxInPlace {
		return false
	}
	command := answer.room(int(at.Length), r.bytes)
	before := [ledger.AppendHeaderLen]byte(command)
	read := r.group.Store.ReadCommand(at, command)
	c, _, err := ledger.NextCommand(command)
	copy(command, before[:])
	if !read || err != nil || c.Op != ledger.OpAppend || c.Ledger != r.id || c.First != at.First || len(c.Body) != int(at.Length) {
		return false
	}
	body, err := r.skip(c.Body, at)
	if err != nil {
		return false
	}
	entries, bytes := r.entries, r.bytes
	chunk, n, _, err := r.cut(body, min(r.confirmed, at.End()))
	if err != nil {
		r.entries, r.bytes = entries, bytes
		return false
	}
	if n > 0 {
		answer.add(chunk, n)
		r.next += ledger.EntryID(n)
		r.served = true
	}
	return true
}
