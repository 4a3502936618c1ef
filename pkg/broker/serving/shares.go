package serving

import (
	"context"
	"errors"
	"fmt"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/schemas/schemabridge"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
	"geminga/pkg/transactions/txnbuffer"
)

// ShareGroups is the part of share groups that needs their configs, which Kafka's front end has. The methods block.
type ShareGroups interface {
	// ReadsCommitted reports that a group does not get aborted records.
	ReadsCommitted(ctx context.Context, groupID string) (bool, error)
	// SendDeadLetters tries once to write each record that waits for the dead-letter topic.
	SendDeadLetters(ctx context.Context, from DeadLetterSource) error
}

// ServeShareGroups is called once. Until then, dead letters wait.
func (ts *Registry) ServeShareGroups(groups ShareGroups) { ts.shareGroups.Store(&groups) }

// CheckShareGroupID returns an error for an id that cannot be the name of a subscription.
func CheckShareGroupID(id string) error {
	_, reserved := naming.ClusterOfSubscription(id)
	if CheckSubscriptionName(id) != nil || reserved || id == naming.CompactionSubscription {
		return fmt.Errorf("%w: the id of a share group has 1 to %d bytes, and is none that Pulsar keeps for its own subscriptions",
			ErrBadName, maxSubscriptionName)
	}
	return nil
}

// OpenShare returns the part of a share group in a topic that OpenLog has returned. For a group that is new there, it asks begin
// for the first offset. It blocks, and checks no permission.
func (lt *Loaded) OpenShare(ctx context.Context, groupID string, begin func() (int64, error)) (*sharepartition.Partition, error) {
	if err := lt.maySubscribe(subscription.Shared); err != nil {
		return nil, err
	}
	p, err := lt.existingShare(ctx, groupID)
	if !errors.Is(err, refusal.ErrNoSubscription) {
		return p, err
	}
	if !lt.Policies().AutoSubscriptionCreation.Allow {
		return nil, fmt.Errorf("%s creates no subscription by itself, so set the offsets of the share group first: %w", lt.FullName,
			refusal.ErrNotAllowed)
	}
	offset, err := begin()
	if err == nil {
		err = lt.startShare(ctx, topic.ShareStart{Group: groupID, Offset: offset, OnlyIfNew: true})
	}
	if err != nil {
		return nil, err
	}
	return lt.existingShare(ctx, groupID)
}

func (lt *Loaded) existingShare(ctx context.Context, groupID string) (*sharepartition.Partition, error) {
	return jobs.Await(ctx, "open a share group", func(done func(*sharepartition.Partition, error)) {
		lt.Exec.PostFunc(func() { lt.Topic.ShareGroups().Open(groupID, done) })
	})
}

func (lt *Loaded) startShare(ctx context.Context, start topic.ShareStart) error {
	return jobs.AwaitErr(ctx, "move a share group", func(done func(error)) {
		lt.Exec.PostFunc(func() { lt.Topic.ShareGroups().Start(start, done) })
	})
}

// ShareProgress returns how far a share group has come in a partition, or nil if it has not begun there.
func (s *Subscriptions) ShareProgress(
	ctx context.Context, name naming.TopicName, groupID string,
) (*sharepartition.Progress, error) {
	err := s.caller.call(ctx, name, func(lt *Loaded, done func(error)) { lt.Topic.ShareGroups().Has(groupID, done) })
	if errors.Is(err, refusal.ErrNoSubscription) || errors.Is(err, topic.ErrNameTaken) || errors.Is(err, catalog.ErrNoSuchTopic) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	lt, log, err := s.caller.loaded.openLog(ctx, name)
	if err != nil {
		return nil, err
	}
	p, err := lt.existingShare(ctx, groupID)
	if err != nil {
		return nil, err
	}
	progress, err := p.Progress(ctx, log)
	if err == nil {
		err = lt.topics.owners.Confirm(ctx, lt.Bundle)
	}
	return &progress, retryableIfClosed(err)
}

// MoveShare makes a share group go on at an offset of a partition, and forgets its deliveries there.
func (s *Subscriptions) MoveShare(ctx context.Context, name naming.TopicName, groupID string, offset int64) error {
	if err := CheckShareGroupID(groupID); err != nil {
		return err
	}
	lt, _, err := s.caller.loaded.openLog(ctx, name)
	if err == nil {
		err = lt.startShare(ctx, topic.ShareStart{Group: groupID, Offset: offset})
	}
	if errors.Is(err, offsetlog.ErrOutOfRange) {
		return fmt.Errorf("%w: %w", refusal.ErrNotAllowed, err)
	}
	return retryableIfClosed(err)
}

// skipRecords is Skip for the subscription of a share group. It does nothing for any other.
func (s *Subscriptions) skipRecords(ctx context.Context, name naming.TopicName, groupID string, n int64) (isShare bool, _ error) {
	err := s.caller.call(ctx, name, func(lt *Loaded, done func(error)) { lt.Topic.ShareGroups().Has(groupID, done) })
	if errors.Is(err, refusal.ErrNoSubscription) || errors.Is(err, refusal.ErrNotAllowed) {
		return false, nil
	}
	if err != nil {
		return true, err
	}
	lt, log, err := s.caller.loaded.openLog(ctx, name)
	if err != nil {
		return true, err
	}
	committed := false
	if groups := lt.topics.shareGroups.Load(); groups != nil {
		committed, err = (*groups).ReadsCommitted(ctx, groupID)
	}
	if err != nil {
		return true, err
	}
	p, err := lt.existingShare(ctx, groupID)
	if err == nil {
		err = p.Skip(ctx, lt.shareLog(log), n, committed)
	}
	return true, retryableIfClosed(err)
}

// shareLog is a partition as the broker itself reads it for a share group. No dispatch rate applies.
type shareLog struct {
	loaded *Loaded
	log    *offsetlog.Log
	marker *schemabridge.Marker
}

func (lt *Loaded) shareLog(log *offsetlog.Log) shareLog {
	return shareLog{lt, log, lt.topics.catalog.Schemas.Bridge.NewMarker(lt.Name)}
}

func (l shareLog) Log() *offsetlog.Log { return l.log }
func (l shareLog) BeginBatches()       { l.marker.Begin() }

func (l shareLog) Judge(entry []byte, at ledger.Position) txnbuffer.Verdict {
	return l.loaded.Topic.Transactions().Judge(entry, at)
}

func (l shareLog) Convert(ctx context.Context, entry []byte) ([]byte, error) {
	return l.marker.Fetched(ctx, entry)
}

// DeleteShare deletes what a partition has of a share group.
func (s *Subscriptions) DeleteShare(ctx context.Context, name naming.TopicName, groupID string) error {
	err := s.caller.call(ctx, name, func(lt *Loaded, done func(error)) { lt.Topic.ShareGroups().Delete(groupID, done) })
	if errors.Is(err, catalog.ErrNoSuchTopic) {
		return nil
	}
	return err
}

func retryableIfClosed(err error) error {
	if errors.Is(err, offsetlog.ErrClosed) {
		return errClosedMeanwhile
	}
	return err
}
