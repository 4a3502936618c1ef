package bookieclient

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// TestReadOfWhatIsGone: only the leader can prove that something does not exist, so it is asked as soon as another replica
// has named it, and its word counts.
func TestReadOfWhatIsGone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 3, 1)
		c := f.client(t, func(o *Options) { o.CallTimeout = time.Second })
		ready(t, c, 1)
		for code, want := range map[bookiepb.Code]error{
			bookiepb.Code_NO_ENTRY: ledger.ErrNoEntry, bookiepb.Code_NO_LEDGER: ledger.ErrNoLedger,
		} {
			for id := range ledger.ID(3) { // each begins with another replica
				var asked atomic.Int64
				f.setHooks(hooks{read: func(b *fakeBookie, _ *bookiepb.ReadRequest) bookiepb.Code {
					asked.Add(1)
					if b.index == f.leaderOf(f.groups[1]) {
						return code
					}
					return bookiepb.Code_BEHIND
				}})
				_, err := read(t, c, ledger.Ref{ID: 30 + id*neighbours, Group: 1}, 0, 2, ledger.Limits{})
				if n := asked.Load(); !errors.Is(err, want) || n > 2 {
					t.Errorf("ledger %d: %v after %d questions", 30+id*neighbours, err, n)
				}
			}
		}
	})
}

// slowConn is an end of a line that carries so many bytes a second towards it, in virtual time.
type slowConn struct {
	net.Conn
	rate int
}

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), c.rate/100)])
	time.Sleep(time.Second * time.Duration(n) / time.Duration(c.rate))
	return n, err
}

// TestReadsTakeTurns: after a broker was away all its consumers read at once, more than a line carries within the time that one
// try has. Were all under way together, none would be answered in its time, nor when it is tried again.
func TestReadsTakeTurns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 1, 1)
		c := f.client(t, func(o *Options) {
			dial := o.Dial
			o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := dial(ctx, address)
				return slowConn{conn, 4 << 20}, err
			}
		})
		ready(t, c, 1)
		a := f.author(ledger.Ref{ID: 6, Group: 1})
		w := newWaitLog(t, f)
		a.append(c, w, 128<<10)
		w.awaitLast(a.ref, 0)
		const reads = 200
		done := make(chan error, reads)
		for range reads {
			c.Read(a.ref, 0, 0, ledger.Limits{Entries: 1, Bytes: 1 << 20}, func(_ []ledger.Entry, err error) { done <- err })
		}
		failed := 0
		for range reads {
			if err := <-done; err != nil {
				failed++
			}
		}
		if failed > 0 {
			t.Errorf("%d of %d reads got nothing", failed, reads)
		}
	})
}

// TestReadsSkipAFailedReplica: the replica that a ledger's reads begin with is dead, or does not answer. Reads that come one
// after the other do not all wait for it.
func TestReadsSkipAFailedReplica(t *testing.T) {
	for name, hangs := range map[string]bool{"dead": false, "hangs": true} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := newFakeCluster(t, 3, 1)
				c := f.client(t, nil)
				ready(t, c, 1)
				a := f.readable(t, c, 1)
				first := int(a.ref.ID) / neighbours % 3
				over := make(chan struct{})
				defer close(over)
				if hangs {
					f.setHooks(hooks{read: func(b *fakeBookie, _ *bookiepb.ReadRequest) bookiepb.Code {
						if b.index == first {
							<-over
						}
						return bookiepb.Code_OK
					}})
				} else {
					f.bookies[first].stop()
				}
				began := time.Now()
				for range 100 {
					if _, err := read(t, c, a.ref, 0, 0, ledger.Limits{}); err != nil {
						t.Fatal(err)
					}
				}
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("100 reads took %v", took)
				}
			})
		})
	}
}

// TestFailedReplicaIsAskedLast: it may be the only one that has an entry.
func TestFailedReplicaIsAskedLast(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 3, 1)
		c := f.client(t, nil)
		ready(t, c, 1)
		a := f.readable(t, c, 1)
		f.setHooks(hooks{read: func(b *fakeBookie, _ *bookiepb.ReadRequest) bookiepb.Code {
			if b.index == 1 {
				return bookiepb.Code_OK
			}
			return bookiepb.Code_UNREADABLE
		}})
		c.reader.penalties.failed(f.bookies[1].address, time.Hour)
		if _, err := read(t, c, a.ref, 0, 0, ledger.Limits{}); err != nil {
			t.Error(err)
		}
	})
}

// The fake speaks only gRPC, like a released bookie.
func TestLongReadsOfABookieWithoutLanes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 1, 1)
		c := f.client(t, nil)
		ready(t, c, 1)
		a := f.readable(t, c, 40)
		began := time.Now()
		for range 3 {
			if got, err := read(t, c, a.ref, 0, 39, ledger.Limits{Entries: 99, Bytes: 1 << 20}); err != nil || len(got) != 40 {
				t.Fatalf("read %d entries: %v", len(got), err)
			}
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the reads have waited for %v", waited)
		}
	})
}

func TestNeighbouringLedgersAreReadFromOneReplica(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 3, 1)
		c := f.client(t, nil)
		ready(t, c, 1)
		storagetest.Eventually(t, "the addresses of all replicas are known", func() bool { // a group is ready with its leader's alone
			return len(c.topology.current().groups[1].replicas) == 3
		})
		var asked atomic.Int64
		f.setHooks(hooks{read: func(b *fakeBookie, _ *bookiepb.ReadRequest) bookiepb.Code {
			asked.Store(int64(b.index))
			return bookiepb.Code_NO_LEDGER
		}})
		for id, want := range map[ledger.ID]int64{1: 0, 2: 0, 63: 0, 64: 1, 65: 1, 128: 2, 192: 0} {
			_, err := read(t, c, ledger.Ref{ID: id, Group: 1}, 0, 99, ledger.Limits{})
			if !errors.Is(err, ledger.ErrNoLedger) || asked.Load() != want {
				t.Errorf("ledger %d was read from bookie %d, want %d: %v", id, asked.Load(), want, err)
			}
		}
	})
}
