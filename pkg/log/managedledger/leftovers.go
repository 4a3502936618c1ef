package managedledger

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// leftovers is a metadata key that lists ledgers of a deleted topic until the bookies have deleted them.
type leftovers struct {
	key     string
	version int64
	ledgers []ledgerlist.DeletingLedger
}

func (l *leftovers) put() (metadata.Operation, error) {
	value, err := json.Marshal(l.ledgers)
	return metadata.Put(l.key, value), err
}

// DeleteLeftovers has the bookies delete the ledgers of deleted topics. If a group does not answer, done gets an error and its
// ledgers stay for the next call. Several brokers may call it at once. done runs on another goroutine, never inline.
func DeleteLeftovers(env Env, done func(error)) {
	env.ensureDefaults()
	env.Store.List(metadata.LeftoversPrefix, func(items []metadata.Item, err error) {
		if err != nil {
			done(err)
			return
		}
		records := make([]leftovers, 0, len(items))
		for _, item := range items {
			r := leftovers{key: item.Key, version: item.Version}
			if err := json.Unmarshal(item.Value, &r.ledgers); err != nil {
				env.Logger.Error("record of leftovers unreadable, its ledgers stay", "key", item.Key, "err", err)
				continue
			}
			records = append(records, r)
		}
		cleanUpLeftovers(env, records, done)
	})
}

// leftoverCleanup deletes the listed ledgers one at a time, and then updates the keys. Each step runs in the callback of the one
// before, on any goroutine.
type leftoverCleanup struct {
	env          Env
	records      []leftovers
	ledgers      []ledgerlist.DeletingLedger // to be deleted
	failedGroups map[ledger.GroupID]error    // not asked again
	err          error
	done         func(error)
}

func cleanUpLeftovers(env Env, records []leftovers, done func(error)) {
	c := &leftoverCleanup{env: env, records: records, failedGroups: map[ledger.GroupID]error{}, done: done}
	for _, r := range records {
		c.ledgers = append(c.ledgers, r.ledgers...)
	}
	c.deleteNext()
}

func (c *leftoverCleanup) deleteNext() {
	for len(c.ledgers) > 0 {
		l := c.ledgers[0]
		c.ledgers = c.ledgers[1:]
		if c.failedGroups[l.Group] != nil {
			continue
		}
		c.env.Bookies.Delete(l.Ref(), func(err error) {
			if err != nil {
				c.failedGroups[l.Group] = err
				c.err = errors.Join(c.err, fmt.Errorf("%s: %w", l.Ref(), err))
			}
			c.deleteNext()
		})
		return
	}
	c.updateRecords()
}

// updateRecords removes the deleted ledgers from the keys. A version conflict is ignored: another broker was faster.
func (c *leftoverCleanup) updateRecords() {
	for len(c.records) > 0 {
		r := c.records[0]
		c.records = c.records[1:]
		all := len(r.ledgers)
		r.ledgers = slices.DeleteFunc(r.ledgers, func(l ledgerlist.DeletingLedger) bool { return c.failedGroups[l.Group] == nil })
		if len(r.ledgers) == all {
			continue
		}
		op, err := metadata.Delete(r.key), error(nil)
		if len(r.ledgers) > 0 {
			op, err = r.put()
		}
		if err != nil {
			c.err = errors.Join(c.err, err)
			continue
		}
		c.env.Store.Commit(metadata.Txn{}.If(r.key, r.version).Then(op), func(_ metadata.Outcome, err error) {
			c.err = errors.Join(c.err, err)
			c.updateRecords()
		})
		return
	}
	c.done(c.err)
}
