package adminclient

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
)

// InternalStats are the ledgers and cursors of a topic without partitions, or of one partition.
type InternalStats struct {
	Entries int64    `json:"numberOfEntries"`
	Bytes   int64    `json:"totalSize"`
	Last    Position `json:"-"`
	// Cursors are by their names.
	Cursors   map[string]Cursor `json:"-"`
	State     string            `json:"state"`
	Ledgers   []Ledger          `json:"ledgers"`
	Compacted Ledger            `json:"compactedLedger"`
}

// Ledger is a part of a topic's log.
type Ledger struct {
	ID        int64 `json:"ledgerId"`
	Entries   int64 `json:"entries"`
	Offloaded bool  `json:"offloaded"`
}

// Cursor is what a subscription has acknowledged.
type Cursor struct {
	Acknowledged Position // and everything before
	Ranges       []Range  // behind that, in their order. A Geminga shows only the first of very many
}

// Range is the entries behind After, up to and including Through.
type Range struct {
	After   Position `json:"after"`
	Through Position `json:"through"`
}

// HasAcknowledged reports whether no consumer gets an entry any more.
func (c *Cursor) HasAcknowledged(p Position) bool {
	return !c.Acknowledged.Before(p) || InRanges(c.Ranges, p)
}

// InRanges takes ranges in their order.
func InRanges(ranges []Range, p Position) bool {
	i, _ := slices.BinarySearchFunc(ranges, p, func(r Range, p Position) int { return r.Through.Compare(p) })
	return i < len(ranges) && ranges[i].After.Before(p)
}

// Compare orders entries, and ignores the index in a batch.
func (p Position) Compare(o Position) int {
	return cmp.Or(cmp.Compare(p.Ledger, o.Ledger), cmp.Compare(p.Entry, o.Entry))
}

// Before reports whether p is an earlier entry than o.
func (p Position) Before(o Position) bool { return p.Compare(o) < 0 }

// String returns ledger:entry.
func (p Position) String() string { return fmt.Sprint(p.Ledger, ":", p.Entry) }

// InternalStats opens the topic if nobody has it open.
func (c *Client) InternalStats(ctx context.Context, t naming.TopicName) (InternalStats, error) {
	answer, err := get[struct {
		InternalStats
		LastConfirmedEntry string
		Cursors            map[string]struct{ MarkDeletePosition, IndividuallyDeletedMessages string }
	}](ctx, c, TopicPath(t)+"/internalStats")
	if err != nil {
		return InternalStats{}, err
	}
	stats := answer.InternalStats
	stats.Cursors = map[string]Cursor{}
	for encoded, cursor := range answer.Cursors {
		name, err := url.QueryUnescape(encoded)
		if err != nil {
			name = encoded
		}
		stats.Cursors[name], err = parseCursor(cursor.MarkDeletePosition, cursor.IndividuallyDeletedMessages)
		if err != nil {
			return stats, err
		}
	}
	stats.Last, err = parsePosition(answer.LastConfirmedEntry)
	return stats, err
}

// parseCursor reads ranges such as [(3:1..3:4],(3:6..3:7]].
func parseCursor(mark, ranges string) (c Cursor, err error) {
	c.Acknowledged, err = parsePosition(mark)
	if err != nil {
		return c, err
	}
	for _, text := range strings.Split(ranges, "(")[1:] {
		first, second, _ := strings.Cut(text, "..")
		after, badFirst := parsePosition(first)
		through, badSecond := parsePosition(second)
		if err := cmp.Or(badFirst, badSecond); err != nil {
			return c, err
		}
		c.Ranges = append(c.Ranges, Range{after, through})
	}
	return c, nil
}

func parsePosition(text string) (Position, error) {
	p := Earliest
	if _, err := fmt.Sscanf(text, "%d:%d", &p.Ledger, &p.Entry); err != nil {
		return p, fmt.Errorf("%w: %.100q is no position", ErrBadAnswer, text)
	}
	return p, nil
}

// CreateSubscriptionAtStart fails if the subscription exists.
func (c *Client) CreateSubscriptionAtStart(
	ctx context.Context, t naming.TopicName, subscription string, properties map[string]string,
) error {
	return c.Do(ctx, http.MethodPut, subscriptionPath(t, subscription), struct {
		Position
		Properties map[string]string `json:"properties,omitempty"`
	}{Earliest, properties}, nil)
}

// Carry says where a subscription is in another cluster.
type Carry struct {
	Position
	Cluster string `json:"cluster"`
	// Rewind first takes the subscription back to the oldest other entry that it has passed.
	Rewind bool `json:"rewind,omitempty"`
}

// AcknowledgeReplicated acknowledges the entries that have come from a cluster, up to a position there, and returns their number.
// It needs Geminga. After a 503 the work so far is kept, and the call can be repeated.
func (c *Client) AcknowledgeReplicated(ctx context.Context, t naming.TopicName, subscription string, to Carry) (int64, error) {
	var answer struct{ Acknowledged int64 }
	err := c.Do(ctx, http.MethodPost, subscriptionPath(t, subscription)+"/acknowledgeReplicated", to, &answer)
	return answer.Acknowledged, err
}

// SubscriptionSegment is how a subscription's name stands in a path.
func SubscriptionSegment(subscription string) string { return escape(escape(subscription)) }
