// Package check makes payloads, and verifies that a subscription gets each once, intact, and in the order of its key.
package check

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"
)

// HeaderSize is the smallest payload: a Stamp and its checksum.
const HeaderSize = 24

// bodies is the number of different bodies, a prime.
const bodies = 65521

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Stamp identifies a message. A key belongs to one producer, which counts its messages from 0.
type Stamp struct {
	Key uint32
	Seq uint64
	Due time.Duration // when it was to be sent, since the start of the run
}

// Payloads are those of one run. Those of another run do not pass as its own.
type Payloads struct {
	size   int
	random []byte
}

// NewPayloads prepares payloads of size bytes, at least HeaderSize.
func NewPayloads(size int) *Payloads {
	p := &Payloads{size, make([]byte, size+bodies)}
	_, _ = rand.Read(p.random)
	return p
}

// Fill writes the payload of s into b, which has its size.
func (p *Payloads) Fill(b []byte, s Stamp) {
	binary.LittleEndian.PutUint32(b[4:], s.Key)
	binary.LittleEndian.PutUint64(b[8:], s.Seq)
	binary.LittleEndian.PutUint64(b[16:], uint64(s.Due))
	sum, body := p.derive(b)
	binary.LittleEndian.PutUint32(b, sum)
	copy(b[HeaderSize:], body)
}

func (p *Payloads) read(b []byte) (s Stamp, intact bool) {
	if len(b) != p.size {
		return s, false
	}
	sum, body := p.derive(b)
	s = Stamp{
		binary.LittleEndian.Uint32(b[4:]), binary.LittleEndian.Uint64(b[8:]), time.Duration(binary.LittleEndian.Uint64(b[16:])),
	}
	return s, sum == binary.LittleEndian.Uint32(b) && bytes.Equal(b[HeaderSize:], body)
}

// derive returns the checksum and the body that go with the stamp in b.
func (p *Payloads) derive(b []byte) (sum uint32, body []byte) {
	sum = crc32.Update(binary.LittleEndian.Uint32(p.random), castagnoli, b[4:HeaderSize])
	return sum, p.random[sum%bodies:][:p.size-HeaderSize]
}

// AvroSchema returns a schema of which any size bytes are a valid record.
func AvroSchema(size int) string {
	return fmt.Sprintf(`{"type":"record","name":"Bench","fields":[{"name":"data","type":{"type":"fixed","name":"Data","size":%d}}]}`,
		size)
}
