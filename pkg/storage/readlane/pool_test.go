package readlane

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/testkit/bubble"
	"geminga/rpc/bookiepb"
)

// rig is a pool, and a bookie that answers with MaxBytes times the ledger's number, after as many seconds.
type rig struct {
	*Pool
	dialled, open atomic.Int32
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{}
	server := Server{Check: func(Target) error { return nil }, Read: answerSlowly}
	r.Pool = NewPool(func(context.Context, string) (net.Conn, error) {
		here, there := net.Pipe()
		r.dialled.Add(1)
		r.open.Add(1)
		go func() {
			defer r.open.Add(-1)
			defer there.Close()
			_, _ = there.Read(make([]byte, 1))
			_ = server.Serve(t.Context(), there)
		}()
		return here, nil
	}, time.Second)
	t.Cleanup(r.Close)
	return r
}

func answerSlowly(_ context.Context, req *bookiepb.ReadRequest, send func(*bookiepb.ReadBody) error) error {
	<-time.After(time.Duration(req.Ledger) * time.Second)
	entries := bytes.Repeat([]byte{byte(req.Ledger)}, int(req.MaxBytes))
	return errors.Join(send(&bookiepb.ReadBody{Count: 1, Entries: entries}), send(&bookiepb.ReadBody{Result: &bookiepb.Result{}}))
}

func (r *rig) read(ledger byte, size int) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	var got []byte
	req := &bookiepb.ReadRequest{Ledger: uint64(ledger), MaxBytes: uint32(size)}
	_, err := r.Read(ctx, Target{}, req, func(b *bookiepb.ReadBody) error {
		got = append(got, b.Entries...)
		b.Release()
		return nil
	})
	if err == nil && !bytes.Equal(got, bytes.Repeat([]byte{ledger}, size)) {
		return errors.New("the answer has other entries")
	}
	return err
}

func TestALaneServesManyReadsAndEndsWhenIdle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		for i, size := range []int{0, 1, readBuffer, 1 << 20, bookiepb.MaxMessageSize} {
			<-time.After(keepIdle - time.Second)
			if err := r.read(byte(i), size); err != nil {
				t.Fatalf("%d bytes: %v", size, err)
			}
		}
		<-time.After(keepIdle)
		synctest.Wait()
		if r.dialled.Load() != 1 || r.open.Load() != 0 {
			t.Errorf("%d lanes were opened, and %d are left", r.dialled.Load(), r.open.Load())
		}
		<-time.After(72 * time.Hour)
		if err := r.read(1, 10); err != nil {
			t.Errorf("after a pause: %v", err)
		}
	})
}

func TestALateAnswerReachesNoOtherRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		if err := r.read(6, 10); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the slow read: %v", err)
		}
		if err := r.read(1, 10); !errors.Is(err, errRecentFailure) {
			t.Errorf("the next read: %v", err)
		}
		<-time.After(retryAfter)
		if err := r.read(2, 10); err != nil || r.open.Load() != 1 {
			t.Errorf("a later read, with %d lanes open: %v", r.open.Load(), err)
		}
	})
}

func TestABookieEndsTheLaneOfASilentBroker(t *testing.T) {
	hello := appendFrame([]byte("\x01"+magic), []byte("{}"), 0)
	for said := 1; said <= len(hello); said++ {
		bubble.Test(t, func(t *testing.T) {
			r := newRig(t)
			conn, _ := r.dial(t.Context(), "")
			defer conn.Close()
			_, _ = conn.Write(hello[:said])
			if err := newFramer(conn).readMagic(); (err == nil) != (said == len(hello)) {
				t.Errorf("the greeting after %d bytes: %v", said, err)
			}
			<-time.After(abandonedAfter + time.Second)
			if r.open.Load() != 0 {
				t.Errorf("the lane is still open after %d bytes", said)
			}
		})
	}
}

func TestEveryFlippedBitOfAFrameIsFound(t *testing.T) {
	whole := appendFrame(nil, []byte("message"), 100)
	for bit := range 8 * len(whole) {
		frame := append(bytes.Clone(whole), make([]byte, 2*maxMessage)...)
		frame[bit/8] ^= 1 << (bit % 8)
		f := newFramer(nil)
		f.in.Reset(bytes.NewReader(frame))
		if _, _, err := f.readMessage(bookiepb.MaxMessageSize); !errors.Is(err, errDamaged) {
			t.Errorf("bit %d: %v", bit, err)
		}
	}
}
