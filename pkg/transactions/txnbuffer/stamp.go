package txnbuffer

import (
	"encoding/binary"
	"errors"

	"geminga/pkg/transactions/txn"
)

// ErrCorrupt says that a stamp or a snapshot is none that a Buffer has made.
var ErrCorrupt = errors.New("damaged record of transactions")

// A stamp; numbers are uvarints:
//
//	kind u8 │ serial │ kindFirst: most │ least │ 0, or 1 │ producer id │ epoch
//	                   kindAbort: a page, or nothing
//
// The serial is 0 in the marker of a transaction that has no entries in the topic.
const (
	kindMessage byte = iota + 1
	kindFirst
	kindCommit
	kindAbort
	kindAbortedMessage // it was aborted in the cluster that it is copied from; its serial is 0
)

// AbortedStamp returns the stamp of an entry that is known to be aborted when it is stored. It needs no Buffer.
func AbortedStamp() []byte { return []byte{kindAbortedMessage, 0} }

// MarkerStamp returns the stamp of a marker that ends none of a Buffer's transactions.
func MarkerStamp(commit bool) []byte {
	if commit {
		return []byte{kindCommit, 0}
	}
	return []byte{kindAbort, 0}
}

// MaxMessageStamp is the most that Buffer.Write appends.
const MaxMessageStamp = 2 + 5*binary.MaxVarintLen64

// IsMarker reports that a stamp, which may be nil, is that of a marker.
func IsMarker(stamp []byte) bool {
	return len(stamp) > 0 && (stamp[0] == kindCommit || stamp[0] == kindAbort)
}

// IsAbortMarker reports that a stamp is that of an abort marker.
func IsAbortMarker(stamp []byte) bool { return len(stamp) > 0 && stamp[0] == kindAbort }

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendOwner(b []byte, id txn.ID, p txn.Producer) []byte {
	b = appendNumbers(b, id.Most, id.Least)
	if !p.Kafka {
		return append(b, 0)
	}
	return appendNumbers(b, 1, uint64(p.ID), uint64(uint16(p.Epoch)))
}

// reader decodes stamps and snapshots. Past their end it returns zeros and sets bad.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) more() bool { return len(r.b) > 0 }

func (r *reader) take(n int) []byte {
	if n > len(r.b) {
		r.b, r.bad = nil, true
		return make([]byte, n)
	}
	taken := r.b[:n]
	r.b = r.b[n:]
	return taken
}

func (r *reader) byte() byte { return r.take(1)[0] }

func (r *reader) number() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.b, r.bad = nil, true
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) owner() (id txn.ID, p txn.Producer) {
	id.Most, id.Least = r.number(), r.number()
	if r.number() != 0 {
		p = txn.Producer{Kafka: true, ID: int64(r.number()), Epoch: int16(r.number())}
	}
	return id, p
}

func (r *reader) err() error {
	if r.bad {
		return ErrCorrupt
	}
	return nil
}
