package managedledger

import (
	"errors"
	"fmt"
	"log/slog"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// Delete removes the topic's key, its deduplication snapshot and its cursors, and has the bookies delete its ledgers. Those in
// groups that do not answer are left to DeleteLeftovers. Pending ops do not complete. done runs on the executor, never inline;
// after an error Delete may be called again.
func (m *ManagedLedger) Delete(done func(error)) {
	m.assertCurrent()
	m.env.Executor.PostFunc(func() {
		if m.state == stateLost {
			done(logerror.ErrLost)
			return
		}
		m.finishClose(logerror.ErrClosed)
		if m.state.live() {
			m.end(stateClosed)
		}
		m.cursors.DropAll()
		(&topicDeletion{env: m.env, key: m.key, log: m.log, done: func(err error) {
			if err == nil {
				m.cursors.ForgetDurable()
			}
			done(err)
		}}).load()
	})
}

// Remove is Delete for a topic that is not open here. It does not wait for the bookies, so it can delete a topic that cannot be
// opened because a group is down.
func Remove(env Env, key string, done func(error)) {
	env.ensureDefaults()
	d := &topicDeletion{env: env, key: key, log: env.Logger.With("topic", key, "epoch", env.Epoch), done: done}
	d.post(d.load)
}

// topicDeletion removes a topic's keys in one transaction, which also creates a leftovers key that names their ledgers. So a
// group that is down does not block the deletion, and no crash loses track of a ledger.
type topicDeletion struct {
	env     Env
	key     string
	log     *slog.Logger
	done    func(error)
	tries   int
	info    ledgerlist.Info
	version int64 // of the list
}

const deleteTries = 12

func (d *topicDeletion) post(f func()) { d.env.Executor.PostFunc(f) }

func (d *topicDeletion) retry(err error) {
	d.tries++
	if d.tries == deleteTries || errors.Is(err, ledger.ErrShutdown) {
		d.done(fmt.Errorf("managedledger: delete %s: %w", d.key, err))
		return
	}
	d.env.after(versionedkey.Backoff(d.tries), d.load)
}

func (d *topicDeletion) load() {
	d.env.Store.Get(d.key, func(item metadata.Item, err error) {
		d.post(func() {
			if err != nil {
				d.retry(err)
				return
			}
			d.loaded(item)
		})
	})
}

func (d *topicDeletion) loaded(item metadata.Item) {
	d.info, d.version = ledgerlist.Info{}, item.Version
	if item.Version != 0 {
		info, err := ledgerlist.Decode(item.Value)
		if err == nil && info.Epoch > d.env.Epoch {
			err = fmt.Errorf("%w: epoch %d", logerror.ErrLost, info.Epoch)
		}
		if err != nil {
			d.done(err)
			return
		}
		d.info = info
	}
	loadPages(&d.env, d.key, &d.info, func(err error) {
		if err != nil {
			d.retry(err)
			return
		}
		d.listCursors()
	})
}

func (d *topicDeletion) listCursors() {
	d.info.Remove(func(ledgerlist.Ledger) bool { return true })
	d.info.DropCompacted()
	d.env.Store.List(metadata.CursorPrefix(d.key), func(items []metadata.Item, err error) {
		d.post(func() {
			switch {
			case err != nil:
				d.retry(err)
			case d.version == 0 && len(items) == 0:
				d.done(nil)
			default:
				d.remove(items)
			}
		})
	})
}

// maxCursorsPerTxn fit into the transaction that deletes the topic. Further cursors are deleted first, in their own transactions.
const maxCursorsPerTxn = metadata.MaxTxnParts - 10

func (d *topicDeletion) remove(cursors []metadata.Item) {
	txn, then := metadata.Txn{}.If(d.key, d.version), func() { d.done(nil) }
	if len(cursors) > max(0, maxCursorsPerTxn-len(d.info.Pages)) {
		cursors, d.info.Deleting, then = cursors[:min(len(cursors), maxCursorsPerTxn)], nil, d.load
	} else {
		txn = txn.Then(metadata.Delete(d.key), metadata.Delete(metadata.DedupKey(d.key)))
		for _, last := range d.info.Pages {
			txn = txn.Then(metadata.Delete(metadata.LedgerPageKey(d.key, last)))
		}
	}
	for _, item := range cursors {
		ledgers, err := cursor.Ledgers(item)
		if err != nil {
			d.log.Error("cursor record unreadable, its ledger stays", "key", item.Key, "err", err)
		}
		for _, ref := range ledgers {
			d.info.Deleting = append(d.info.Deleting, ledgerlist.DeletingLedger{ID: ref.ID, Group: ref.Group})
		}
		txn = txn.If(item.Key, item.Version).Then(metadata.Delete(item.Key))
	}
	if len(d.info.Deleting) == 0 {
		d.commit(txn, func([]int64) { then() })
		return
	}
	left := leftovers{key: metadata.LeftoversKey(d.info.Deleting[0].ID), ledgers: d.info.Deleting}
	put, err := left.put()
	if err != nil {
		d.done(err)
		return
	}
	d.commit(txn.Then(put), func(versions []int64) {
		left.version = versions[len(versions)-1]
		cleanUpLeftovers(d.env, []leftovers{left}, func(err error) {
			if err != nil {
				d.log.Warn("ledgers of a deleted topic are left for later", "err", err)
			}
		})
		then()
	})
}

// commit starts the deletion again unless the transaction is known to be applied; the keys then show what is left to do.
func (d *topicDeletion) commit(txn metadata.Txn, done func(versions []int64)) {
	d.env.Store.Commit(txn, func(out metadata.Outcome, err error) {
		d.post(func() {
			if err = errors.Join(err, out.Err); err != nil {
				d.retry(err)
				return
			}
			done(out.Versions)
		})
	})
}
