package eventloop

import (
	"io"
	"testing"
	"time"
)

// A read may end later than the beat but never earlier, so a slow machine cannot fail this.
func TestPacedTLSReadEndsAfterTheNextBeat(t *testing.T) {
	const pace = 20 * time.Millisecond
	server, client := tlsPair(t)
	s := &server.socket
	s.group.SetPace(pace)
	s.setPaced(true)
	if err := s.ahead.prepare(s); err != nil {
		t.Fatal(err)
	}
	var sent time.Duration
	s.ahead.wait.ready = func(fd uintptr) bool { // the client sends once the reader has found the socket empty
		ready := s.ahead.wait.hasInput(fd)
		if !ready {
			sent = monotonic()
			client.Write([]byte("one"))
			client.Write([]byte("two"))
		}
		return ready
	}
	for range 3 {
		s.mayPace = true
		got := make([]byte, 6)
		if _, err := io.ReadFull(server, got); err != nil || string(got) != "onetwo" {
			t.Fatalf("%q, %v", got, err)
		}
		if early := sent.Truncate(pace) + pace - monotonic(); early > 0 {
			t.Errorf("the read ended %v before the beat", early)
		}
	}
}

func TestTLSInputThatMustNotWaitForThePace(t *testing.T) {
	for name, tc := range map[string]struct{ paced, mayPace, arrived bool }{
		"not paced":           {false, true, false},
		"the rest of a frame": {true, false, false},
		"already there":       {true, true, true},
	} {
		server, client := tlsPair(t)
		s := &server.socket
		s.group.SetPace(100 * 365 * 24 * time.Hour) // a read that waits ends the test by its timeout
		s.setPaced(tc.paced)
		s.mayPace = tc.mayPace
		if tc.arrived {
			client.Write([]byte("x"))
			s.ahead.prepare(s)
			s.ahead.raw.Read(s.ahead.wait.hasInput)
		} else {
			time.AfterFunc(time.Millisecond, func() { client.Write([]byte("x")) })
		}
		if n, err := server.Read(make([]byte, 2)); n != 1 {
			t.Errorf("%s: %d bytes, %v", name, n, err)
		}
	}
}

func TestTLSReaderStopsWaitingForThePace(t *testing.T) {
	for name, end := range map[string]func(*tlsSocket){
		"no longer paced": func(s *tlsSocket) { s.setPaced(false) },
		"closed":          func(s *tlsSocket) { s.Close() },
	} {
		server, client := tlsPair(t)
		s := &server.socket
		s.unpaced = make(chan struct{}, 1)
		s.group.SetPace(100 * 365 * 24 * time.Hour)
		s.setPaced(true)
		s.ahead.prepare(s)
		s.ahead.wait.ready = func(fd uintptr) bool {
			ready := s.ahead.wait.hasInput(fd)
			if ready {
				time.AfterFunc(time.Millisecond, func() { end(s) })
			} else {
				client.Write([]byte("x"))
			}
			return ready
		}
		if err := s.awaitPace(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
