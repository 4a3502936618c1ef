package managedledger

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/executor"
)

// ledgerList keeps the topic's Info in the metadata, and has the bookies delete the ledgers in Info.Deleting. One put is in
// flight at a time; the changes that gather meanwhile share the next. It runs on the topic's executor.
type ledgerList struct {
	env        *Env
	log        *slog.Logger
	state      *state
	addIndexes func(*ledgerlist.Info) // sets the fields that hold indexes
	lost       func(error)            // a put has failed

	key     versionedkey.Key
	info    ledgerlist.Info // as last stored
	summary []byte          // for the last put
	queue   []listChange
	putting bool
	timer   *executor.Timer    // of refreshSoon
	deleted map[ledger.ID]bool // of info.Deleting; false: the request is in flight
}

type listChange struct {
	apply func(*ledgerlist.Info)
	done  func()
}

// change calls done when the change is stored. If it cannot be stored, the managed ledger is lost.
func (l *ledgerList) change(apply func(*ledgerlist.Info), done func()) {
	l.queue = append(l.queue, listChange{apply, done})
	if !l.putting {
		l.put()
	}
}

// refresh stores the list with the current indexes, and without the ledgers that the bookies have deleted.
func (l *ledgerList) refresh() { l.change(func(*ledgerlist.Info) {}, func() {}) }

// refreshDelay is the most that a crash loses of the arrivalIndex.
const refreshDelay = time.Minute

// refreshSoon is refresh after refreshDelay, unless the list is put before.
func (l *ledgerList) refreshSoon() {
	if l.timer != nil {
		return
	}
	l.timer = l.env.after(refreshDelay, func() {
		l.timer = nil
		if *l.state == stateOpen {
			l.refresh()
		}
	})
}

func (l *ledgerList) put() {
	changes, info := l.queue, l.info.Clone()
	l.queue = nil
	for _, c := range changes {
		c.apply(&info)
	}
	info.Deleting = slices.DeleteFunc(info.Deleting, func(d ledgerlist.DeletingLedger) bool { return l.deleted[d.ID] })
	l.addIndexes(&info)
	executor.StopTimer(&l.timer)
	value, pages, err := info.Store(l.key.Name, &l.info)
	if err != nil {
		l.lost(err)
		return
	}
	l.putting = true
	l.key.PutWith(value, pages, func(err error) {
		l.putting = false
		if !l.state.live() {
			return
		}
		if err != nil {
			l.lost(logerror.LostIfConflict(err))
			return
		}
		l.info = info
		l.forgetDeleted()
		l.deleteLedgers()
		for _, c := range changes {
			if l.state.live() {
				c.done()
			}
		}
		if len(l.queue) > 0 && !l.putting && l.state.live() {
			l.put()
		}
	})
}

// deleteLedgers asks the bookies to delete the ledgers in info.Deleting. After a failure, the next call asks again.
func (l *ledgerList) deleteLedgers() {
	for _, d := range l.info.Deleting {
		if _, asked := l.deleted[d.ID]; asked {
			continue
		}
		l.deleted[d.ID] = false
		l.env.Bookies.Delete(d.Ref(), func(err error) {
			l.env.Executor.PostFunc(func() {
				if err != nil {
					delete(l.deleted, d.ID)
					l.log.Warn("cannot delete a ledger", "ledger", d.ID, "err", err)
					return
				}
				l.deleted[d.ID] = true
			})
		})
	}
}

// forgetDeleted forgets the deleted ledgers that the stored list no longer names.
func (l *ledgerList) forgetDeleted() {
	maps.DeleteFunc(l.deleted, func(id ledger.ID, done bool) bool {
		return done && !slices.ContainsFunc(l.info.Deleting, func(d ledgerlist.DeletingLedger) bool { return d.ID == id })
	})
}

// loadPages completes a list that has just been read. done runs on the executor, inline if the list has no pages.
func loadPages(env *Env, key string, info *ledgerlist.Info, done func(error)) {
	if len(info.Pages) == 0 {
		done(nil)
		return
	}
	env.Store.List(metadata.LedgerPagePrefix(key), func(items []metadata.Item, err error) {
		env.Executor.PostFunc(func() {
			if err == nil {
				err = info.AddPages(key, ledgerlist.ValuesOf(items))
			}
			done(err)
		})
	})
}
