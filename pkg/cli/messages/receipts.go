package messages

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"geminga/pkg/cli/units"
	"geminga/pkg/remote/client"
)

// receipts counts what the brokers have answered. Messages go by their numbers in the input, from 1.
type receipts struct {
	mu           sync.Mutex
	acknowledged int64
	last         client.MessageID
	failed       []int64 // sending stops at the first, so these are at most those that were pending then
	cause        error   // of the first failure
}

func (r *receipts) add(number int64, id client.MessageID, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.acknowledged, r.last = r.acknowledged+1, id
		return
	}
	r.failed = append(r.failed, number)
	if r.cause == nil {
		r.cause = err
	}
}

func (r *receipts) count() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.acknowledged
}

// outcome is what produce has achieved.
type outcome struct {
	Topic        string `json:"topic"`
	Acknowledged int64  `json:"acknowledged"`
	LastID       string `json:"lastId,omitempty"`
	EmptyLines   int64  `json:"emptyLines,omitempty"`
	// Unacknowledged are ranges of messages that were sent, and may be stored or not.
	Unacknowledged [][2]int64 `json:"unacknowledged,omitempty"`
	FirstUnsent    int64      `json:"firstUnsent,omitempty"`
}

// fill adds the receipts to an outcome, and returns why the first message has failed.
func (r *receipts) fill(o *outcome) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	o.Acknowledged = r.acknowledged
	if r.acknowledged > 0 {
		o.LastID = idOf(r.last)
	}
	slices.Sort(r.failed)
	for _, n := range r.failed {
		if last := len(o.Unacknowledged) - 1; last >= 0 && o.Unacknowledged[last][1] == n-1 {
			o.Unacknowledged[last][1] = n
		} else {
			o.Unacknowledged = append(o.Unacknowledged, [2]int64{n, n})
		}
	}
	return r.cause
}

// losses says in words what is not acknowledged. The unit is what the numbers count: line or message.
func (o outcome) losses(unit string) string {
	parts := []string{units.Plural(o.Acknowledged, "message") + " acknowledged"}
	if len(o.Unacknowledged) > 0 {
		var ranges []string
		for _, r := range o.Unacknowledged {
			if r[0] == r[1] {
				ranges = append(ranges, fmt.Sprint(r[0]))
			} else {
				ranges = append(ranges, fmt.Sprint(r[0], "-", r[1]))
			}
		}
		parts = append(parts, "sent and not acknowledged: "+unit+" "+strings.Join(ranges, ", "))
	}
	if o.FirstUnsent > 0 {
		parts = append(parts, fmt.Sprintf("not sent: from %s %d on", unit, o.FirstUnsent))
	}
	return strings.Join(parts, "; ")
}
