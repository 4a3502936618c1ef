package cursor

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/log/logerror"
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/executor"
)

// Options describe a cursor to open.
type Options struct {
	Name    string
	Durable bool
	// Initial is where a new cursor begins: ledger.Earliest, ledger.Latest (after the last entry) or an entry, which is
	// the first to read if Inclusive, else the last to skip. An existing durable cursor keeps its position.
	Initial    ledger.Position
	Inclusive  bool
	Executor   *executor.Executor // the subscription's
	Properties map[string]string  // of a new cursor
}

// opening recovers or creates a durable cursor, on the cursor's executor.
//
//	read the item ──absent──▶ put the initial state ────────────────────────────────────▶ ready
//	   ▲    └──names a ledger──▶ fence it ──▶ read its last records ──▶ put our epoch ──▶ ready
//	   └──────────────────────── another version ────────────────────────┘
//
// The fence makes an earlier owner's appends fail, and the put makes its puts fail.
type opening struct {
	c       *Cursor
	done    func(*Cursor, error)
	timeout *executor.Timer
	tries   int
	lastErr error // why the last attempt failed
	store   *store
	state   recovery
}

// begin starts from the item that Open listed, if any. If that is stale, the put fails and the key is read again.
func (o *opening) begin(listed metadata.Item) {
	set := o.c.set
	o.store = &store{c: o.c}
	o.store.key = versionedkey.Key{Store: set.env.Store, Executor: o.c.executor, Name: metadata.CursorKey(set.env.Key, o.c.name)}
	o.timeout = o.store.after(set.env.Settings.OpenTimeout, func() {
		o.finish(logerror.Timeout(set.env.Settings.OpenTimeout, o.lastErr))
	})
	if listed.Version != 0 {
		o.loaded(listed)
		return
	}
	o.load()
}

func (o *opening) post(f func()) {
	o.c.executor.PostFunc(func() {
		if o.done != nil {
			f()
		}
	})
}

// retry reports whether err is not nil. It then restarts the opening, or ends it if no retry can help.
func (o *opening) retry(err error) bool {
	switch {
	case err == nil:
		return false
	case errors.Is(err, ledger.ErrShutdown), errors.Is(err, ledger.ErrOutage):
		o.finish(err)
	case errors.Is(err, ledger.ErrFenced):
		o.finish(fmt.Errorf("%w: %w", logerror.ErrLost, err))
	default:
		o.lastErr = err
		o.store.after(versionedkey.Backoff(o.tries), func() {
			if o.done != nil {
				o.load()
			}
		})
		o.tries++
	}
	return true
}

func (o *opening) load() {
	s := o.store
	s.key.Store.Get(s.key.Name, func(item metadata.Item, err error) {
		o.post(func() {
			if !o.retry(err) {
				o.loaded(item)
			}
		})
	})
}

func (o *opening) loaded(item metadata.Item) {
	s, set := o.store, o.c.set
	if item.Version == 0 && s.key.Version != 0 {
		// by another owner, so this one must not create it again
		o.finish(fmt.Errorf("%w: the cursor has been deleted", logerror.ErrLost))
		return
	}
	s.key.Version = item.Version
	if item.Version == 0 {
		state, _, _ := appendRecord(nil, recordLink{}, o.c.state.content(), set.env.Settings.metadataLimits())
		s.info = storedInfo{State: state, Properties: o.c.properties, CreatedAt: time.Now().UnixMilli(), LogOnly: true}
		o.putEpoch()
		return
	}
	info, err := decodeInfo(item.Value)
	switch {
	case err != nil:
		o.finish(err)
	case info.Epoch > set.env.Epoch:
		o.finish(fmt.Errorf("%w: epoch %d, ours is %d", logerror.ErrLost, info.Epoch, set.env.Epoch))
	case info.Ledger == 0:
		s.info = info
		o.state = recovery{}
		if err := o.state.apply(info.State, 0, set.env.Log.Snapshot()); err != nil {
			o.finish(err)
			return
		}
		o.recovered()
	default:
		s.info = info
		set.env.Log.Bookies.Fence(info.ref(), set.env.Epoch, func(found ledger.Extent, err error) {
			o.post(func() {
				if !o.retry(err) {
					o.readLast(found.Last)
				}
			})
		})
	}
}

func (o *opening) putEpoch() {
	s := o.store
	s.info.Epoch = o.c.set.env.Epoch
	value, err := s.info.encode()
	if err != nil {
		o.finish(err)
		return
	}
	s.key.Put(value, func(err error) {
		switch {
		case o.done == nil:
		case errors.Is(err, logerror.ErrConflict):
			o.retry(err)
		default:
			o.finish(err)
		}
	})
}

func (o *opening) finish(err error) {
	if o.done == nil {
		return
	}
	done, c := o.done, o.c
	o.done = nil
	o.timeout.Stop()
	if err == nil && c.closed {
		err = logerror.ErrClosed // dropped meanwhile
	}
	if err != nil {
		o.store.key.Stop()
		c.end()
		done(nil, fmt.Errorf("open cursor %s of %s: %w", c.name, c.set.env.Key, err))
		return
	}
	c.store, c.state.changes, c.properties = o.store, &o.store.changes, o.store.info.Properties
	c.logOnly.Store(c.store.info.LogOnly)
	c.restored = c.store.info.Restored
	if left := c.store.info.Left; left != nil {
		c.set.env.Owner.Discard(left.Ref())
	}
	c.setStoredMark(c.state.mark)
	c.set.env.Logger.Debug("cursor open", "cursor", c.name, "mark", c.state.mark, "backlog", c.Backlog())
	done(c, nil)
}

// Delete permanently removes a durable cursor, whether it is open or not. done runs on the topic's executor, never inline.
func (s *Set) Delete(name string, done func(error)) {
	delete(s.listed, name)
	d := &deletion{set: s, name: name, done: done}
	d.key = versionedkey.Key{Store: s.env.Store, Executor: s.env.Log.Executor, Name: metadata.CursorKey(s.env.Key, name)}
	if c := s.find(name); c != nil {
		c.executor.PostFunc(func() {
			c.drop() // first, so that it no longer writes the key
			s.env.Log.Executor.PostFunc(d.load)
		})
		return
	}
	s.env.Log.Executor.PostFunc(d.load)
}

const deleteTries = 12

// deletion removes a cursor's key, then its ledger.
type deletion struct {
	set   *Set
	name  string
	key   versionedkey.Key
	done  func(error)
	tries int
}

func (d *deletion) retry(err error) {
	d.tries++
	if d.tries == deleteTries || errors.Is(err, ledger.ErrShutdown) {
		d.done(fmt.Errorf("managedledger: delete cursor %s of %s: %w", d.name, d.set.env.Key, err))
		return
	}
	d.set.env.Log.Executor.After(versionedkey.Backoff(d.tries), executor.Func(d.load))
}

func (d *deletion) load() {
	d.key.Store.Get(d.key.Name, func(item metadata.Item, err error) {
		d.set.env.Log.Executor.PostFunc(func() {
			if err != nil {
				d.retry(err)
				return
			}
			d.loaded(item)
		})
	})
}

func (d *deletion) loaded(item metadata.Item) {
	var info storedInfo
	if item.Version != 0 {
		var err error
		if info, err = decodeInfo(item.Value); err == nil && info.Epoch > d.set.env.Epoch {
			err = fmt.Errorf("%w: epoch %d", logerror.ErrLost, info.Epoch)
		}
		if err != nil {
			d.done(err)
			return
		}
	}
	d.key.Version = item.Version
	d.key.Remove(func(err error) {
		if err != nil {
			d.retry(err)
			return
		}
		set := d.set
		set.durable = slices.DeleteFunc(set.durable, func(n string) bool { return n == d.name })
		for _, ref := range info.ledgers() {
			set.env.Owner.Discard(ref)
		}
		set.env.Owner.MarkMoved()
		d.done(nil)
	})
}

// Open opens, recovers or creates a cursor. done runs on the cursor's executor, never inline.
func (s *Set) Open(o Options, done func(*Cursor, error)) {
	c := newCursor(s, o)
	err := s.add(c, o.Durable)
	listed := s.listed[o.Name]
	delete(s.listed, o.Name)
	o.Executor.PostFunc(func() {
		switch {
		case err != nil:
			done(nil, err)
		case !o.Durable:
			done(c, nil)
		default:
			(&opening{c: c, done: done}).begin(listed)
		}
	})
}
