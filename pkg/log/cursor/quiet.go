package cursor

import "time"

// A cursor has a ledger only while it is busy. A quiet one keeps its state in its key, where the next owner finds it without
// fencing or reading anything:
//
//	in the key ──a second write within cursorQuietAfter──▶ in a ledger
//	     ▲                                                     │
//	     └──── no write for cursorQuietAfter, a new owner, or a close
//
// A ledger has to be named by a put too, so this adds at most two puts in each cursorQuietAfter. Every put is a compare-and-set,
// which fails once another owner has stored its epoch.
const (
	quietAfter      = 5 * time.Minute
	quietStateBytes = 2 << 10 // a larger state stays in its ledger until the cursor is closed
)

// quietState returns the state as a record for the key, or nil if it is too large.
func (s *store) quietState() []byte {
	o := &s.c.set.env.Settings
	limits := recordLimits{
		ranges:  min(o.MaxUnackedRangesInMetadata, o.MaxUnackedRanges),
		batches: min(o.MaxUnackedRangesInMetadata, o.MaxBatchDeletedIndexes),
		bytes:   quietStateBytes,
	}
	state, _, over := appendRecord(nil, recordLink{}, s.c.state.content(), limits)
	if over != (overflow{}) || len(state) > quietStateBytes {
		return nil
	}
	return state
}

// putIfQuiet stores the state in the key, unless the cursor is busy or its state is large.
func (s *store) putIfQuiet() bool {
	if !s.wrote.IsZero() && time.Since(s.wrote) < quietAfter {
		return false
	}
	state := s.quietState()
	if state == nil {
		return false
	}
	s.phase, s.truncated = storeWriting, false
	s.takeWaiting()
	s.changes.reset()
	s.abandonLedger()
	s.put(storedInfo{Epoch: s.c.set.env.Epoch, State: state, Left: s.info.named()}, s.written)
	return true
}

// watchQuiet gives the ledger up once the cursor is quiet.
func (s *store) watchQuiet() {
	if s.quietTimer != nil || s.ledger.ID == 0 {
		return
	}
	s.quietTimer = s.after(quietAfter-time.Since(s.wrote), func() {
		s.quietTimer = nil
		switch {
		case s.phase != storeIdle || s.dirty: // the end of that write watches again
		case time.Since(s.wrote) < quietAfter:
			s.watchQuiet()
		default:
			s.putIfQuiet()
		}
	})
}
