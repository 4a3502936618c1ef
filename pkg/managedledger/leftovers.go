package managedledger

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
)

// leftovers is a record of ledgers whose topic is deleted, and that the bookies may still have. It goes when they are gone.
type leftovers struct {
	key     string
	version int64
	ledgers []DeletingLedger
}

func (l *leftovers) put() (metadata.Operation, error) {
	value, err := json.Marshal(l.ledgers)
	return metadata.Put(l.key, value), err
}

// DeleteLeftovers has the bookies delete the ledgers of deleted topics. Those of a group that does not answer wait for another call,
// which an error says. Any number of brokers may do it at a time. done comes on another goroutine, never inline.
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

// leftoverCleanup deletes what records of leftovers name, one ledger after another, and then changes the records. Each step follows from the
// answer to the one before, on whatever goroutine that comes.
type leftoverCleanup struct {
	env          Env
	records      []leftovers
	ledgers      []DeletingLedger         // to be deleted
	failedGroups map[ledger.GroupID]error // groups that did not do it: they are not asked again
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
		c.env.Bookies.Delete(l.ref(), func(err error) {
			if err != nil {
				c.failedGroups[l.Group] = err
				c.err = errors.Join(c.err, fmt.Errorf("%s: %w", l.ref(), err))
			}
			c.deleteNext()
		})
		return
	}
	c.updateRecords()
}

// updateRecords takes out of the records what is deleted. Who comes second finds another version, and has nothing to do.
func (c *leftoverCleanup) updateRecords() {
	for len(c.records) > 0 {
		r := c.records[0]
		c.records = c.records[1:]
		all := len(r.ledgers)
		r.ledgers = slices.DeleteFunc(r.ledgers, func(l DeletingLedger) bool { return c.failedGroups[l.Group] == nil })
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
