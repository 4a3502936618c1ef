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

// LayerOf builds a layer in memory from sorted runs.
func LayerOf(each func(add func(ledger.ID, Run) error) error) (*Layer, error) {
	var b bytes.Buffer
	w := NewLayerWriter(&b)
	if err := errors.Join(each(w.Add), w.Finish()); err != nil {
		return nil, err
	}
	return OpenLayer("", bytes.NewReader(b.Bytes()), int64(b.Len()))
}

// Salvaged copies the intact blocks into a layer in memory.
func (l *Layer) Salvaged() (*Layer, error) {
	return LayerOf(func(add func(ledger.ID, Run) error) error {
		to := inOrder{add: add}
		for number := range l.dir {
			if b, err := l.ReadBlock(number, nil); err == nil {
				to.block(b)
			}
		}
		return nil
	})
}

// inOrder adds the runs of blocks to a layer, skipping those out of order.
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
		if o.add(d.ledger, d.run) == nil { // writing to memory never fails
			o.some, o.before = true, at
		}
	}
}

// SalvageFile is Salvaged for a file whose directory is damaged. It finds the end of each block by its checksum, so it must
// stop at the first bad block.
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

// cutBlock returns the runs up to the first one that is followed by a matching checksum.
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
