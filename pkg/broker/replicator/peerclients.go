package replicator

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

	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// PeerClients knows which connections come from the replicators of a Pulsar, so that those can be told another limit of message
// size than clients.
//
// Pulsar's replicator drops, without an error, each entry that its own metadata takes past the size which the other side has
// announced. A chunk is always such an entry. Clients must not be told more than the real limit, because they fill their chunks up
// to it. But the size is announced in answer to CONNECT, where a replicator looks like any Java client: only its producer's name
// tells it apart, later.
//
// So a broker guesses by the client's address, role and version. When a producer shows that the guess was wrong, its connection is
// closed before it can send, and the client's next one gets the right answer. What is learnt is stored for all brokers, since a
// replicator that reconnects to a broker which guesses wrong would go by that broker's limit until its next attempt.

const (
	// maxKnown bounds the table. The replicator that has not been seen for longest makes room.
	maxKnown = 1000
	// storeEvery is how often the time at which a replicator was seen is stored again.
	storeEvery = 24 * time.Hour
	// comesBackWithin is how long a client that was turned away may take to connect again.
	comesBackWithin = 5 * time.Second
)

// PeerKey stands for the clients that cannot be told apart when they connect. It is empty for those that are never replicators.
type PeerKey string

// PeerKeyOf takes a client's host:port, its role and the version that it has named.
func PeerKeyOf(address, role, version string) PeerKey {
	// Before Pulsar 3.0 the Java client named only the number of its version.
	if !strings.HasPrefix(version, "Pulsar-Java") && !strings.HasPrefix(version, "2.") {
		return ""
	}
	host, _, _ := net.SplitHostPort(address)
	return PeerKey(fmt.Sprintf("%.16x", sha256.Sum256([]byte(strings.Join([]string{host, role, version}, "\n")))))
}

// PeerClients is safe for concurrent use.
type PeerClients struct {
	meta *metastore.Store
	log  *slog.Logger

	mu    sync.Mutex
	known map[PeerKey]*replicators
}

// replicators are those that share a key.
type replicators struct {
	seen time.Time
	// Other clients with the same key have been turned away, and as many of the next connections are taken for theirs.
	others    int
	othersDue time.Time
}

// NewPeerClients returns an empty table. Changed fills it.
func NewPeerClients(meta *metastore.Store, log *slog.Logger) *PeerClients {
	return &PeerClients{meta: meta, log: log, known: map[PeerKey]*replicators{}}
}

// Guess reports whether a new connection counts as a replicator's.
func (t *PeerClients) Guess(key PeerKey) bool {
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
func (t *PeerClients) SawOther(key PeerKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.known[key]; r != nil {
		r.others++
		r.othersDue = time.Now().Add(comesBackWithin)
	}
}

// SawReplicator notes that a connection has a replicator's producer. It does not wait for the metadata.
func (t *PeerClients) SawReplicator(key PeerKey) {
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

func (t *PeerClients) oldest() (oldest PeerKey) {
	for key, r := range t.known {
		if oldest == "" || r.seen.Before(t.known[oldest].seen) {
			oldest = key
		}
	}
	return oldest
}

func (t *PeerClients) store(key PeerKey, change metadata.Txn) {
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
func (t *PeerClients) Changed(items []metadata.Item, _ bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, item := range items {
		key := PeerKey(strings.TrimPrefix(item.Key, metadata.PeerClientsPrefix))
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
