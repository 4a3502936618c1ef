package eventloop_test

import (
	"net"
	"testing"
	"time"

	"geminga/pkg/sys/eventloop"
)

// neverAgain is a pace whose next beat no test lives to see.
const neverAgain = 100 * 365 * 24 * time.Hour

func echoed(t *testing.T, c net.Conn, b []byte) {
	t.Helper()
	done := send(c, b)
	expect(t, c, b)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func TestOnlyPacedConnectionsWait(t *testing.T) {
	opened := make(chan *eventloop.Conn, 2)
	h := &echo{onOpened: func(c *eventloop.Conn) { opened <- c }}
	r := start(t, kinds()[0], h, eventloop.Options{Loops: 1})
	paced, conn, other := r.dial(), <-opened, r.dial()
	setPaced := func(on bool) {
		done := make(chan struct{})
		conn.Loop().Post(eventloop.TaskFunc(func() {
			conn.SetPaced(on)
			close(done)
		}))
		<-done
	}
	setPaced(true)
	for range 3 { // there is no pace yet
		echoed(t, paced, frame(10, 1))
	}
	r.group.SetPace(neverAgain)
	echoed(t, paced, frame(5<<20, 2)) // the first beat comes at once, and lasts to the end of a frame
	waits := func() bool {
		before := h.frames.Load()
		<-send(paced, frame(10, 3))
		for range 20 {
			echoed(t, other, frame(10, 4))
		}
		return h.frames.Load() == before+20
	}
	if !waits() { // a frame that ends with the turn's share leaves the loop looking for more, once
		expect(t, paced, frame(10, 3))
		if !waits() {
			t.Fatal("the paced connection has not waited")
		}
	}
	setPaced(false)
	expect(t, paced, frame(10, 3))
}
