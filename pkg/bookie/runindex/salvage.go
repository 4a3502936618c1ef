package runindex

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"geminga/pkg/ledger"
	"geminga/pkg/vfs"
)

// LayerOf makes a layer in memory of runs that come by ledger and first entry.
func LayerOf(each func(add func(ledger.ID, Run) error) error) (*Layer, error) {
	var b bytes.Buffer
	w := NewLayerWriter(&b)
	if err := errors.Join(each(w.Add), w.Finish()); err != nil {
		return nil, err
	}
	return OpenLayer("", bytes.NewReader(b.Bytes()), int64(b.Len()))
}

// Salvaged returns a layer in memory of those blocks that are whole.
func (l *Layer) Salvaged() (*Layer, error) {
	return LayerOf(func(add func(ledger.ID, Run) error) error {
		to := inOrder{add: add}
		for number := range l.Dir {
			if b, err := l.Read(number, nil); err == nil {
				to.block(b)
			}
		}
		return nil
	})
}

// inOrder adds the runs of blocks to a layer, but for those that are out of order.
type inOrder struct {
	add    func(ledger.ID, Run) error
	some   bool
	before key
}

func (o *inOrder) block(b []byte) {
	for d := decodeBlock(b); d.next(); {
		at := key{d.ledger, d.run.First}
		if o.some && !o.before.less(at) {
			continue
		}
		if o.add(d.ledger, d.run) == nil { // into memory: is never an error
			o.some, o.before = true, at
		}
	}
}

// SalvageFile does the same for a file whose directory cannot be read: blocks lie one behind the other, and each ends where
// the checksum of its runs is. It ends at the first that is damaged, or that the disk does not give back: where the next one begins is not known then.
func SalvageFile(src io.ReaderAt, size int64) (*Layer, error) {
	rest, err := io.ReadAll(io.NewSectionReader(src, 0, size))
	if err != nil && !errors.Is(err, vfs.ErrUnreadable) {
		return nil, err
	}
	return LayerOf(func(add func(ledger.ID, Run) error) error {
		to := inOrder{add: add}
		for {
			b, ok := cutBlock(rest)
			if !ok {
				return nil
			}
			to.block(b)
			rest = rest[len(b)+blockTrailer:]
		}
	})
}

// cutBlock finds the end of a block: behind a run, where its checksum is.
func cutBlock(b []byte) ([]byte, bool) {
	sum, at := uint32(0), 0
	d := decodeBlock(b[:min(len(b), maxBlock)])
	for d.next() {
		end := min(len(b), maxBlock) - len(d.b)
		sum, at = crc32.Update(sum, castagnoli, b[at:end]), end
		if len(b) >= at+blockTrailer && binary.BigEndian.Uint32(b[at:]) == sum {
			return b[:at], true
		}
	}
	return nil, false
}
