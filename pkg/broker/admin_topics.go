package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"geminga/pkg/executor"
	"geminga/pkg/ledger"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// Topics administers a topic without partitions, or one partition, on its owner.
type Topics struct {
	caller  *topicCaller
	catalog *Catalog
	lookups *Lookups
	loaded  *topics
}

// ErrPartitioned says that a request is for topics without partitions.
var ErrPartitioned = errors.New("topic is partitioned")

// CreateTopic makes a topic without partitions, on the broker that serves it.
func (t *Topics) CreateTopic(ctx context.Context, name protocol.TopicName) error {
	if !name.IsPersistent() {
		return t.createNonPersistent(ctx, name)
	}
	err := errConflict
	for errors.Is(err, errConflict) {
		var r topicRecords
		if r, err = t.catalog.topicRecords(ctx, name); err != nil || r.stored || name.Partition < 0 && r.whole.version != 0 {
			return cmp.Or(err, ErrTopicExists)
		}
		err = t.catalog.create(ctx, r, true)
	}
	if err != nil {
		return err
	}
	return t.caller.change(ctx, name, func(_ *hosted, done func(error)) { done(nil) })
}

func (t *Topics) createNonPersistent(ctx context.Context, name protocol.TopicName) error {
	if err := t.catalog.checkTopic(ctx, name); !errors.Is(err, errNoSuchTopic) {
		return cmp.Or(err, ErrTopicExists)
	}
	b, err := t.lookups.take(ctx, name)
	if err == nil {
		_, err = await(ctx, "create "+name.String(), func(done func(*hosted, error)) { t.loaded.open(name, b, done) })
	}
	return err
}

// DeleteTopic removes a topic without partitions, or one partition, with messages and subscriptions. Connected producers
// and consumers are topic.ErrInUse, unless forced: then they are closed, and a topic that cannot be opened goes, too. A client that
// is still there may make a new one.
func (t *Topics) DeleteTopic(ctx context.Context, name protocol.TopicName, force bool) error {
	if ok, err := t.catalog.isThere(ctx, name); !ok {
		n, unknown := t.catalog.Partitions(ctx, name)
		if n > 0 {
			return fmt.Errorf("%s: %w", name, ErrPartitioned)
		}
		return cmp.Or(err, unknown, fmt.Errorf("%s: %w", name, errNoSuchTopic))
	}
	if err := t.catalog.beforeDeletion(ctx, name); err != nil {
		return err
	}
	if !force || !name.IsPersistent() {
		err := t.caller.change(ctx, name, func(h *hosted, done func(error)) { t.loaded.remove(h, force, done) })
		if err == nil && !name.IsPersistent() && name.Partition < 0 {
			err = t.catalog.deletePolicies(ctx, name)
		}
		return err
	}
	b, err := t.lookups.take(ctx, name)
	if err != nil {
		return err
	}
	return awaitErr(ctx, "delete "+name.String(), func(done func(error)) { t.loaded.erase(name, b, done) })
}

// Terminate makes a topic refuse messages for good, and returns its last one.
func (t *Topics) Terminate(ctx context.Context, name protocol.TopicName) (MessageID, error) {
	return onTopic(ctx, t.caller, name, func(h *hosted, done func(MessageID, error)) {
		h.t.Terminate(func(last ledger.Position, err error) { done(MessageID{int64(last.Ledger), int64(last.Entry)}, err) })
	})
}

// Unload closes a topic if it is loaded: its clients look it up again.
func (t *Topics) Unload(ctx context.Context, name protocol.TopicName) error {
	h := t.loaded.serving(name.String())
	if h == nil {
		return t.catalog.checkTopic(ctx, name)
	}
	return awaitErr(ctx, "unload "+h.text, func(done func(error)) { t.loaded.unload(h, done) })
}

// Trim deletes the ledgers that neither a subscription nor retention keeps.
func (t *Topics) Trim(ctx context.Context, name protocol.TopicName) error {
	return t.caller.change(ctx, name, func(h *hosted, done func(error)) { h.t.Trim(done) })
}

// Truncate clears all backlogs and deletes the messages.
func (t *Topics) Truncate(ctx context.Context, name protocol.TopicName) error {
	return t.caller.change(ctx, name, func(h *hosted, done func(error)) { h.t.Truncate(done) })
}

// Compact starts a compaction of a topic that this broker serves.
func (t *Topics) Compact(ctx context.Context, name protocol.TopicName) error {
	return t.caller.change(ctx, name, func(h *hosted, done func(error)) { done(h.compact()) })
}

// Compactions tells how they went.
func (t *Topics) Compactions(ctx context.Context, name protocol.TopicName) (topic.CompactionStats, error) {
	return onTopic(ctx, t.caller, name, func(h *hosted, done func(topic.CompactionStats, error)) { done(h.t.Compactions(), nil) })
}

// CheckBacklogQuotas enforces the quotas of the topics that are open here now, and not at their next check.
func (t *Topics) CheckBacklogQuotas(ctx context.Context) error {
	all := t.loaded.all(nil)
	results := make(chan error, len(all))
	for _, h := range all {
		h.exec.PostFunc(func() {
			if t.loaded.serving(h.text) != h {
				results <- nil
				return
			}
			h.t.CheckQuotas(func(err error) { results <- err })
		})
	}
	var errs []error
	for range all {
		select {
		case err := <-results:
			if !errors.Is(err, topic.ErrNotReady) {
				errs = append(errs, err)
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return someOf(errs)
}

// TopicStats returns the figures of a topic that exists and that this broker serves; it is opened if need be.
func (t *Topics) TopicStats(ctx context.Context, name protocol.TopicName) (topic.Stats, error) {
	return onTopic(ctx, t.caller, name, func(h *hosted, done func(topic.Stats, error)) {
		h.t.Stats(func(st topic.Stats) { done(st, nil) })
	})
}

// recallTimeout bounds the wait for the time of the last message: stats are needed most when the bookies do not answer.
const recallTimeout = time.Second

// StatsOf is TopicStats with options.
func (t *Topics) StatsOf(ctx context.Context, name protocol.TopicName, o topic.StatsOptions) (*topic.Stats, error) {
	return onTopic(ctx, t.caller, name, func(h *hosted, done func(*topic.Stats, error)) {
		gather := executor.Func(sync.OnceFunc(func() { h.stats(o, func(st *topic.Stats) { done(st, nil) }) }))
		timer := h.exec.After(recallTimeout, gather)
		h.t.RecallLastPublish(func() {
			timer.Stop()
			gather()
		})
	})
}

// Internals returns the ledgers and cursors of a topic.
func (t *Topics) Internals(ctx context.Context, name protocol.TopicName) (topic.Internals, error) {
	return onTopic(ctx, t.caller, name, func(h *hosted, done func(topic.Internals, error)) { h.t.Internals(done) })
}

// Connected is what only the owner knows of a topic.
type Connected struct {
	InUse   bool     `json:"inUse"`
	Readers []string `json:"readers,omitempty"` // the subscriptions that are not durable
}

// Connected tells who uses a topic, and does not open it for that.
func (t *Topics) Connected(ctx context.Context, name protocol.TopicName) (Connected, error) {
	h := t.loaded.serving(name.String())
	if h == nil {
		return Connected{}, nil
	}
	return await(ctx, h.text, func(done func(Connected, error)) {
		h.exec.PostFunc(func() { done(Connected{h.t.InUse(), h.t.Readers()}, nil) })
	})
}
