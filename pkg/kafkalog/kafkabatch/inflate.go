package kafkabatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// ErrInflatesTooFar says that the records of a batch are larger than a limit.
var ErrInflatesTooFar = errors.New("the records of the batch are too large")

var errTooLarge = fmt.Errorf("%w: more than %d bytes", ErrInflatesTooFar, MaxInflated)

// maxZstdWindow is that of zstd's highest level.
const maxZstdWindow = 128 << 20

// inflater accepts only what the decoders of Kafka's Java client do. It keeps its own decoders and its buffer for the next batch.
// The zero value is ready.
type inflater struct {
	in   bytes.Reader
	gzip gzip.Reader
	lz4  *lz4.Reader
	zstd *zstd.Decoder
	out  []byte
}

// inflate returns at most limit bytes, which are valid until the next call.
func (f *inflater) inflate(codec Codec, body []byte, limit int) ([]byte, error) {
	var err error
	f.out = f.out[:0]
	switch codec {
	case None:
		return body, nil
	case Gzip:
		err = f.inflateGzip(body, limit)
	case Snappy:
		err = f.inflateSnappy(body, limit)
	case LZ4:
		err = f.inflateLZ4(body, limit)
	case Zstd:
		err = f.inflateZstd(body, limit)
	default:
		err = ErrCodec
	}
	f.in.Reset(nil)
	switch {
	case errors.Is(err, ErrInflatesTooFar) && limit == MaxInflated:
		return nil, errTooLarge
	case errors.Is(err, ErrInflatesTooFar):
		return nil, ErrInflatesTooFar
	case err != nil:
		return nil, fmt.Errorf("%w: the records cannot be inflated: %w", ErrInvalid, err)
	}
	return f.out, nil
}

func (f *inflater) readAll(r io.Reader, limit int) error {
	for {
		if len(f.out) == cap(f.out) {
			f.out = slices.Grow(f.out, max(16<<10, min(len(f.out), limit+1-len(f.out))))
		}
		n, err := r.Read(f.out[len(f.out):cap(f.out)])
		f.out = f.out[:len(f.out)+n]
		switch {
		case len(f.out) > limit:
			return ErrInflatesTooFar
		case err == io.EOF: // a wrapped one says that the input is cut short
			return nil
		case err != nil:
			return err
		}
	}
}

func (f *inflater) inflateGzip(body []byte, limit int) error {
	f.in.Reset(body)
	if err := f.gzip.Reset(&f.in); err != nil {
		return err
	}
	return f.readAll(&f.gzip, limit)
}

func (f *inflater) inflateLZ4(body []byte, limit int) error {
	if !isOneLZ4Frame(body) {
		return errors.New("they are not one whole LZ4 frame of independent blocks")
	}
	f.in.Reset(body)
	if f.lz4 == nil {
		f.lz4 = lz4.NewReader(nil)
	}
	f.lz4.Reset(&f.in)
	return f.readAll(f.lz4, limit)
}

// isOneLZ4Frame refuses what our decoder takes and Java's does not: linked blocks, the legacy format, further frames, a missing
// end.
func isOneLZ4Frame(b []byte) bool {
	const (
		frameMagic       = "\x04\x22\x4d\x18"
		independent      = 0x20
		hasBlockChecksum = 0x10
		hasContentSize   = 0x08
		hasFrameChecksum = 0x04
	)
	if len(b) < 7 || string(b[:4]) != frameMagic || b[4]&independent == 0 {
		return false
	}
	sizeIf := func(flag byte, size int) int {
		if b[4]&flag == 0 {
			return 0
		}
		return size
	}
	for at := 7 + sizeIf(hasContentSize, 8); at+4 <= len(b); {
		size := binary.LittleEndian.Uint32(b[at:])
		if size == 0 {
			return at+4+sizeIf(hasFrameChecksum, 4) == len(b)
		}
		at += 4 + int(size&^(1<<31)) + sizeIf(hasBlockChecksum, 4)
	}
	return false
}

// inflateZstd decodes into the buffer, which spares the memory for a window, and tries again with a larger one if that is full.
// The decoder has several errors for a full buffer, and some of them also stand for damage. So the buffer has room for two blocks
// more than it may take, and counts as full when it has taken more.
func (f *inflater) inflateZstd(body []byte, limit int) (err error) {
	if f.zstd == nil {
		f.zstd, err = zstd.NewReader(nil,
			zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxZstdWindow), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return err
		}
	}
	const twoBlocks = 256 << 10
	for size := min(limit, max(cap(f.out)-twoBlocks, 8*len(body))); ; size = min(limit, 8*size+twoBlocks) {
		f.out = slices.Grow(f.out[:0], size+twoBlocks)
		out, err := f.zstd.DecodeAll(body, f.out)
		full := err != nil && (len(out) > size || errors.Is(err, zstd.ErrDecoderSizeExceeded))
		switch {
		case len(out) > limit, full && size == limit:
			return ErrInflatesTooFar
		case err == nil:
			f.out = out
			return nil
		case !full:
			return err
		}
	}
}

// inflateSnappy does not use package xerial, which accepts stray bytes at the end and S2's extensions. Kafka's consumers fail on
// both, so a batch with them must get no receipt.
func (f *inflater) inflateSnappy(body []byte, limit int) error {
	if len(body) < len(xerialHeader) || string(body[:8]) != xerialHeader[:8] {
		return f.appendSnappyBlock(body, limit)
	}
	for body = body[len(xerialHeader):]; len(body) > 0; {
		block, rest, ok := cutSized(body)
		if !ok {
			return io.ErrUnexpectedEOF
		}
		if err := f.appendSnappyBlock(block, limit); err != nil {
			return err
		}
		body = rest
	}
	return nil
}

func (f *inflater) appendSnappyBlock(block []byte, limit int) error {
	n, err := snappy.DecodedLen(block)
	if err != nil {
		return err
	}
	start := len(f.out)
	if n > limit-start {
		return ErrInflatesTooFar
	}
	f.out = slices.Grow(f.out, n)[:start+n]
	_, err = snappy.Decode(f.out[start:], block)
	return err
}

func (f *inflater) close() {
	if f.zstd != nil {
		f.zstd.Close()
	}
}
