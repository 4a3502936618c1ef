package bookieclient

import (
	"errors"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
)

// TestAddressOfAnotherCluster: where a bookie listened, one of another cluster listens now, which leads a group of the same
// number. It proves truly that it has no such ledger, and would take new ones. The client was told no cluster.
func TestAddressOfAnotherCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, other := newFakeCluster(t, 1, 1), newFakeCluster(t, 1, 1)
		other.id = "other"
		c := f.client(t, func(o *Options) { o.CallTimeout = 300 * time.Millisecond })
		ready(t, c, 1)
		a := f.readable(t, c, 3)
		ours := f.bookies[0]
		ours.stop()
		ours.listener.Store(other.bookies[0].listener.Load())
		ours.down.Store(false)

		if _, err := read(t, c, a.ref, 0, 2, ledger.Limits{}); !errors.Is(err, ledger.ErrUnknown) || !errors.Is(err, ErrWrongCluster) {
			t.Errorf("read: %v", err)
		}
		if _, err := await(t, func(done func(ledger.Extent, error)) {
			c.Fence(a.ref, testEpoch+1, done)
		}); errors.Is(err, ledger.ErrNoLedger) {
			t.Errorf("fence: %v", err)
		}
		if _, err := await(t, func(done func(ledger.Ref, error)) { c.Create(1, 0, done) }); err == nil {
			t.Error("a ledger was created in another cluster")
		}
		w := &lossLog{lost: make(chan error, 4)}
		a.append(c, w, 10)
		c.Shutdown()
		if err := <-w.lost; !errors.Is(err, ledger.ErrShutdown) {
			t.Errorf("append: %v", err)
		}
	})
}
