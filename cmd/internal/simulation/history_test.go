//go:build synctests

package simulation

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

const logFile = "log"

// history writes all that actors and daemons say to a file, and keeps what may explain a failure.
type history struct {
	mu     sync.Mutex
	file   *os.File
	events []event
	// awaited gets the next event that its function accepts.
	awaited chan event
	accepts func(event) bool
}

type event struct {
	who, text string
	daemon    bool
}

// epoch is when every bubble begins.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func (h *history) add(e event, keep bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	e.text = fmt.Sprintf("%s  %-9s %s\n", time.Now().UTC().Format("Jan _2 15:04:05.000"), e.who, e.text)
	h.file.WriteString(e.text)
	if keep {
		h.events = append(h.events, e)
	}
	if h.accepts != nil && h.accepts(e) {
		h.accepts = nil
		h.awaited <- e
	}
}

// await returns the next event that a function accepts, or the zero event after some time. Calls must not overlap.
func (h *history) await(accepts func(event) bool, atMost time.Duration) event {
	awaited := make(chan event, 1)
	h.mu.Lock()
	h.awaited, h.accepts = awaited, accepts
	h.mu.Unlock()
	select {
	case e := <-awaited:
		return e
	case <-time.After(atMost):
		return event{}
	}
}

// explain returns the last faults, the last steps of one actor, and the daemons' last warnings, in the order in which they happened.
func (h *history) explain(actor string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	left := map[string]int{actor: 30, nemesisName: 12, "daemons": 15}
	var lines []string
	for _, e := range slices.Backward(h.events) {
		if e.daemon {
			e.who = "daemons"
		}
		if left[e.who] > 0 {
			left[e.who]--
			lines = append(lines, fmt.Sprintf("%.260s", strings.TrimSpace(e.text)))
		}
	}
	slices.Reverse(lines)
	return strings.Join(lines, "\n")
}

// logOf returns the log of one process. silent tells when that has been killed, and only its goroutines are left.
func (s *run) logOf(name string, silent func() bool) io.Writer {
	return writerFunc(func(line []byte) (int, error) {
		if silent() {
			return len(line), nil
		}
		_, text, found := bytes.Cut(bytes.TrimSpace(line), []byte("level="))
		if !found {
			text = bytes.TrimSpace(line)
		}
		s.history.add(event{name, string(text), true}, bytes.HasPrefix(text, []byte("WARN")) || bytes.HasPrefix(text, []byte("ERROR")))
		for phrase, p := range loggedPaths {
			if bytes.Contains(text, []byte(phrase)) {
				s.reach(p)
			}
		}
		return len(line), nil
	})
}

// loggedPaths are those inside the daemons, by a phrase of their log lines.
var loggedPaths = map[string]path{
	"clients are turned away": newPath("daemon: a broker finds that it is cut off from the bookies"),
	"member gone":             newPath("daemon: gossip gives a member up"),
	"bookie failed":           newPath("daemon: a bookie ends because of its disk"),
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }
