package peerclients

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"geminga/pkg/broker/metastore"
	"geminga/pkg/storage/metadata"
)

const (
	// maxKnown bounds the table. The replicator that has not been seen for longest makes room.
	maxKnown = 1000
	// storeEvery is how often the time at which a replicator was seen is stored again.
	storeEvery = 24 * time.Hour
	// comesBackWithin is how long a client that was turned away may take to connect again.
	comesBackWithin = 5 * time.Second
)

// Key stands for the clients that cannot be told apart when they connect. It is empty for those that are never replicators.
type Key string

// KeyOf takes a client's host:port, its role and the version that it has named.
func KeyOf(address, role, version string) Key {
	// Before Pulsar 3.0 the Java client named only the number of its version.
	if !strings.HasPrefix(version, "Pulsar-Java") && !strings.HasPrefix(version, "2.") {
		return ""
	}
	host, _, _ := net.SplitHostPort(address)
	return Key(fmt.Sprintf("%.16x", sha256.Sum256([]byte(strings.Join([]string{host, role, version}, "\n")))))
}

// Table is safe for concurrent use.
type Table struct {
	meta *metastore.Store
	log  *slog.Logger

	mu    sync.Mutex
	known map[Key]*replicators
}

// replicators are those that share a key.
type replicators struct {
	seen time.Time
	// Other clients with the same key have been turned away, and as many of the next connections are taken for theirs.
	others    int
	othersDue time.Time
}

// New returns an empty table. Changed fills it.
func New(meta *metastore.Store, log *slog.Logger) *Table {
	return &Table{meta: meta, log: log, known: map[Key]*replicators{}}
}

// Guess reports whether a new connection counts as a replicator's.
func (t *Table) Guess(key Key) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.known[key]
	if r == nil {
		return false
	}
	if r.others > 0 && time.Now().Before(r.othersDue) {
		r.others--
		return false
	}
	r.others = 0
	return true
}

// SawOther notes that a connection which counted as a replicator's has another producer, and is closed for that.
func (t *Table) SawOther(key Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.known[key]; r != nil {
		r.others++
		r.othersDue = time.Now().Add(comesBackWithin)
	}
}

// SawReplicator notes that a connection has a replicator's producer. It does not wait for the metadata.
func (t *Table) SawReplicator(key Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.known[key]; r != nil && time.Since(r.seen) < storeEvery {
		return
	}
	now := time.Now()
	t.known[key] = &replicators{seen: now}
	change := metadata.Txn{}.Then(metadata.Put(metadata.PeerClientsPrefix+string(key), strconv.AppendInt(nil, now.UnixMilli(), 10)))
	if len(t.known) > maxKnown {
		oldest := t.oldest()
		delete(t.known, oldest)
		change = change.Then(metadata.Delete(metadata.PeerClientsPrefix + string(oldest)))
	}
	go t.store(key, change)
}

func (t *Table) oldest() (oldest Key) {
	for key, r := range t.known {
		if oldest == "" || r.seen.Before(t.known[oldest].seen) {
			oldest = key
		}
	}
	return oldest
}

func (t *Table) store(key Key, change metadata.Txn) {
	life := t.meta.Life.Context
	ctx, cancel := context.WithTimeout(life, time.Minute)
	defer cancel()
	err := t.meta.Retry(ctx, func(ctx context.Context) error {
		_, err := t.meta.Commit(ctx, change)
		return err
	})
	if err == nil || life.Err() != nil {
		return
	}
	t.log.Warn("the other brokers are not told of a Pulsar's replicator", "reason", err)
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.known[key]; r != nil {
		r.seen = time.Now().Add(-storeEvery) // its next producer stores it again
	}
}

// Changed takes the records below metadata.PeerClientsPrefix from a watch.
func (t *Table) Changed(items []metadata.Item, _ bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, item := range items {
		key := Key(strings.TrimPrefix(item.Key, metadata.PeerClientsPrefix))
		if item.Version == 0 {
			delete(t.known, key)
			continue
		}
		if t.known[key] == nil {
			t.known[key] = &replicators{}
		}
		millis, _ := strconv.ParseInt(string(item.Value), 10, 64) // a record without a time is the first to make room
		t.known[key].seen = time.UnixMilli(millis)
	}
}
