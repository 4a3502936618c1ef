package grouplog

import (
	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/sys/sharedbuf"
)

// Borrow is Body in a buffer that the caller releases, which may be nil. bulk is that of journal.Group.BorrowPiece.
func (s Store) Borrow(r runindex.Run, bulk bool) ([]byte, *sharedbuf.Buffer, error) {
	var rec raft.Log
	if s.outdated(r.Index) || s.recent.get(r.Index, &rec) {
		body, err := s.Body(r)
		return body, nil, err
	}
	return s.Group.BorrowPiece(r.Index, r.Piece(), bulk)
}

// ReadCommand fills buf with the command of a run, which has buf's length, without verifying it. If it reports false, Borrow reads
// the run or names what is wrong.
func (s Store) ReadCommand(r runindex.Run, buf []byte) bool {
	var rec raft.Log
	return !s.outdated(r.Index) && !s.recent.get(r.Index, &rec) && s.Group.ReadUnchecked(r.Index, r.Command().Offset, buf)
}

// RecordReader reads runs from whole, checked records. It caches the last one, which may hold a thousand runs.
type RecordReader struct {
	Store     Store
	held      journal.RecordCopy
	buf       *sharedbuf.Buffer // of held
	BytesRead int64             // bytes of records
}

// Body is like Store.Body, but damage anywhere in the record is an error. The result is valid until the next call, and
// must not be changed.
func (r *RecordReader) Body(at runindex.Run) ([]byte, error) {
	if r.held.Index != at.Index {
		r.Close()
		var rec raft.Log
		var err error
		switch {
		case r.Store.outdated(at.Index):
			return nil, journal.ErrNotFound
		case r.Store.recent.get(at.Index, &rec):
			r.held = journal.RecordCopy{Index: at.Index, Data: rec.Data}
		default:
			r.held, r.buf, err = r.Store.Group.BorrowCopy(at.Index)
		}
		if err != nil {
			return nil, err
		}
		r.BytesRead += int64(len(r.held.Data))
	}
	b, ok := r.held.Piece(at.Piece())
	if !ok {
		return nil, journal.ErrNotFound
	}
	return b, nil
}

// Close gives the memory of the last record back.
func (r *RecordReader) Close() {
	r.buf.Release()
	r.held, r.buf = journal.RecordCopy{}, nil
}
