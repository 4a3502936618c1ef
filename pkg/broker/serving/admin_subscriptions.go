package serving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
)

// Subscriptions administers the subscriptions of a topic without partitions, or of one partition, on its owner.
type Subscriptions struct {
	caller  *topicCaller
	catalog *catalog.Catalog
	topics  *Topics
}

// ErrSubscriptionExists says that a subscription of the name is there already.
var ErrSubscriptionExists = errors.New("the topic has this subscription already")

// ListSubscriptions returns the names of a topic's durable subscriptions. For a partitioned topic any broker can answer, and
// opens no partition.
func (s *Subscriptions) ListSubscriptions(ctx context.Context, name naming.TopicName) ([]string, error) {
	n, err := s.catalog.Partitions(ctx, name)
	if err != nil {
		return nil, err
	}
	if n == 0 {
		return onTopic(ctx, s.caller, name, func(lt *Loaded, done func([]string, error)) {
			done(lt.Topic.Subscriptions().Durable(), nil)
		})
	}
	return s.catalog.SubscriptionsOfPartitions(ctx, name, n)
}

// CreateSubscription makes a durable subscription whose first message is start, and the topic if clients could make it.
func (s *Subscriptions) CreateSubscription(
	ctx context.Context, name naming.TopicName, subscription string, start MessageID, properties map[string]string,
) error {
	if err := cmp.Or(checkSubscription(subscription, properties), s.catalog.Scalable.CheckNotPart(ctx, name)); err != nil {
		return err
	}
	auto, err := s.catalog.AutoCreation(ctx, name, true)
	if err != nil {
		return err
	}
	if auto.Allow {
		if err := s.topics.create(ctx, name); err != nil && !errors.Is(err, catalog.ErrTopicExists) {
			return err
		}
	}
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) {
		if slices.Contains(lt.Topic.Subscriptions().Durable(), subscription) {
			done(fmt.Errorf("%q: %w", subscription, ErrSubscriptionExists))
			return
		}
		lt.Topic.Subscriptions().Create(subscription, start.position(), properties, done)
	})
}

// DeleteSubscription removes a subscription; connected consumers are topic.ErrConsumerBusy, unless forced.
func (s *Subscriptions) DeleteSubscription(ctx context.Context, name naming.TopicName, subscription string, force bool) error {
	if err := s.catalog.Scalable.CheckNotPart(ctx, name); err != nil {
		return err
	}
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) {
		lt.Topic.Subscriptions().Unsubscribe(topic.UnsubscribeRequest{Subscription: subscription, Force: force}, done)
	})
}

// SubscriptionProperties returns a map that the caller must not change.
func (s *Subscriptions) SubscriptionProperties(
	ctx context.Context, name naming.TopicName, subscription string,
) (map[string]string, error) {
	return onTopic(ctx, s.caller, name, func(lt *Loaded, done func(map[string]string, error)) {
		lt.Topic.Subscriptions().Properties(subscription, done)
	})
}

// SetSubscriptionProperties replaces all properties of a subscription.
func (s *Subscriptions) SetSubscriptionProperties(
	ctx context.Context, name naming.TopicName, subscription string, properties map[string]string,
) error {
	if err := checkSubscription(subscription, properties); err != nil {
		return err
	}
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) {
		lt.Topic.Subscriptions().SetProperties(subscription, properties, done)
	})
}

// ClearBacklog acknowledges all messages of a subscription; of all durable ones for "".
func (s *Subscriptions) ClearBacklog(ctx context.Context, name naming.TopicName, subscription string) error {
	return s.Skip(ctx, name, subscription, math.MaxInt64)
}

// Skip acknowledges the first entries of a backlog. The backlog of a share group counts records, so there it skips records.
func (s *Subscriptions) Skip(ctx context.Context, name naming.TopicName, subscription string, entries int64) error {
	if entries > 0 && entries < math.MaxInt64 {
		if isShare, err := s.skipRecords(ctx, name, subscription, entries); isShare {
			return err
		}
	}
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) {
		lt.Topic.Subscriptions().Skip(subscription, entries, done)
	})
}

// Expire acknowledges the messages of a subscription that are older than age; of all durable ones for "".
func (s *Subscriptions) Expire(ctx context.Context, name naming.TopicName, subscription string, age time.Duration) error {
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) { lt.Topic.Subscriptions().Expire(subscription, age, done) })
}

// ExpireTo acknowledges the messages up to a position.
func (s *Subscriptions) ExpireTo(ctx context.Context, name naming.TopicName, subscription string, to MessagePosition) error {
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) {
		lt.Topic.Subscriptions().ExpireTo(subscription, to.inTopic(), done)
	})
}

// Reset moves a subscription to a message. Its consumers connect again.
func (s *Subscriptions) Reset(ctx context.Context, name naming.TopicName, subscription string, to MessagePosition) error {
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) {
		lt.Topic.Subscriptions().Reset(subscription, to.inTopic(), done)
	})
}

// ResetToTime is Reset to the first message that was published at a time or later.
func (s *Subscriptions) ResetToTime(ctx context.Context, name naming.TopicName, subscription string, millis int64) error {
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) {
		lt.Topic.Subscriptions().ResetToTime(subscription, millis, done)
	})
}

// AnalyzeBacklog counts the messages of a backlog from a position, within a time limit.
func (s *Subscriptions) AnalyzeBacklog(
	ctx context.Context, name naming.TopicName, sub string, from MessagePosition, within time.Duration,
) (subscription.Analysis, error) {
	return onTopic(ctx, s.caller, name, func(lt *Loaded, done func(subscription.Analysis, error)) {
		lt.Topic.Subscriptions().Analyze(sub, from.inTopic().Position, within, done)
	})
}
