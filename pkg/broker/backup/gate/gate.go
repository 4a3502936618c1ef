package gate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"geminga/pkg/messaging/managedledger/sharedlog"
	"geminga/pkg/messaging/managedledger/versionedkey"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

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
func (g *Gate) Guard(bookies sharedlog.Bookies, store versionedkey.Store) sharedlog.Bookies {
	return &guarded{bookies, g, store}
}

type guarded struct {
	sharedlog.Bookies
	gate  *Gate
	store versionedkey.Store
}

func (b *guarded) Delete(ref ledger.Ref, done func(error)) {
	if !b.gate.keepsLedgers() {
		b.Bookies.Delete(ref, done)
		return
	}
	key := fmt.Sprintf("%s%d/%d", DeferredPrefix, ref.Group, ref.ID)
	b.store.Commit(metadata.Txn{}.Then(metadata.Put(key, nil)), func(out metadata.Outcome, err error) { done(cmp.Or(err, out.Err)) })
}

// Replicas passes on the size of a group, which stats ask the bookies for.
func (b *guarded) Replicas(group ledger.GroupID) int {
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
