package journal

import (
	"slices"
	"sync"
	"testing"
	"time"
)

// A read that hangs leaves the gate after a quarter of a second, and a read behind it cannot end before that.
func TestReadsOfABacklogWaitAtTheGate(t *testing.T) {
	g, records := filledOnDisk(t)
	r := records[10]
	all := Piece{Length: uint32(len(r.Data))}
	for name, read := range map[string]func(t *testing.T){
		"past the page cache": func(t *testing.T) {
			_, buf, err := g.BorrowPiece(r.Index, all, true)
			must(t, err)
			buf.Release()
		},
		"into the page cache": func(t *testing.T) {
			if g.Preload(slices.Values([]PlannedRead{{Index: r.Index, Piece: all}})) == 0 {
				t.Skip("this file system caches direct writes")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			var hanging sync.WaitGroup
			defer hanging.Wait()
			admitted, end := make(chan struct{}), make(chan struct{})
			defer close(end)
			began := time.Now()
			hanging.Go(func() {
				g.j.gate.Read(1<<30, func(int) {
					close(admitted)
					<-end
				})
			})
			<-admitted
			read(t)
			if took := time.Since(began); took < 250*time.Millisecond {
				t.Errorf("the read has ended after %v, while another filled the gate", took)
			}
		})
	}
}
