package serving

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"sync/atomic"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/topics/topic"
)

// deletions counts how often a topic, or one of the few that share its counter, has been deleted here. With a single
// counter, no topic could be opened while thousands are being deleted.
func (ts *Registry) deletions(text string) *atomic.Int64 {
	return &ts.deleted[crc32.ChecksumIEEE([]byte(text))%uint32(len(ts.deleted))]
}

// deleteTopic runs on the topic's executor, and so does done. The topic stays in state topicClosing until all of it is gone:
// requests for it wait meanwhile, and may then create a new one.
func (ts *Registry) deleteTopic(lt *Loaded, force bool, done func(error)) {
	if !force && lt.Topic.Usage().InUse() {
		done(fmt.Errorf("%s: %w", lt.FullName, refusal.ErrInUse))
		return
	}
	ts.mu.Lock()
	if ts.mu.byName[lt.FullName] != lt || lt.entry.state != topicServing {
		ts.mu.Unlock()
		done(ownership.ErrMoved)
		return
	}
	lt.entry.onlyVisited = false
	lt.entry.beginClosing(done)
	ts.mu.Unlock()
	ts.Stuck.watch(lt, stepDeleting)
	lt.Limit.Close()
	lt.Topic.Delete(true, func(err error) { ts.finishDelete(lt, err) })
}

// finishDelete removes the schema and policies of a deleted topic, then forgets it. On the topic's executor.
func (ts *Registry) finishDelete(lt *Loaded, err error) {
	ts.deletions(lt.FullName).Add(1)
	ts.opts.Closed(lt.Name, lt.Bundle, nil, err == nil)
	if err != nil || !lt.Name.IsPersistent() && len(lt.schemas.accepted) == 0 {
		ts.finishClose(lt, err)
		return
	}
	lt.runBlocking(func(ctx context.Context) error {
		return ts.catalog.AfterDeletion(ctx, lt.Name)
	}, func(err error) { ts.finishClose(lt, err) }, func() { ts.finishClose(lt, nil) })
}

// forceDelete deletes a topic without opening it, which would fail while its ledgers do not answer. done comes on any goroutine.
func (ts *Registry) forceDelete(name naming.TopicName, b *ownership.Bundle, done func(error)) {
	if ts.life.Closing.Load() {
		done(metastore.ErrShuttingDown)
		return
	}
	ts.mu.Lock()
	lt := ts.mu.byName[name.String()]
	switch {
	case lt == nil:
		lt = ts.addLocked(name, b)
		lt.entry.beginClosing(done)
		ts.mu.Unlock()
		ts.Stuck.watch(lt, stepDeleting)
		env := ts.TopicEnv.Ledger
		env.Executor, env.Epoch = lt.Exec, b.Epoch
		managedledger.Remove(env, topic.Key(name), func(err error) {
			if errors.Is(err, logerror.ErrLost) {
				ts.owners.Lost(b)
			}
			ts.finishDelete(lt, err)
		})
	case lt.entry.state == topicServing:
		lt.entry.onlyVisited = false
		ts.mu.Unlock()
		lt.Exec.PostFunc(func() { ts.deleteTopic(lt, true, done) })
	default: // opening or closing: try again afterwards
		lt.entry.onlyVisited = false
		ts.mu.Unlock()
		ts.unload(lt, func(error) { ts.forceDelete(name, b, done) })
	}
}
