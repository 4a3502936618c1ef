package replica

import (
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/sharedbuf"
	"geminga/rpc/bookiepb"
)

const (
	// gatherBytes bounds a message of several runs.
	gatherBytes = 64 << 10
	// gatherInPlace does so for runs that are read straight into the message.
	gatherInPlace = 256 << 10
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

// reserve makes sure that gathered has room for so many bytes more. A new buffer has room for size bytes.
func (a *readAnswer) reserve(more, size int) {
	if len(a.gathered)+more > cap(a.gathered) {
		a.flush()
		size = max(size, more)
		a.buf = sharedbuf.Get(ledger.AppendHeaderLen + size)
		a.gathered = a.buf.Bytes()[ledger.AppendHeaderLen:][:0:size]
	}
}

// room returns the place for a command whose body then lies where add would copy it to. So the command's header covers the end of
// what is gathered, which the caller must put back. left is about how many bytes the answer may still get.
func (a *readAnswer) room(body, left int) []byte {
	a.reserve(body, min(gatherInPlace, left+body)-ledger.AppendHeaderLen)
	return a.buf.Bytes()[len(a.gathered):][:ledger.AppendHeaderLen+body]
}

// add copies the next n entries, unless they are in their place.
func (a *readAnswer) add(entries []byte, n int) {
	a.reserve(len(entries), gatherBytes-ledger.AppendHeaderLen)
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
	case len(a.gathered) < cap(a.gathered)/2: // a broker in this process would keep the whole buffer
		smaller := sharedbuf.Get(len(a.gathered))
		a.put(append(smaller.Bytes()[:0], a.gathered...), a.count, smaller)
		smaller.Release()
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
