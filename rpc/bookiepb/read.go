package bookiepb

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"geminga/pkg/sys/sharedbuf"
)

// ReadBody is a ReadResponse whose entries are sent without a copy. Entries must not change until gRPC has sent them:
// give them an Owner that counts the references, or leave them to the garbage collector. A received one has a reference
// to its Owner, if it has any.
type ReadBody struct {
	First   int64
	Count   uint32
	Entries []byte
	Owner   Owner // retained while gRPC holds the entries; nil: ordinary memory
	Result  *Result
	// InProcess says that the entries are in the memory in which the bookie has just verified them. No wire carries it.
	InProcess bool
}

// marshalWire implements outbound.
func (m *ReadBody) marshalWire(mem.BufferPool) (mem.BufferSlice, error) {
	head := make([]byte, 0, 64)
	head = appendVarintField(head, 1, uint64(m.First))
	head = appendVarintField(head, 2, uint64(m.Count))
	if m.Result != nil { // fields may come in any order
		r, err := proto.Marshal(m.Result)
		if err != nil {
			return nil, err
		}
		head = protowire.AppendTag(head, 4, protowire.BytesType)
		head = protowire.AppendBytes(head, r)
	}
	if len(m.Entries) == 0 {
		return mem.BufferSlice{mem.SliceBuffer(head)}, nil
	}
	head = protowire.AppendTag(head, 3, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(len(m.Entries)))
	var onFree mem.BufferPool
	if m.Owner != nil {
		l := newLease()
		l.retain(m.Owner)
		l.expectPuts(1)
		onFree = l
	}
	return mem.BufferSlice{mem.SliceBuffer(head), refBuffer(m.Entries, onFree)}, nil
}

// minSharedRead is the smallest message that is received into a reused buffer.
const minSharedRead = 16 << 10

// unmarshalWire implements inbound.
func (m *ReadBody) unmarshalWire(data mem.BufferSlice, _ mem.BufferPool) error {
	*m = ReadBody{}
	var wire []byte
	if size := data.Len(); size < minSharedRead {
		wire = concat(data)
	} else {
		buf := sharedbuf.Get(size)
		wire, m.Owner = buf.Bytes()[:size], buf
		data.CopyTo(wire)
	}
	var r ReadResponse
	err := r.unmarshal(wire)
	m.First, m.Count, m.Entries, m.Result = r.First, r.Count, r.Entries, r.Result
	return err
}

// Release gives back the reference of a received message.
func (m *ReadBody) Release() {
	if m.Owner != nil {
		m.Owner.Release()
	}
}

// ReadStream is a ReadClient on gRPC.
type ReadStream struct{ grpc.ClientStream }

// Recv implements ReadClient.
func (s ReadStream) Recv() (*ReadBody, error) {
	m := &ReadBody{}
	return m, s.RecvMsg(m)
}
