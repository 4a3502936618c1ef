package eventloop

import (
	"hash/fnv"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// LogLimit keeps misbehaving clients from filling the log, without letting one fault hide another. It promises that a cause is
// logged at most once in an Interval, that other causes are logged beside it up to a bound, and that the next line counts those
// that were left out. A LogLimit has a fixed size, whatever clients send, and any goroutine may use it.

const (
	// Interval is the least time between two warnings of one cause.
	Interval = 10 * time.Second
	// MaxCauses bounds the warnings of a Limit in each Interval, because a client can make up any number of causes.
	MaxCauses = 4
)

// LogLimit is for the warnings of one kind. Its zero value is ready, and any goroutine may use it.
type LogLimit struct {
	mu         sync.Mutex
	recent     [MaxCauses]logged
	suppressed int // since the last line
}

type logged struct {
	cause uint64
	at    time.Time
}

// Warn logs a line unless one with the same cause was logged shortly before. The next line counts those that were left out.
func (l *LogLimit) Warn(log *slog.Logger, now time.Time, text string, args ...any) {
	suppressed, allowed := l.allow(causeOf(text, args), now)
	if !allowed {
		return
	}
	if suppressed > 0 {
		args = append(args, "suppressed", suppressed)
	}
	log.Warn(text, args...)
}

func (l *LogLimit) allow(cause uint64, now time.Time) (suppressed int, allowed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var free *logged
	for i := range l.recent {
		line := &l.recent[i]
		if now.Sub(line.at) >= Interval {
			free = line
		} else if line.cause == cause {
			free = nil
			break
		}
	}
	if free == nil {
		l.suppressed++
		return 0, false
	}
	*free = logged{cause, now}
	suppressed, l.suppressed = l.suppressed, 0
	return suppressed, true
}

// causeOf goes by the text and the errors of a line. It leaves out digits, as ports, sizes and times differ for one cause.
func causeOf(text string, args []any) uint64 {
	cause := []byte(text)
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			cause = append(cause, err.Error()...)
		}
	}
	hash := fnv.New64a()
	_, _ = hash.Write(slices.DeleteFunc(cause, func(c byte) bool { return '0' <= c && c <= '9' })) // never fails
	return hash.Sum64()
}
