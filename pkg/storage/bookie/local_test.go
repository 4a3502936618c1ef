package bookie

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

func TestLocalStreamsEndWithTheBookie(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.create(7)
		b := c.nodes["a"].Bookie
		stored := func(stream bookiepb.AppendClient, entry ledger.EntryID) bool {
			var body bookiepb.AppendBody
			var answer bookiepb.AppendResults
			body.Begin(0)
			body.Ref(storagetest.Append(7, 1, entry, "entry"), nil)
			return errors.Join(stream.SendMsg(&body), stream.RecvMsg(&answer)) == nil && answer.Results[0].Code == bookiepb.Code_OK
		}
		stream := b.AppendStream(t.Context(), 1)
		if !stored(stream, 0) || stored(stream, 5) || !stored(stream, 1) {
			t.Fatal("it must take the next entry, and no other")
		}
		got, _ := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 1, MaxEntries: 9, MaxBytes: 99})
		storagetest.WantSlice(t, "entries", got, "entry", "entry")
		second := &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 1, Confirmed: 1, MaxEntries: 9, MaxBytes: 99}
		read, err := b.ReadStream(t.Context(), second)
		if err != nil {
			t.Fatal(err)
		}
		if r, err := read.Recv(); err != nil || r.First != 1 || r.Count != 1 ||
			!bytes.Equal(r.Entries, ledger.AppendEntry(nil, []byte("entry"))) {
			t.Errorf("read %v, %v", r, err)
		}
		end, _ := read.Recv()
		c.want(end.Result, bookiepb.Code_OK, 1)
		c.stop("a")
		if _, err := b.ReadStream(t.Context(), second); err == nil {
			t.Error("a closed bookie has started a read")
		}
		if stored(stream, 2) || stored(b.AppendStream(t.Context(), 1), 2) {
			t.Error("a closed bookie has acknowledged an entry")
		}
	})
}

func TestHungLocalReadDoesNotHoldUpClose(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		closeDuringHungRead(t, func(b *testBookie, req *bookiepb.ReadRequest) {
			if _, err := b.ReadStream(t.Context(), req); err != nil {
				t.Fatal(err)
			}
		})
	})
}

func closeDuringHungRead(t *testing.T, begin func(*testBookie, *bookiepb.ReadRequest)) {
	t.Helper()
	c := newCluster(t, 1, func(o *Options) { o.ScrubBytesPerSecond, o.ReclaimInterval = -1, 1<<40 })
	c.create(7)
	one, _, _ := ledger.NextCommand(storagetest.Append(7, 1, 0, "entry"))
	c.want(c.execute(1, one), bookiepb.Code_OK, 0)
	c.restartFresh("a") // what is in memory is gone
	c.leader(1)
	a := c.nodes["a"]
	hang := a.fs.HangIf(simdisk.Nth(1, simdisk.Kinds(simdisk.OpRead)))
	defer hang.Release()
	begin(a, &bookiepb.ReadRequest{Group: 1, Ledger: 7, MaxEntries: 1})
	<-hang.Reached()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := a.Close(ctx); err != nil || ctx.Err() != nil {
		t.Errorf("Close: %v, %v", err, ctx.Err())
	}
}
