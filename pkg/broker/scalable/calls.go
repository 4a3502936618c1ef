package scalable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/layout"
	"geminga/pkg/topics/topicstats"
)

type operation string

// What the owner of a segment is asked.
const (
	opOpen         operation = "open"
	opSeal         operation = "seal"
	opDelete       operation = "delete"
	opCreateCursor operation = "createCursor"
	opDeleteCursor operation = "deleteCursor"
	opSeek         operation = "seek"
	opSkipAll      operation = "skipAll"
	opDrained      operation = "drained"
	opNeeded       operation = "needed"
	opStats        operation = "stats"
)

// What the controller of a topic is asked.
const (
	opAssignment operation = "assignment"
	opLeave      operation = "leave"
	opGroups     operation = "groups"
	opTakenOver  operation = "takenOver"
)

type call struct {
	Op           operation         `json:"op"`
	Topic        string            `json:"topic"`
	Subscription string            `json:"subscription,omitempty"`
	Properties   map[string]string `json:"properties,omitempty"`
	Millis       int64             `json:"millis,omitempty"`
	Open         bool              `json:"open,omitempty"` // opStats opens a closed segment
	Wait         bool              `json:"wait,omitempty"` // opDrained waits for a yes

	Member     string   `json:"member,omitempty"`
	Checkpoint bool     `json:"checkpoint,omitempty"`
	Holding    *holding `json:"holding,omitempty"` // opAssignment waits for another
	Tenure     tenure   `json:"tenure,omitzero"`
	Segment    int64    `json:"segment,omitempty"`
}

type answer struct {
	Subscriptions []string          `json:"subscriptions,omitempty"`
	Compacted     bool              `json:"compacted,omitempty"`
	Millis        int64             `json:"millis,omitempty"`
	Drained       bool              `json:"drained,omitempty"`
	Need          serving.Need      `json:"need,omitzero"`
	Stats         *topicstats.Topic `json:"stats,omitempty"`
	Assignment    *Assignment       `json:"assignment,omitempty"` // nil: it has not changed
	Groups        []GroupInfo       `json:"groups,omitempty"`
	Broker        string            `json:"broker,omitempty"`
}

func (s *Service) runHere(ctx context.Context, name naming.TopicName, c *call) (a answer, err error) {
	segments, key := s.env.Topics.Segments, groupKey{name, c.Subscription, c.Checkpoint}
	switch c.Op {
	case opOpen:
		err = segments.Open(ctx, name)
	case opSeal, opCreateCursor, opDeleteCursor:
		return s.takeStep(ctx, name, c)
	case opDelete:
		err = segments.Delete(ctx, name)
	case opSeek:
		err = s.env.Topics.Subscriptions.ResetToTime(ctx, name, c.Subscription, c.Millis)
	case opSkipAll:
		err = s.env.Topics.Subscriptions.ClearBacklog(ctx, name, c.Subscription)
	case opDrained:
		a.Drained, err = s.awaitDrained(ctx, name, c)
	case opNeeded:
		a.Need, err = segments.Needed(ctx, name, time.UnixMilli(c.Millis))
	case opStats:
		a.Stats, err = segments.Stats(ctx, name, c.Open)
	case opAssignment:
		a.Assignment, err = s.awaitAssignment(ctx, key, c.Member, c.Holding, c.Tenure)
	case opLeave:
		s.removeMember(key, c.Member)
	case opTakenOver:
		a.Millis = s.takenOverSince(name, c.Member, c.Segment)
	case opGroups:
		a.Groups, a.Broker = s.groupsOf(name), s.env.Owners.Self().Name()
	default:
		err = fmt.Errorf("%w: %.50q", ErrBadCall, c.Op)
	}
	return a, err
}

// takeStep does what the record still asks for, and else nothing. The caller may have read it long ago.
func (s *Service) takeStep(ctx context.Context, name naming.TopicName, c *call) (a answer, _ error) {
	r, err := s.records.Get(ctx, name)
	if err != nil {
		return a, err
	}
	segment, live := r.Find(name)
	subscription, registered := r.Subscriptions[c.Subscription]
	switch segments := s.env.Topics.Segments; {
	case !live:
		err = fmt.Errorf("%s: %w", name, catalog.ErrNoSuchTopic)
	case c.Op == opSeal && r.Pending != nil && slices.Contains(r.Pending.Parents, segment.ID):
		var sealed serving.Sealed
		sealed, err = segments.Seal(ctx, name)
		a.Subscriptions, a.Compacted = sealed.Subscriptions, sealed.Compacted
	case c.Op == opCreateCursor && registered && subscription.State == layout.Creating:
		err = segments.CreateCursor(ctx, name, c.Subscription, subscription.Latest, c.Properties)
	case c.Op == opDeleteCursor && subscription.State == layout.Deleting:
		if err = segments.DeleteCursor(ctx, name, c.Subscription); errors.Is(err, refusal.ErrNoSubscription) {
			err = nil
		}
	}
	return a, err
}

// awaitDrained looks often at first, since consumers that keep up are done a moment after the seal and then wait for it.
func (s *Service) awaitDrained(ctx context.Context, name naming.TopicName, c *call) (bool, error) {
	for began := time.Now(); ; {
		drained, err := s.env.Topics.Segments.Drained(ctx, name, c.Subscription)
		waited := time.Since(began)
		if drained || err != nil || !c.Wait || waited > longestWait {
			return drained, err
		}
		if !jobs.Receive(ctx, time.After(max(5*time.Millisecond, waited/20))) {
			return false, ctx.Err()
		}
	}
}

// askEach runs a call for some segments of a topic, and returns the answers in their order. A segment that has been pruned or
// deleted meanwhile has an empty one.
func (s *Service) askEach(
	ctx context.Context, name naming.TopicName, r *layout.Record, segments []layout.Segment, c call,
) ([]answer, error) {
	answers := make([]answer, len(segments))
	return answers, jobs.Each(len(segments), func(i int) (err error) {
		answers[i], err = s.ask(ctx, r.NameOf(name, segments[i]), c)
		if errors.Is(err, catalog.ErrNoSuchTopic) {
			return nil
		}
		return err
	})
}
