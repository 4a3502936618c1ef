package replica

import (
	"bytes"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/sharedbuf"
	"geminga/rpc/bookiepb"
)

const (
	// gatherBytes bounds a message of several runs.
	gatherBytes = 64 << 10
	// A run that comes gatherTime after the last message is sent at once, and so is the first. So a broker that gives up on a
	// slow or hung disk has made progress.
	gatherTime = 50 * time.Millisecond
)

// readAnswer sends the entries of a read in few messages: a backlog that was written slowly has a run for each entry.
type readAnswer struct {
	send func(*bookiepb.ReadBody) error // retains the Owner if it keeps the entries
	next ledger.EntryID                 // first entry that is not sent
	sent int                            // bytes
	err  error                          // of the stream

	gathered []byte
	buf      *sharedbuf.Buffer // of gathered
	count    int
	since    time.Time // of the last message
}

// add copies the next n entries.
func (a *readAnswer) add(entries []byte, n int) {
	if len(a.gathered)+len(entries) > gatherBytes {
		a.flush()
	}
	if a.buf == nil {
		a.buf = sharedbuf.Get(max(gatherBytes, len(entries)))
		a.gathered = a.buf.Bytes()[:0]
	}
	a.gathered, a.count = append(a.gathered, entries...), a.count+n
	if time.Since(a.since) >= gatherTime {
		a.flush()
	}
}

// share sends the next n entries from where they are: in buf, unless that is nil.
func (a *readAnswer) share(entries []byte, n int, buf *sharedbuf.Buffer) {
	a.flush()
	a.put(entries, n, buf)
}

func (a *readAnswer) flush() {
	switch {
	case a.count == 0:
		return
	case len(a.gathered) < gatherBytes/2: // a broker in this process would keep the whole buffer
		a.put(bytes.Clone(a.gathered), a.count, nil)
	default:
		a.put(a.gathered, a.count, a.buf)
	}
	a.buf.Release()
	a.gathered, a.buf, a.count = nil, nil, 0
}

func (a *readAnswer) put(entries []byte, n int, buf *sharedbuf.Buffer) {
	if a.err == nil {
		body := &bookiepb.ReadBody{First: int64(a.next), Count: uint32(n), Entries: entries}
		if buf != nil {
			body.Owner = buf
		}
		a.err = a.send(body)
		a.sent += len(entries)
	}
	a.next, a.since = a.next+ledger.EntryID(n), time.Now()
}
