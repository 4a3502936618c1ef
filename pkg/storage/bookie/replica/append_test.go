package replica

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// deafStream is that of a client which sends and does not read.
type deafStream struct {
	grpc.BidiStreamingServer[bookiepb.AppendRequest, bookiepb.AppendResponse]
	ctx  context.Context
	sent chan *bookiepb.AppendRequest
}

func (s deafStream) Context() context.Context { return s.ctx }

func (s deafStream) Send(*bookiepb.AppendResponse) error {
	<-s.ctx.Done()
	return s.ctx.Err()
}

func (s deafStream) Recv() (*bookiepb.AppendRequest, error) {
	select {
	case req := <-s.sent:
		return req, nil
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	}
}

// What waits for a client that does not read are results, whether its entries were taken or refused. The entries would be a
// GiB for each such stream, and more.
func TestAnsweredEntriesAreNotKept(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		set := soloSet(t)
		defer set.Close(t.Context())
		g, create := set.Get(1), ledger.Command{Op: ledger.OpCreate, Ledger: 7, Epoch: 1}
		res := (&LedgerService{Groups: set}).execute(t.Context(), &bookiepb.ExecuteRequest{Group: 1, Command: create.AppendTo(nil)})
		if res.GetCode() != bookiepb.Code_OK || res.GetLast() != -1 {
			t.Fatal(res)
		}
		keepsNothing(t, g)
		g.Proposer.refuse()
		keepsNothing(t, g)
	})
}

// keepsNothing sends appends, reads no answers, and wants nothing of them to be kept.
func keepsNothing(t *testing.T, g *Replica) {
	const n = 32
	ctx, cancel := context.WithCancel(t.Context())
	s := deafStream{ctx: ctx, sent: make(chan *bookiepb.AppendRequest)}
	a := &appendStream{group: g, stream: s, room: make(chan struct{}, maxPiecesPerStream), wake: make(chan struct{}, 1)}
	var ends jobs.Group
	ends.Go(a.receive)
	ends.Go(func() { _ = a.send() }) // ends with ctx
	defer ends.Finish()
	defer cancel()
	for i := range ledger.EntryID(n) {
		s.sent <- &bookiepb.AppendRequest{Commands: storagetest.Append(7, 1, i, strings.Repeat("x", 64<<10))}
	}
	storagetest.Eventually(t, "all are answered, and nothing is kept of them", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		kept, finished := 0, n-len(a.fifo)
		for _, p := range a.fifo {
			if p.finished {
				finished++
				kept += len(p.sub.data)
			}
		}
		if kept > 0 {
			t.Fatalf("%d bytes are kept of what is answered", kept)
		}
		return finished == n
	})
}
