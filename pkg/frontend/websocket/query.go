package websocket

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"geminga/pkg/frontend/gateway"
)

// query reads parameters, and keeps the first fault. Like Pulsar, it ignores those that it does not know.
type query struct {
	values url.Values
	err    error
}

func (q *query) fault(name, want string) {
	q.err = cmp.Or(q.err, fmt.Errorf("%w: %s=%.100q: %s", gateway.ErrBadRequest, name, q.values.Get(name), want))
}

// text returns a copy, so that nothing holds on to the request's line, which may have a token.
func (q *query) text(name string) string { return strings.Clone(q.values.Get(name)) }

func (q *query) number(name string, absent, least, most int64) int64 {
	if !q.values.Has(name) {
		return absent
	}
	n, err := strconv.ParseInt(q.values.Get(name), 10, 64)
	if err != nil || n < least || n > most {
		q.fault(name, fmt.Sprintf("want a number from %d to %d", least, most))
		return absent
	}
	return n
}

func (q *query) count(name string, absent int) int {
	return int(q.number(name, int64(absent), 0, math.MaxInt32))
}

func (q *query) millis(name string, absent time.Duration) time.Duration {
	return time.Duration(q.count(name, int(absent.Milliseconds()))) * time.Millisecond
}

func (q *query) flag(name string, absent bool) bool {
	return choice(q, name, absent, map[string]bool{"true": true, "false": false})
}

func choice[T any](q *query, name string, absent T, values map[string]T) T {
	if !q.values.Has(name) {
		return absent
	}
	for word, value := range values {
		if strings.EqualFold(word, q.values.Get(name)) {
			return value
		}
	}
	q.fault(name, "want one of "+strings.Join(slices.Sorted(maps.Keys(values)), ", "))
	return absent
}
