package entryformat

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/snappy"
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
	if size > MaxUncompressedSize {
		return nil, fmt.Errorf("%w: %d bytes uncompressed, more than %d", ErrBadPayload, size, MaxUncompressedSize)
	}
	out := make([]byte, size)
	if n, err := decompress(kind, out, body); size > 0 && (err != nil || n != len(out)) {
		return nil, fmt.Errorf("%w: not %s of %d bytes: %w", ErrBadPayload, kind, size, cmp.Or(err, errOtherSize))
	}
	return out, nil
}

func decompress(kind pulsarpb.CompressionType, out, body []byte) (int, error) {
	switch kind {
	case pulsarpb.CompressionType_LZ4:
		return lz4.UncompressBlock(body, out)
	case pulsarpb.CompressionType_ZLIB:
		r, err := zlib.NewReader(bytes.NewReader(body))
		if err != nil {
			return 0, err
		}
		return io.ReadFull(r, out) // the Java client flushes its stream and does not end it
	case pulsarpb.CompressionType_ZSTD:
		r, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return 0, err
		}
		defer r.Close()
		all, err := r.DecodeAll(body, out[:0])
		return copy(out, all), err
	case pulsarpb.CompressionType_SNAPPY:
		if n, err := snappy.DecodedLen(body); err != nil || n != len(out) {
			return n, err
		}
		_, err := snappy.Decode(out, body)
		return len(out), err
	}
	return 0, errors.ErrUnsupported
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
