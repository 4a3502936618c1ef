package bookiepb

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"geminga/pkg/sys/sharedbuf"
)

// FetchBody is a received FetchResponse in a reused buffer.
type FetchBody struct {
	Data    []byte
	Missing bool
	Applied uint64
	Buffer  *sharedbuf.Buffer // of Data; the receiver releases it
}

// unmarshalWire implements inbound.
func (m *FetchBody) unmarshalWire(data mem.BufferSlice, _ mem.BufferPool) error {
	*m = FetchBody{Buffer: sharedbuf.Get(data.Len())}
	wire := m.Buffer.Bytes()
	return eachField(wire[:data.CopyTo(wire)], func(f field) error {
		switch {
		case f.number == 1 && f.kind == protowire.BytesType:
			m.Data = f.bytes
		case f.number == 2 && f.kind == protowire.VarintType:
			m.Missing = f.varint != 0
		case f.number == 3 && f.kind == protowire.VarintType:
			m.Applied = f.varint
		}
		return nil
	})
}
