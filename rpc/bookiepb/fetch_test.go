package bookiepb

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"
)

// The bodies in reused buffers read what the generated messages write, whatever the buffer held before.
func TestReceivedBodiesMatchTheGeneratedMessages(t *testing.T) {
	through := func(m proto.Message, into any) {
		t.Helper()
		wire, err := Codec().Marshal(m)
		if err == nil {
			err = Codec().Unmarshal(wire, into)
		}
		if err != nil {
			t.Fatal(err)
		}
		wire.Free()
	}
	for i, size := range []int{1 << 20, 1<<20 - 9, minSharedRead, minSharedRead - 9, 100, 1, 0} {
		data := bytes.Repeat([]byte{byte(0xf0 + i)}, size)
		var fetched FetchBody
		through(&FetchResponse{Data: data, Missing: size == 0, Applied: uint64(size)}, &fetched)
		if !bytes.Equal(fetched.Data, data) || fetched.Missing != (size == 0) || fetched.Applied != uint64(size) {
			t.Errorf("a fetch of %d bytes differs", size)
		}
		fetched.Buffer.Release()
		var read ReadBody
		through(&ReadResponse{First: 7, Count: 3, Entries: data, Result: &Result{Last: 9}}, &read)
		if !bytes.Equal(read.Entries, data) || read.First != 7 || read.Count != 3 || read.Result.GetLast() != 9 {
			t.Errorf("a read of %d bytes differs", size)
		}
		read.Release()
	}
}
