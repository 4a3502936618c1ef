package adminclient

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"time"

	"geminga/pkg/messaging/naming"
)

// Position is the id of a message.
type Position struct {
	Ledger     int64 `json:"ledgerId"`
	Entry      int64 `json:"entryId"`
	BatchIndex int32 `json:"batchIndex"` // -1: the whole entry
}

// The positions before the first message and behind the last.
var (
	Earliest = Position{-1, -1, -1}
	Latest   = Position{math.MaxInt64, math.MaxInt64, -1}
)

// Subscriptions lists their names.
func (c *Client) Subscriptions(ctx context.Context, t naming.TopicName) ([]string, error) {
	return get[[]string](ctx, c, TopicPath(t)+"/subscriptions")
}

// CreateSubscription fails if the subscription exists.
func (c *Client) CreateSubscription(ctx context.Context, t naming.TopicName, subscription string, at Position) error {
	return c.Do(ctx, http.MethodPut, subscriptionPath(t, subscription), at, nil)
}

// DeleteSubscription without force fails while consumers are connected.
func (c *Client) DeleteSubscription(ctx context.Context, t naming.TopicName, subscription string, force bool) error {
	return c.Do(ctx, http.MethodDelete, subscriptionPath(t, subscription)+forced(force), nil, nil)
}

// ResetToTime makes a subscription go on at the first message that was published at or after a time.
func (c *Client) ResetToTime(ctx context.Context, t naming.TopicName, subscription string, at time.Time) error {
	return c.Do(ctx, http.MethodPost, fmt.Sprint(subscriptionPath(t, subscription), "/resetcursor/", at.UnixMilli()), nil, nil)
}

// Reset makes a subscription go on at a message of a topic without partitions, or of one partition.
func (c *Client) Reset(ctx context.Context, t naming.TopicName, subscription string, at Position) error {
	return c.Do(ctx, http.MethodPost, subscriptionPath(t, subscription)+"/resetcursor", at, nil)
}

// Skip acknowledges the first entries of the backlog of a topic without partitions, or of one partition. For a share
// group, it counts records.
func (c *Client) Skip(ctx context.Context, t naming.TopicName, subscription string, entries int64) error {
	return c.Do(ctx, http.MethodPost, fmt.Sprint(subscriptionPath(t, subscription), "/skip/", entries), nil, nil)
}

// ClearBacklog acknowledges everything.
func (c *Client) ClearBacklog(ctx context.Context, t naming.TopicName, subscription string) error {
	return c.Do(ctx, http.MethodPost, subscriptionPath(t, subscription)+"/skip_all", nil, nil)
}

// CheckEntry fails unless a topic has an entry at a position.
func (c *Client) CheckEntry(ctx context.Context, t naming.TopicName, at Position) error {
	return c.Do(ctx, http.MethodGet, fmt.Sprint(TopicPath(t), "/ledger/", at.Ledger, "/entry/", at.Entry), nil, nil)
}
