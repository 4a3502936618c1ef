package readlane

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/sys/sharedbuf"
	"geminga/rpc/bookiepb"
)

// FirstByte opens a lane. HTTP/2, TLS and Raft's lanes start with other bytes.
const FirstByte = 1

const (
	magic      = "geminga read 1\n"
	frameHead  = 12
	maxMessage = 64 << 10
	// readBuffer is small, so that nearly all entries are read past it.
	readBuffer = 512
)

var errDamaged = errors.New("readlane: a frame was damaged on its way")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// framer is one end of a lane.
type framer struct {
	conn    net.Conn
	in      *bufio.Reader
	scratch []byte
}

func newFramer(conn net.Conn) *framer {
	return &framer{conn: conn, in: bufio.NewReaderSize(conn, readBuffer)}
}

func checksum(head, message []byte) uint32 {
	return crc32.Update(crc32.Checksum(head[:8], castagnoli), castagnoli, message)
}

// appendFrame appends all of a frame but its entries.
func appendFrame(b, message []byte, entryBytes int) []byte {
	start := len(b)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(message)))
	b = binary.LittleEndian.AppendUint32(b, uint32(entryBytes))
	b = binary.LittleEndian.AppendUint32(b, checksum(b[start:], message))
	return append(b, message...)
}

func (f *framer) write(m proto.Message, entries []byte) error {
	message, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	f.scratch = appendFrame(f.scratch[:0], message, len(entries))
	if len(entries) == 0 {
		_, err = f.conn.Write(f.scratch)
	} else {
		_, err = (&net.Buffers{f.scratch, entries}).WriteTo(f.conn)
	}
	return err
}

func (f *framer) readMagic() error {
	for i := range len(magic) {
		b, err := f.in.ReadByte()
		if err != nil {
			return err
		}
		if b != magic[i] {
			return errors.New("readlane: the other end speaks another protocol")
		}
	}
	return nil
}

// readMessage reads a frame up to its entries, of which it may have so many bytes.
func (f *framer) readMessage(maxEntryBytes uint32) (message []byte, entryBytes int, _ error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(f.in, head[:]); err != nil {
		return nil, 0, err
	}
	length, entries := binary.LittleEndian.Uint32(head[:]), binary.LittleEndian.Uint32(head[4:])
	if length > maxMessage || entries > maxEntryBytes {
		return nil, 0, fmt.Errorf("%w: it has a message of %d bytes and entries of %d", errDamaged, length, entries)
	}
	message = make([]byte, length)
	if _, err := io.ReadFull(f.in, message); err != nil {
		return nil, 0, err
	}
	if checksum(head[:], message) != binary.LittleEndian.Uint32(head[8:]) {
		return nil, 0, errDamaged
	}
	return message, int(entries), nil
}

func (f *framer) writeResponse(b *bookiepb.ReadBody) error {
	return f.write(&bookiepb.ReadResponse{First: b.First, Count: b.Count, Result: b.Result}, b.Entries)
}

func (f *framer) readResponse() (*bookiepb.ReadBody, error) {
	message, entryBytes, err := f.readMessage(bookiepb.MaxMessageSize)
	if err != nil {
		return nil, err
	}
	var r bookiepb.ReadResponse
	if err := proto.Unmarshal(message, &r); err != nil {
		return nil, err
	}
	body := &bookiepb.ReadBody{First: r.First, Count: r.Count, Result: r.Result}
	if entryBytes == 0 {
		return body, nil
	}
	buf := sharedbuf.Get(entryBytes)
	body.Entries, body.Owner = buf.Bytes()[:entryBytes], buf
	if _, err := io.ReadFull(f.in, body.Entries); err != nil {
		buf.Release()
		return nil, err
	}
	return body, nil
}
