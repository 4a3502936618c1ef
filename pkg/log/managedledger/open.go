package managedledger

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/executor"
)

// opening recovers a managed ledger from an earlier owner, or creates it. It runs on the topic's executor.
//
//	read the list ──▶ fence the open ledgers, in order ──▶ create a ledger ──▶ put the list ──▶ list the cursors
//	     ▲                                                                        │
//	     └────────────────────────── another version ─────────────────────────────┘
//
// One put closes the open ledgers, drops the empty ones, adds the new ledger and raises the epoch. An earlier owner's appends
// fail after the fence, and its puts after this put. If it puts in between, the opening starts again. If it does not, the fenced
// ledgers hold everything that it has completed, because ops complete only in ledgers that the list names.
//
// The list is authoritative, so the opening does not wait for the bookies to close the fenced ledgers.
type opening struct {
	env     Env
	opts    Options
	key     string
	log     *slog.Logger
	stored  versionedkey.Key
	done    func(*ManagedLedger, error)
	timeout *executor.Timer
	tries   int
	lastErr error // why the last attempt failed

	info        ledgerlist.Info
	before      ledgerlist.Info // as it is stored
	at          int             // next ledger of info to look at
	toClose     []fencedLedger
	created     ledger.Ref // the new ledger; kept when the opening starts again
	maybeListed bool       // created may be in the list
	summary     []byte
}

type fencedLedger struct {
	ref  ledger.Ref
	last ledger.EntryID
}

// Open recovers or creates the managed ledger kept under a metadata key. done runs on env.Executor, never inline. An
// error that is ErrLost says that a newer owner exists; after any other, Open may be tried again.
func Open(env Env, key string, opts Options, done func(*ManagedLedger, error)) {
	env.ensureDefaults()
	opts.EnsureDefaults()
	o := &opening{env: env, opts: opts, key: key, done: done, log: env.Logger.With("topic", key, "epoch", env.Epoch)}
	o.stored = versionedkey.Key{Store: env.Store, Executor: env.Executor, Name: key}
	env.Executor.PostFunc(func() {
		if err := opts.Validate(); err != nil {
			o.finish(nil, err)
			return
		}
		o.timeout = env.after(opts.OpenTimeout, func() { o.finish(nil, logerror.Timeout(opts.OpenTimeout, o.lastErr)) })
		o.load()
	})
}

// post runs f on the executor, unless the opening has ended.
func (o *opening) post(f func()) {
	o.env.Executor.PostFunc(func() {
		if o.done != nil {
			f()
		}
	})
}

// retry runs step after a backoff. In an outage it gives up instead, so that clients learn the reason before they time out.
func (o *opening) retry(what string, err error, step func()) {
	if errors.Is(err, ledger.ErrShutdown) || errors.Is(err, ledger.ErrOutage) {
		o.finish(nil, err)
		return
	}
	o.lastErr = fmt.Errorf("%s: %w", what, err)
	o.log.Debug("opening is delayed", "at", what, "err", err)
	o.env.after(versionedkey.Backoff(o.tries), func() {
		if o.done != nil {
			step()
		}
	})
	o.tries++
}

func (o *opening) load() {
	o.env.Store.Get(o.key, func(item metadata.Item, err error) {
		o.post(func() {
			if err != nil {
				o.retry("list", err, o.load)
				return
			}
			o.loaded(item)
		})
	})
}

func (o *opening) loaded(item metadata.Item) {
	o.info, o.at, o.toClose = ledgerlist.Info{}, 0, nil
	if item.Version == 0 && o.stored.Version != 0 && o.created.ID != 0 {
		// The topic has been deleted meanwhile, and this ledger with it if the list named it already.
		o.env.Bookies.Delete(o.created, ignore)
		o.created, o.maybeListed = ledger.Ref{}, false
	}
	o.stored.Version = item.Version
	if item.Version != 0 {
		info, err := ledgerlist.Decode(item.Value)
		if err != nil {
			o.finish(nil, err)
			return
		}
		o.info = info
	}
	if o.info.Epoch > o.env.Epoch {
		o.finish(nil, fmt.Errorf("%w: epoch %d, ours is %d", logerror.ErrLost, o.info.Epoch, o.env.Epoch))
		return
	}
	loadPages(&o.env, o.key, &o.info, func(err error) {
		switch {
		case o.done == nil:
		case err != nil:
			o.retry("pages", err, o.load)
		default:
			o.before = o.info.Clone()
			o.fence()
		}
	})
}

// fence learns the last entry of the next open ledger.
func (o *opening) fence() {
	for o.at < len(o.info.Ledgers) && o.info.Ledgers[o.at].Closed {
		o.at++
	}
	if o.at == len(o.info.Ledgers) {
		o.create()
		return
	}
	ref := o.info.Ledgers[o.at].Ref()
	o.env.Bookies.Fence(ref, o.env.Epoch, func(found ledger.Extent, err error) {
		o.post(func() { o.fenced(ref, found, err) })
	})
}

func (o *opening) fenced(ref ledger.Ref, found ledger.Extent, err error) {
	switch {
	case errors.Is(err, ledger.ErrFenced):
		o.finish(nil, fmt.Errorf("%w: %w: %s", logerror.ErrLost, err, ref))
	case err != nil:
		// This includes ErrNoLedger. Either a newer owner has dropped the ledger, which the list will show, or the topic's
		// data is lost, which the timeout will report.
		o.retry("fence "+ref.String(), err, o.load)
	default:
		if ref == o.created { // an earlier put of ours was applied after all
			o.created = ledger.Ref{}
		}
		if !o.info.CloseAt(ref.ID, found.Last, cmp.Or(found.Bytes, o.info.Ledgers[o.at].Bytes)) {
			o.toClose = append(o.toClose, fencedLedger{ref, found.Last})
			o.at++
		}
		o.fence()
	}
}

func (o *opening) create() {
	if o.created.ID > o.info.LastID() {
		o.save()
		return
	}
	if o.created.ID != 0 { // an earlier owner has listed a higher id meanwhile, and positions must ascend
		o.env.Bookies.Delete(o.created, ignore)
		o.created = ledger.Ref{}
	}
	o.env.Bookies.Create(o.env.Epoch, 0, func(ref ledger.Ref, err error) {
		o.env.Executor.PostFunc(func() {
			switch {
			case err == nil && o.done == nil:
				o.env.Bookies.Delete(ref, ignore)
			case err == nil:
				o.created = ref
				o.create()
			case o.done != nil:
				o.retry("create", err, o.create)
			}
		})
	})
}

func (o *opening) save() {
	o.info.Epoch = o.env.Epoch
	o.info.AddOpen(o.created)
	if o.opts.Offsets && o.info.Offsets.FirstLedger == 0 && !o.info.HasEntriesBefore(o.created.ID) {
		o.info.Offsets.FirstLedger = o.created.ID
	}
	o.info.DropCompacting()
	o.summary, o.info.Summary = o.info.Summary, nil
	o.info.DateClosed()
	value, pages, err := o.info.Store(o.key, &o.before)
	if err != nil {
		o.finish(nil, err)
		return
	}
	o.maybeListed = true
	o.stored.PutWith(value, pages, func(err error) {
		switch {
		case o.done == nil:
		case errors.Is(err, logerror.ErrConflict):
			o.retry("list", err, o.load)
		case err != nil:
			o.finish(nil, err)
		default:
			o.closeFenced()
			o.listCursors()
		}
	})
}

// closeFenced closes the fenced ledgers in their groups.
func (o *opening) closeFenced() {
	for _, c := range o.toClose {
		o.env.Bookies.Close(c.ref, c.last, ignore)
	}
}

func (o *opening) listCursors() {
	o.env.Store.List(metadata.CursorPrefix(o.key), func(items []metadata.Item, err error) {
		o.post(func() {
			if err != nil {
				o.retry("cursors", err, o.listCursors)
				return
			}
			o.finish(o.build(items), nil)
		})
	})
}

func (o *opening) build(cursors []metadata.Item) *ManagedLedger {
	m := newManagedLedger(o.env, o.opts, o.log, storedLog{key: o.stored, info: o.info, cursors: cursors})
	m.summary = o.summary
	var closed []sharedlog.Segment
	for _, l := range o.info.Ledgers {
		if l.Closed {
			closed = append(closed, sharedlog.SegmentOf(&l))
		}
	}
	m.appender.startLedger(o.created, closed)
	m.list.deleteLedgers()
	m.trimmer.scheduleCheck()
	return m
}

func (o *opening) finish(m *ManagedLedger, err error) {
	if o.done == nil {
		return
	}
	done := o.done
	o.done = nil
	if o.timeout != nil {
		o.timeout.Stop()
	}
	if err != nil {
		o.stored.Stop()
		if o.created != (ledger.Ref{}) && !o.maybeListed {
			o.env.Bookies.Delete(o.created, ignore)
		}
		done(nil, fmt.Errorf("open %s: %w", o.key, err))
		return
	}
	o.log.Info("managed ledger open", "ledger", o.created, "last", m.LastConfirmed(), "fenced", len(o.toClose))
	done(m, nil)
}
