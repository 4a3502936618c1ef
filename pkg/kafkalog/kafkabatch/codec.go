package kafkabatch

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Codec says how the records of a batch are compressed.
type Codec uint8

// The codecs, with Kafka's numbers.
const (
	None Codec = iota
	Gzip
	Snappy
	LZ4
	Zstd
)

// MaxInflated is the most that the records of a batch are inflated to.
const MaxInflated = 64 << 20

// Making these costs much more than using them on a small batch. The options are valid, so there are no errors.
//
//nolint:gochecknoglobals // free memory belongs to the process
var (
	zstdEncoders = sync.Pool{New: func() any {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
			zstd.WithLowerEncoderMem(true))
		return e
	}}
	gzipWriters = sync.Pool{New: func() any {
		w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed)
		return w
	}}
)

// xerialHeader begins the framing of Java's snappy library: a magic number and two versions. Blocks with their sizes follow.
const xerialHeader = "\x82SNAPPY\x00" + "\x00\x00\x00\x01" + "\x00\x00\x00\x01"

// cutSized splits off a piece that has its size in front, in four bytes.
func cutSized(b []byte) (piece, rest []byte, ok bool) {
	if len(b) < 4 || int64(binary.BigEndian.Uint32(b)) > int64(len(b)-4) {
		return nil, nil, false
	}
	end := 4 + int(binary.BigEndian.Uint32(b))
	return b[4:end], b[end:], true
}

// appendDeflated is the reverse of inflate.
func appendDeflated(dst []byte, codec Codec, body []byte) ([]byte, error) {
	switch codec {
	case None:
		return append(dst, body...), nil
	case Gzip:
		out, w := bytes.NewBuffer(dst), gzipWriters.Get().(*gzip.Writer)
		defer gzipWriters.Put(w)
		w.Reset(out)
		err := writeAndClose(w, body)
		return out.Bytes(), err
	case Snappy:
		return append(dst, xerial.Encode(nil, body)...), nil
	case LZ4:
		out := bytes.NewBuffer(dst)
		w := lz4.NewWriter(out)
		err := errors.Join(w.Apply(lz4.BlockSizeOption(lz4.Block64Kb)), writeAndClose(w, body))
		return out.Bytes(), err
	case Zstd:
		out, w := bytes.NewBuffer(dst), zstdEncoders.Get().(*zstd.Encoder)
		defer zstdEncoders.Put(w)
		w.ResetContentSize(out, int64(len(body))) // EncodeAll uses a channel, which could not pass between tests in virtual time
		err := writeAndClose(w, body)
		return out.Bytes(), err
	}
	return nil, ErrCodec
}

func writeAndClose(w io.WriteCloser, body []byte) error {
	_, err := w.Write(body)
	return cmp.Or(err, w.Close())
}
