package adminclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"geminga/pkg/messaging/naming"
)

// InternalStats are the ledgers and cursors of a topic without partitions, or of one partition.
type InternalStats struct {
	Entries int64    `json:"numberOfEntries"`
	Bytes   int64    `json:"totalSize"`
	Last    Position `json:"-"`
	// Acknowledged has, by the name of each cursor, the position up to which it has acknowledged everything.
	Acknowledged map[string]Position `json:"-"`
	State        string              `json:"state"`
	Ledgers      []Ledger            `json:"ledgers"`
	Compacted    Ledger              `json:"compactedLedger"`
}

// Ledger is a part of a topic's log.
type Ledger struct {
	ID        int64 `json:"ledgerId"`
	Entries   int64 `json:"entries"`
	Offloaded bool  `json:"offloaded"`
}

// Before reports whether p is an earlier entry than o.
func (p Position) Before(o Position) bool {
	return p.Ledger < o.Ledger || p.Ledger == o.Ledger && p.Entry < o.Entry
}

// InternalStats opens the topic if nobody has it open.
func (c *Client) InternalStats(ctx context.Context, t naming.TopicName) (InternalStats, error) {
	answer, err := get[struct {
		InternalStats
		LastConfirmedEntry string
		Cursors            map[string]struct{ MarkDeletePosition string }
	}](ctx, c, TopicPath(t)+"/internalStats")
	if err != nil {
		return InternalStats{}, err
	}
	stats := answer.InternalStats
	stats.Acknowledged = map[string]Position{}
	for encoded, cursor := range answer.Cursors {
		name, err := url.QueryUnescape(encoded)
		if err != nil {
			name = encoded
		}
		if stats.Acknowledged[name], err = parsePosition(cursor.MarkDeletePosition); err != nil {
			return stats, err
		}
	}
	stats.Last, err = parsePosition(answer.LastConfirmedEntry)
	return stats, err
}

func parsePosition(text string) (Position, error) {
	p := Earliest
	if _, err := fmt.Sscanf(text, "%d:%d", &p.Ledger, &p.Entry); err != nil {
		return p, fmt.Errorf("%w: %.100q is no position", ErrBadAnswer, text)
	}
	return p, nil
}

// CreateSubscriptionAtStart fails if the subscription exists.
func (c *Client) CreateSubscriptionAtStart(ctx context.Context, t naming.TopicName, subscription string, properties map[string]string) error {
	return c.Do(ctx, http.MethodPut, subscriptionPath(t, subscription), struct {
		Position
		Properties map[string]string `json:"properties,omitempty"`
	}{Earliest, properties}, nil)
}

// AcknowledgeReplicated acknowledges the entries that have come from a cluster, up to a position there, and returns their number.
// It needs Geminga. After a 503 the work so far is kept, and the call can be repeated.
func (c *Client) AcknowledgeReplicated(ctx context.Context, t naming.TopicName, subscription, cluster string, to Position) (int64, error) {
	var answer struct{ Acknowledged int64 }
	err := c.Do(ctx, http.MethodPost, subscriptionPath(t, subscription)+"/acknowledgeReplicated",
		map[string]any{"cluster": cluster, "ledgerId": to.Ledger, "entryId": to.Entry}, &answer)
	return answer.Acknowledged, err
}

// SubscriptionSegment is how a subscription's name stands in a path.
func SubscriptionSegment(subscription string) string { return escape(escape(subscription)) }
