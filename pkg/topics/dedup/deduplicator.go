package dedup

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

const (
	replayCursor  = "geminga.dedup.replay" // replays the log while the topic opens
	snapshotRetry = time.Second
)

// Env is what a Deduplicator needs from its topic.
type Env struct {
	Ledger   *managedledger.Env // has the topic's executor, its owner's epoch and the metadata
	TopicKey string
	Log      *managedledger.ManagedLedger
	Logger   *slog.Logger
	Running  func() bool // the topic is open and not closing
}

// Deduplicator makes a topic's dedupState durable, as Pulsar's MessageDeduplication does: it writes snapshots to the
// metadata, one at a time, and recovers from the last snapshot and the entries after it. It runs on the topic's executor.
type Deduplicator struct {
	env  Env
	opts *Options

	state        *state
	unsaved      int64 // entries since the last snapshot
	lastSnapshot time.Time
	retryAt      time.Time // after a failed write, no snapshot starts before this
	version      int64     // of the snapshot's metadata key
	writing      bool
	afterWrite   func() // called once, when the write in flight has ended
}

// New returns one that must be recovered before its use. The options must never change.
func New(env Env, o *Options) *Deduplicator {
	return &Deduplicator{env: env, opts: o}
}

// Configure replaces the options.
func (d *Deduplicator) Configure(o *Options) { d.opts = o }

// Connect returns the state of a producer's name. Its Disconnect must follow.
func (d *Deduplicator) Connect(name, clientVersion string) *Producer {
	return d.state.connect(name, clientVersion)
}

// LastSequenceID returns what a producer is told when it connects.
func (d *Deduplicator) LastSequenceID(p *Producer) int64 { return d.state.lastSequenceID(p) }

// Send is an entry with the numbers that its producer has sent beside it.
type Send struct {
	Entry             []byte
	SequenceID        uint64
	HighestSequenceID uint64 // 0: not set
	Messages          int32
}

// Admit reports whether an entry is a duplicate. If it is none, it counts as in flight until the ticket's Stored.
func (d *Deduplicator) Admit(p *Producer, s Send) (_ Ticket, duplicate bool) {
	return d.state.admit(p, s)
}

// Writing reports that a snapshot is being written.
func (d *Deduplicator) Writing() bool { return d.writing }

// Recover loads the snapshot and replays the entries after it.
func (d *Deduplicator) Recover(done func(error)) {
	d.state, d.lastSnapshot = newState(), time.Now()
	d.readSnapshot(func(it metadata.Item, err error) {
		if err != nil {
			done(err)
			return
		}
		d.load(it, done)
	})
}

func (d *Deduplicator) readSnapshot(done func(metadata.Item, error)) {
	d.env.Ledger.Store.Get(metadata.DedupKey(d.env.TopicKey), func(it metadata.Item, err error) {
		d.env.Ledger.Executor.PostFunc(func() { done(it, err) })
	})
}

func (d *Deduplicator) load(snapshot metadata.Item, done func(error)) {
	d.version = snapshot.Version
	if snapshot.Version != 0 {
		if err := d.state.decode(snapshot.Value); err != nil {
			d.env.Logger.Warn("deduplication snapshot is damaged, reading the whole topic instead", "error", err)
			d.state, d.lastSnapshot = newState(), time.Now()
		}
	}
	d.env.Log.Hold(d.state.position)
	last := d.env.Log.LastConfirmed()
	if last.Entry == ledger.NoEntry || !d.state.position.Less(last) {
		d.state.position = last
		done(nil)
		return
	}
	d.env.Log.OpenCursor(cursor.Options{
		Name: replayCursor, Initial: d.state.position, Executor: d.env.Ledger.Executor,
	}, func(c *cursor.Cursor, err error) {
		if err != nil {
			done(err)
			return
		}
		d.replay(c, done)
	})
}

func (d *Deduplicator) replay(c *cursor.Cursor, done func(error)) {
	if !c.HasMore() {
		d.state.position = d.env.Log.LastConfirmed()
		c.Close(done)
		return
	}
	c.Read(ledger.Limits{Entries: 1000, Bytes: 4 << 20}, func(entries []ledger.Entry, err error) {
		now := time.Now()
		for i := range entries {
			d.state.recovered(entries[i].Payload.Data, now)
			d.unsaved++
			entries[i].Payload.Release()
		}
		if err != nil {
			c.Close(func(error) { done(err) })
			return
		}
		d.replay(c, done)
	})
}

// EntriesStored counts n new entries, up to last, and starts a snapshot when one is due.
func (d *Deduplicator) EntriesStored(n int64, last ledger.Position, now time.Time) {
	d.state.position = last
	d.unsaved += n
	if d.unsaved >= int64(d.opts.EntriesInterval) || now.Sub(d.lastSnapshot) >= d.opts.SnapshotInterval {
		d.writeSnapshot(now)
	}
}

// writeSnapshot starts a write, unless one is in flight, nothing has changed, or one has just failed.
func (d *Deduplicator) writeSnapshot(now time.Time) {
	if d.writing || d.unsaved == 0 || now.Before(d.retryAt) {
		return
	}
	d.state.removeInactive(now.Add(-d.opts.ProducerInactivityTimeout))
	entries, position := d.unsaved, d.state.position
	d.writing, d.unsaved, d.lastSnapshot = true, 0, now
	key := metadata.DedupKey(d.env.TopicKey)
	value := d.state.encode(now, d.opts.MaxProducers)
	txn := metadata.Txn{}.If(key, d.version).Then(metadata.Put(key, value))
	d.commit(txn, func(o metadata.Outcome, err error) {
		d.env.Ledger.Executor.PostFunc(func() { d.committed(entries, position, o, err) })
	})
}

// commit commits a snapshot. A commit with an unknown outcome may still be applied after the topic was deleted, and would
// make a new topic of that name drop messages. Versions never repeat, so only the first snapshot, conditional on there
// being none, can do that. It is therefore also conditional on the topic's record.
func (d *Deduplicator) commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	store := d.env.Ledger.Store
	if d.version != 0 {
		store.Commit(txn, done)
		return
	}
	store.Get(d.env.TopicKey, func(record metadata.Item, err error) {
		if err == nil {
			err = checkOwner(record, d.env.Ledger.Epoch)
		}
		if err != nil {
			done(metadata.Outcome{}, err)
			return
		}
		store.Commit(txn.If(d.env.TopicKey, record.Version), done)
	})
}

// checkOwner returns an error unless a topic's record was written by the owner with that epoch.
func checkOwner(record metadata.Item, epoch ledger.Epoch) error {
	if record.Version == 0 {
		return logerror.ErrLost
	}
	info, err := ledgerlist.Decode(record.Value)
	if err == nil && info.Epoch != epoch {
		err = fmt.Errorf("%w: epoch %d", logerror.ErrLost, info.Epoch)
	}
	return err
}

// committed handles the outcome of a write. After a failure it reads the key's version again: a late snapshot of a
// previous owner does no harm, but changes the version.
func (d *Deduplicator) committed(entries int64, position ledger.Position, o metadata.Outcome, err error) {
	if err == nil && o.Err == nil {
		d.version = o.Versions[0]
		d.env.Log.Hold(position) // the next owner replays the entries after it
		d.writeEnded()
		return
	}
	d.unsaved += entries
	d.retryAt = time.Now().Add(snapshotRetry)
	d.env.Logger.Debug("deduplication snapshot not written", "error", errors.Join(err, o.Err))
	d.readSnapshot(func(it metadata.Item, err error) {
		if err == nil {
			d.version = it.Version
		}
		d.writeEnded()
	})
}

func (d *Deduplicator) writeEnded() {
	d.writing = false
	if f := d.afterWrite; f != nil {
		d.afterWrite = nil
		f()
	}
}

// SnapshotNow tries to write a snapshot, so that the ledgers held for replay can be trimmed. d may be nil. then is not
// called if the topic closes first.
func (d *Deduplicator) SnapshotNow(then func()) {
	if d == nil {
		then()
		return
	}
	d.whenIdle(func() {
		d.writeSnapshot(time.Now())
		d.whenIdle(then)
	})
}

// whenIdle calls then once no write is in flight, unless the topic closes first.
func (d *Deduplicator) whenIdle(then func()) {
	switch {
	case !d.env.Running():
	case d.writing:
		earlier := d.afterWrite
		d.afterWrite = func() {
			if earlier != nil {
				earlier()
			}
			d.whenIdle(then)
		}
	default:
		then()
	}
}

// Close waits for the write in flight. With save it then writes a last snapshot, so that the next owner has little to
// replay.
func (d *Deduplicator) Close(save bool, done func()) {
	d.afterWrite = func() {
		if save {
			d.writeSnapshot(time.Now())
		}
		if d.writing {
			d.afterWrite = done
			return
		}
		done()
	}
	if !d.writing {
		d.writeEnded()
	}
}
