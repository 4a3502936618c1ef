package backup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// The gate is what every broker does for a backup that any of them takes: it keeps the ledgers that the backup still has to read,
// and pauses for the moment of its cut. It learns of both by watching the lease of backups.
//
// Nothing relies on a broker having heard in time. The backup checks its cut, and makes another if that is not consistent or if a
// ledger is gone. A broker that hears no more of the backup goes on by itself.

// The keys.
const (
	LeaseKey       = metadata.BackupPrefix + "lease"
	DeferredPrefix = metadata.BackupPrefix + "deferred/"
)

const (
	// MaxPause is the longest that one pause delays transactions.
	MaxPause = 10 * time.Second
	// keepFor is how long ledgers are kept after the last renewal of the lease.
	keepFor = time.Minute
)

// Lease is the value of LeaseKey. Its holder alone takes backups, restores, and deletes objects.
type Lease struct {
	Holder string `json:"holder"`
	// KeepLedgers asks that no ledger be deleted.
	KeepLedgers bool `json:"keepLedgers,omitempty"`
	// Pause names a pause in which no transaction is decided and no ledger is trimmed. It is empty if there is none.
	Pause string `json:"pause,omitempty"`
}

// Gate is the view of one broker. Its zero value knows of no backup; its methods may be called from any goroutine.
type Gate struct {
	state atomic.Pointer[state]
}

type state struct {
	pause                  string
	pausedUntil, keepUntil time.Time
}

// Changed takes the item of LeaseKey from a watch.
func (g *Gate) Changed(item metadata.Item) {
	var lease Lease
	if item.Version == 0 || json.Unmarshal(item.Value, &lease) != nil || !lease.KeepLedgers {
		g.state.Store(nil)
		return
	}
	next := &state{pause: lease.Pause, keepUntil: time.Now().Add(keepFor)}
	if before := g.state.Load(); before != nil && before.pause == lease.Pause {
		next.pausedUntil = before.pausedUntil
	} else if lease.Pause != "" {
		next.pausedUntil = time.Now().Add(MaxPause)
	}
	g.state.Store(next)
}

// Paused reports that a backup is making its cut.
func (g *Gate) Paused() bool {
	s := g.state.Load()
	return s != nil && time.Now().Before(s.pausedUntil)
}

func (g *Gate) keepsLedgers() bool {
	s := g.state.Load()
	return s != nil && time.Now().Before(s.keepUntil)
}

// Guard returns bookies that note a ledger below DeferredPrefix instead of deleting it, while a backup runs.
func (g *Gate) Guard(bookies sharedlog.Bookies, store metastore.Async) sharedlog.Bookies {
	return &gatedBookies{bookies, g, store}
}

type gatedBookies struct {
	sharedlog.Bookies
	gate  *Gate
	store metastore.Async
}

func (b *gatedBookies) Delete(ref ledger.Ref, done func(error)) {
	if !b.gate.keepsLedgers() {
		b.Bookies.Delete(ref, done)
		return
	}
	key := fmt.Sprintf("%s%d/%d", DeferredPrefix, ref.Group, ref.ID)
	b.store.Commit(metadata.Txn{}.Then(metadata.Put(key, nil)), func(out metadata.Outcome, err error) { done(cmp.Or(err, out.Err)) })
}

// Replicas passes on the size of a group, which stats ask the bookies for.
func (b *gatedBookies) Replicas(group ledger.GroupID) int {
	if bookies, ok := b.Bookies.(interface{ Replicas(ledger.GroupID) int }); ok {
		return bookies.Replicas(group)
	}
	return 1
}

// Deferred returns the ledger that a key below DeferredPrefix names.
func Deferred(key string) (ref ledger.Ref, _ error) {
	_, err := fmt.Sscanf(key, DeferredPrefix+"%d/%d", &ref.Group, &ref.ID)
	return ref, err
}
