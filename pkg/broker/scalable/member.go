package scalable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/layout"
)

// Member is a consumer that shares a topic's segments with the others of its subscription. The broker that has its connection
// asks the controller for it, so the consumer may connect to any broker, and does not notice when the controller moves.
type Member struct {
	Topic        naming.TopicName
	Subscription string
	Name         string
	// Checkpoint says that it keeps its positions itself. Its group has no cursors, so it gets sealed segments and their children at
	// the same time.
	Checkpoint bool
}

// Assignment is the segments that a member is to read.
type Assignment struct {
	Epoch    int64      `json:"epoch"`
	Segments []Assigned `json:"segments"`
	// Shared says that other members read its only segment too, and that the dispatcher deals out the buckets.
	Shared bool `json:"shared,omitempty"`
}

// Assigned is a segment with the name of its topic.
type Assigned struct {
	layout.Segment
	Topic string `json:"topic"`
}

// holding is an Assignment in short.
type holding struct {
	Epoch  int64   `json:"epoch"`
	IDs    []int64 `json:"ids"`
	Shared bool    `json:"shared,omitempty"`
}

func (h *holding) equal(other *holding) bool {
	return other != nil && h.Epoch == other.Epoch && h.Shared == other.Shared && slices.Equal(h.IDs, other.IDs)
}

// tenure says since when a member is in its group. It is zero until the member has its first assignment.
type tenure struct {
	Since int64   `json:"since"`           // Unix milliseconds
	First []int64 `json:"first,omitempty"` // the segments that it has had ever since
}

// after returns the tenure of a member that has just been assigned some segments.
func (t tenure) after(ids []int64) tenure {
	if t.Since == 0 {
		return tenure{now(), ids}
	}
	t.First = slices.DeleteFunc(slices.Clone(t.First), func(id int64) bool { return !slices.Contains(ids, id) })
	return t
}

func (m *Member) call(op operation) call {
	return call{Op: op, Subscription: m.Subscription, Member: strings.ToValidUTF8(m.Name, "?"), Checkpoint: m.Checkpoint}
}

// FollowAssignment is FollowGraph for what a member is to read. When ctx ends, the member keeps its segments for Options.Grace.
func (s *Service) FollowAssignment(ctx context.Context, m Member, send func(*Assignment)) error {
	err := cmp.Or(s.checkName(m.Topic), serving.CheckSubscriptionName(m.Subscription),
		catalog.CheckScalableSubscription(m.Subscription))
	if len(m.Name) > serving.MaxClientName {
		err = fmt.Errorf("consumer of %d bytes: %w", len(m.Name), serving.ErrBadName)
	}
	if err != nil {
		return err
	}
	for c := m.call(opAssignment); ctx.Err() == nil; {
		switch a, err := s.nextAssignment(ctx, m.Topic, c); {
		case err != nil && c.Holding == nil:
			return err
		case err != nil:
			jobs.Receive(ctx, time.After(retryPause))
		case a != nil:
			c.Holding = &holding{Epoch: a.Epoch, Shared: a.Shared}
			for _, segment := range a.Segments {
				c.Holding.IDs = append(c.Holding.IDs, segment.ID)
			}
			c.Tenure = c.Tenure.after(c.Holding.IDs)
			send(a)
		}
	}
	return nil
}

func (s *Service) nextAssignment(ctx context.Context, name naming.TopicName, c call) (*Assignment, error) {
	ctx, cancel := context.WithTimeout(ctx, metastore.RetryFor)
	defer cancel()
	a, err := s.ask(ctx, name, c)
	return a.Assignment, err
}

// TakenOverSince implements serving.ScalableTopics.
func (s *Service) TakenOverSince(ctx context.Context, name naming.TopicName, member string, segment int64) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, metastore.RetryFor)
	defer cancel()
	a, err := s.ask(ctx, name, call{Op: opTakenOver, Member: strings.ToValidUTF8(member, "?"), Segment: segment})
	if errors.Is(err, ErrBadCall) { // the controller runs an older build
		return time.Time{}, nil
	}
	if err != nil || a.Millis == 0 {
		return time.Time{}, err
	}
	return time.UnixMilli(a.Millis), nil
}

// Leave gives a member's segments to the others at once. FollowAssignment must have returned.
func (s *Service) Leave(m Member) {
	ctx, cancel := context.WithTimeout(s.life, callTimeout)
	defer cancel()
	_, _ = s.ask(ctx, m.Topic, m.call(opLeave)) // else the grace runs out
}
