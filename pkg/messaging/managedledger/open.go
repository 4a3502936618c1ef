package managedledger

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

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
	stored  versionedKey
	done    func(*ManagedLedger, error)
	timeout *executor.Timer
	tries   int
	lastErr error // why the last attempt failed

	info        Info
	at          int // next ledger of info to look at
	toClose     []fencedLedger
	created     ledger.Ref // the new ledger; kept when the opening starts again
	maybeListed bool       // created may be in the list
	summary     []byte
	names       []string
	listed      map[string]metadata.Item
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
	o.stored = versionedKey{store: env.Store, executor: env.Executor, key: key}
	env.Executor.PostFunc(func() {
		if err := opts.Validate(); err != nil {
			o.finish(nil, err)
			return
		}
		o.timeout = env.after(opts.OpenTimeout, func() { o.finish(nil, timeoutError(opts.OpenTimeout, o.lastErr)) })
		o.load()
	})
}

// timeoutError is the error of an opening that has timed out. lastErr is nil if its last attempt got no answer.
func timeoutError(limit time.Duration, lastErr error) error {
	if lastErr == nil {
		return fmt.Errorf("no answer within %s: %w", limit, ledger.ErrUnknown)
	}
	return fmt.Errorf("tried for %s: %w: %w", limit, ledger.ErrUnknown, lastErr)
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
	o.env.after(backoff(o.tries), func() {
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
	o.info, o.at, o.toClose = Info{}, 0, nil
	if item.Version == 0 && o.stored.version != 0 && o.created.ID != 0 {
		// The topic has been deleted meanwhile, and this ledger with it if the list named it already.
		o.env.Bookies.Delete(o.created, ignore)
		o.created, o.maybeListed = ledger.Ref{}, false
	}
	o.stored.version = item.Version
	if item.Version != 0 {
		info, err := DecodeInfo(item.Value)
		if err != nil {
			o.finish(nil, err)
			return
		}
		o.info = info
	}
	if o.info.Epoch > o.env.Epoch {
		o.finish(nil, fmt.Errorf("%w: epoch %d, ours is %d", ErrLost, o.info.Epoch, o.env.Epoch))
		return
	}
	o.fence()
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
	ref := o.info.Ledgers[o.at].ref()
	o.env.Bookies.Fence(ref, o.env.Epoch, func(last ledger.EntryID, err error) {
		o.post(func() { o.fenced(ref, last, err) })
	})
}

func (o *opening) fenced(ref ledger.Ref, last ledger.EntryID, err error) {
	switch {
	case errors.Is(err, ledger.ErrFenced):
		o.finish(nil, fmt.Errorf("%w: %w: %s", ErrLost, err, ref))
	case err != nil:
		// This includes ErrNoLedger. Either a newer owner has dropped the ledger, which the list will show, or the topic's
		// data is lost, which the timeout will report.
		o.retry("fence "+ref.String(), err, o.load)
	default:
		if ref == o.created { // an earlier put of ours was applied after all
			o.created = ledger.Ref{}
		}
		if !o.info.closeAt(ref.ID, last, o.info.Ledgers[o.at].Bytes) {
			o.toClose = append(o.toClose, fencedLedger{ref, last})
			o.at++
		}
		o.fence()
	}
}

func (o *opening) create() {
	if o.created.ID > o.info.lastID() {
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
	o.info.addOpen(o.created)
	if o.opts.Offsets && o.info.Offsets.FirstLedger == 0 && !o.info.hasEntriesBefore(o.created.ID) {
		o.info.Offsets.FirstLedger = o.created.ID
	}
	o.info.dropCompacting()
	o.summary, o.info.Summary = o.info.Summary, nil
	o.info.dateClosed()
	value, err := o.info.Encode()
	if err != nil {
		o.finish(nil, err)
		return
	}
	o.maybeListed = true
	o.stored.put(value, func(err error) {
		switch {
		case o.done == nil:
		case errors.Is(err, errConflict):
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
			o.listed = make(map[string]metadata.Item, len(items))
			for _, item := range items {
				if name, ok := metadata.CursorName(item.Key); ok {
					o.names, o.listed[name] = append(o.names, name), item
				}
			}
			o.finish(o.build(), nil)
		})
	})
}

func (o *opening) build() *ManagedLedger {
	m := newManagedLedger(o.env, o.opts, o.log, o.stored, o.info)
	m.cursors.durable, m.cursors.listed, m.summary = o.names, o.listed, o.summary
	var closed []segment
	for _, l := range o.info.Ledgers {
		if l.Closed {
			closed = append(closed, segment{ref: l.ref(), entries: l.Entries, bytes: l.Bytes})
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
		o.stored.stop()
		if o.created != (ledger.Ref{}) && !o.maybeListed {
			o.env.Bookies.Delete(o.created, ignore)
		}
		done(nil, fmt.Errorf("open %s: %w", o.key, err))
		return
	}
	o.log.Info("managed ledger open", "ledger", o.created, "last", m.LastConfirmed(), "fenced", len(o.toClose))
	done(m, nil)
}
