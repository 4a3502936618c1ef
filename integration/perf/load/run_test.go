//go:build linux

package load

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/integration/perf/driver"
	"geminga/integration/perf/host"
	"geminga/integration/perf/scenario"
)

// server delivers each message at once, except for the tenth, which goes to fault.
type server struct {
	fault   func(s *server, m *driver.Message)
	receive driver.Receiver
	held    []byte // comes after the next message
	n       int64
}

func (s *server) Open(context.Context) (string, error) { return "", nil }
func (s *server) Close(context.Context) error          { return nil }
func (s *server) Entries() int64                       { return s.n }

func (s *server) Consumer(_ context.Context, _, _ int, r driver.Receiver) (func(), error) {
	s.receive = r
	return func() {}, nil
}

func (s *server) Producer(int) (driver.Producer, error) {
	return func(m *driver.Message) {
		s.n++
		if s.n == 10 {
			s.fault(s, m)
		} else {
			s.deliver(m)
		}
	}, nil
}

func (s *server) deliver(m *driver.Message) {
	s.receive(m.Payload, 0)
	if s.held != nil {
		s.receive(s.held, 0)
		s.held = nil
	}
	m.Done(nil)
}

func runWith(t *testing.T, fault func(*server, *driver.Message), sets ...string) Result {
	all, err := scenario.Select([]string{"base"}, append(sets, "producers=1", "consumers=1", "keys=1", "window=4", "warmup=0s")...)
	if err != nil {
		t.Fatal(err)
	}
	return Run(t.Context(), Options{Scenario: all[0], Session: &server{fault: fault}, Servers: host.NewMeter()})
}

func TestFaultsMakeARunInvalid(t *testing.T) {
	t.Parallel()
	for want, fault := range map[string]func(*server, *driver.Message){
		"1 missing": func(_ *server, m *driver.Message) { m.Done(nil) },
		"1 duplicated": func(s *server, m *driver.Message) {
			s.receive(m.Payload, 0)
			s.deliver(m)
		},
		"1 out of order": func(s *server, m *driver.Message) {
			s.held = slices.Clone(m.Payload)
			m.Done(nil)
		},
		"1 corrupt": func(s *server, m *driver.Message) {
			m.Payload[99]++
			s.deliver(m)
		},
		"disk full":   func(_ *server, m *driver.Message) { m.Done(errors.New("disk full")) },
		"no progress": func(*server, *driver.Message) { <-t.Context().Done() },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			if r := runWith(t, fault, "size=65536", "maxMiB=1", "timeout=500ms"); !strings.Contains(r.Invalid, want) {
				t.Errorf("invalid: %q", r.Invalid)
			}
		})
	}
}

func TestAFailedSendIsNoLoss(t *testing.T) {
	t.Parallel()
	r := runWith(t, func(_ *server, m *driver.Message) {
		m.Done(nil)
		m.Done(errors.New("disk full"))
	})
	if r.Invalid != "a send failed: disk full" {
		t.Errorf("invalid: %q", r.Invalid)
	}
}

func TestLateDeliveriesAreBehindTheRate(t *testing.T) {
	t.Parallel()
	r := runWith(t, func(s *server, m *driver.Message) {
		payload := slices.Clone(m.Payload)
		time.AfterFunc(500*time.Millisecond, func() { s.receive(payload, 0) })
		m.Done(nil)
	}, "rate=100", "duration=100ms")
	if r.Invalid != "" || !r.Behind {
		t.Errorf("%+v", r)
	}
}

func TestBytesEndARun(t *testing.T) {
	t.Parallel()
	r := runWith(t, (*server).deliver, "size=1024", "maxMiB=1", "duration=1h")
	if r.Invalid != "" || r.Messages != 1024 || r.Check.Delivered != 1024 {
		t.Errorf("%+v", r)
	}
}

func TestAStallCountsForAllMessagesBehindIt(t *testing.T) {
	t.Parallel()
	r := runWith(t, func(s *server, m *driver.Message) {
		time.Sleep(300 * time.Millisecond)
		s.deliver(m)
	}, "rate=1000", "duration=1s")
	if r.Invalid != "" || r.Seconds < 0.999 || min(r.EndToEnd.At(90), r.Publish.At(90), r.Lateness.At(90)) < 190 {
		t.Errorf("%+v", r)
	}
}
