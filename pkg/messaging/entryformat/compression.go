package entryformat

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"geminga/rpc/pulsarpb"
)

// MaxUncompressedSize bounds the output of Decompress, because a producer can claim any size.
const MaxUncompressedSize = 128 << 20

var errOtherSize = errors.New("it has another size")

// Decompress returns the body of an entry as it was before its producer compressed it, size bytes long. A chunk or an
// encrypted body cannot be decompressed.
func Decompress(kind pulsarpb.CompressionType, body []byte, size uint32) ([]byte, error) {
	if kind == pulsarpb.CompressionType_NONE {
		return body, nil
	}
	return new(Decompressor).Decompress(kind, body, size)
}

// Decompressor keeps its decoders and its buffer for the next entry. It has no goroutines. The zero value is ready; it is for one
// goroutine at a time.
type Decompressor struct {
	in   bytes.Reader
	zlib io.ReadCloser
	zstd *zstd.Decoder
	out  []byte
}

// Decompress is the function of that name. The result is valid until the next call.
func (d *Decompressor) Decompress(kind pulsarpb.CompressionType, body []byte, size uint32) ([]byte, error) {
	if kind == pulsarpb.CompressionType_NONE {
		return body, nil
	}
	if size > MaxUncompressedSize {
		return nil, fmt.Errorf("%w: %d bytes uncompressed, more than %d", ErrBadPayload, size, MaxUncompressedSize)
	}
	if d.out == nil || cap(d.out) < int(size) {
		d.out = make([]byte, max(int(size), min(2*cap(d.out), 1<<20)))
	}
	out := d.out[:size]
	if n, err := d.decompress(kind, out, body); size > 0 && (err != nil || n != len(out)) {
		return nil, fmt.Errorf("%w: not %s of %d bytes: %w", ErrBadPayload, kind, size, cmp.Or(err, errOtherSize))
	}
	return out, nil
}

// Shrink frees the buffer if it has more than limit bytes.
func (d *Decompressor) Shrink(limit int) {
	if cap(d.out) > limit {
		d.out = nil
	}
}

func (d *Decompressor) decompress(kind pulsarpb.CompressionType, out, body []byte) (int, error) {
	switch kind {
	case pulsarpb.CompressionType_LZ4:
		return lz4.UncompressBlock(body, out)
	case pulsarpb.CompressionType_ZLIB:
		return d.decompressZlib(out, body)
	case pulsarpb.CompressionType_ZSTD:
		return d.decompressZstd(out, body)
	case pulsarpb.CompressionType_SNAPPY:
		if n, err := snappy.DecodedLen(body); err != nil || n != len(out) {
			return n, err
		}
		_, err := snappy.Decode(out, body)
		return len(out), err
	}
	return 0, errors.ErrUnsupported
}

func (d *Decompressor) decompressZlib(out, body []byte) (_ int, err error) {
	d.in.Reset(body)
	defer d.in.Reset(nil)
	if reader, ok := d.zlib.(zlib.Resetter); ok {
		err = reader.Reset(&d.in, nil)
	} else {
		d.zlib, err = zlib.NewReader(&d.in)
	}
	if err != nil {
		return 0, err
	}
	return io.ReadFull(d.zlib, out) // the Java client flushes its stream and does not end it
}

func (d *Decompressor) decompressZstd(out, body []byte) (_ int, err error) {
	if d.zstd == nil {
		d.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return 0, err
		}
	}
	all, err := d.zstd.DecodeAll(body, out[:0])
	copy(out, all) // does nothing unless the decoder has moved to other memory
	return len(all), err
}

// Compress is the reverse of Decompress.
func Compress(kind pulsarpb.CompressionType, body []byte) ([]byte, error) {
	switch kind {
	case pulsarpb.CompressionType_NONE:
		return body, nil
	case pulsarpb.CompressionType_LZ4:
		out := make([]byte, lz4.CompressBlockBound(len(body)))
		n, err := lz4.CompressBlock(body, out, nil)
		return out[:n], err
	case pulsarpb.CompressionType_ZLIB:
		var out bytes.Buffer
		w := zlib.NewWriter(&out)
		_, err := w.Write(body)
		err = cmp.Or(err, w.Close())
		return out.Bytes(), err
	case pulsarpb.CompressionType_ZSTD:
		w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
			zstd.WithLowerEncoderMem(true))
		if err != nil {
			return nil, err
		}
		return w.EncodeAll(body, nil), nil
	case pulsarpb.CompressionType_SNAPPY:
		return snappy.Encode(nil, body), nil
	}
	return nil, errors.ErrUnsupported
}
