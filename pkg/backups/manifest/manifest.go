package manifest

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/recordcodec"
)

// Version is that of the format. A build refuses a backup with a higher one. Builds that write version 1 would share and extend
// the objects of the newest backup without knowing which history has taken it.
const Version = 2

// Errors of reading a backup.
var (
	ErrNoBackup    = errors.New("the store has no such backup")
	ErrLaterFormat = errors.New("the backup was written by a later build")
)

const (
	backupsPrefix  = "backups/"
	summarySuffix  = ".json"
	manifestSuffix = ".manifest"
)

// Summary describes a backup.
type Summary struct {
	Version     int       `json:"version"`
	ID          string    `json:"id"`
	Cluster     string    `json:"cluster"` // its UUID, or whichever id names its folders
	ClusterName string    `json:"clusterName"`
	Time        time.Time `json:"time"` // of the cut
	Partitions  int       `json:"partitions"`
	Bytes       int64     `json:"bytes"`    // of all messages
	NewBytes    int64     `json:"newBytes"` // that this backup has uploaded
	SHA256      string    `json:"manifestSha256"`
	Warnings    []string  `json:"warnings,omitempty"`
	// TakenBy is the cluster that has taken the backup, if Cluster has adopted that one and has moved the backup to another store.
	TakenBy string `json:"takenBy,omitempty"`
	// MissingLedgers counts those that could not be read when the backup was taken. Missing has the first of them.
	MissingLedgers int    `json:"missingLedgers,omitempty"`
	Missing        []Loss `json:"missing,omitempty"`
}

// NewID returns the id of a backup that begins now. Ids sort by time.
func NewID(now time.Time) string {
	return strings.Replace(now.UTC().Format("20060102-150405.000"), ".", "-", 1) + strings.ToLower(rand.Text()[:4])
}

func (s *Summary) key(suffix string) string { return backupsPrefix + s.Cluster + "/" + s.ID + suffix }

// Manifest is the content of a backup. It is stored as JSON in gzip.
type Manifest struct {
	// LastLedger is the highest ledger id that the cluster had given out.
	LastLedger ledger.ID `json:"lastLedger"`
	// Lists are those of topics, packages and coordinators, by their keys. All their ledgers are closed and have a Copy.
	Lists map[string]*ledgerlist.Info `json:"lists"`
	// Records are all other keys with their values. Cursors have their state in them.
	Records map[string][]byte `json:"records"`
	// Committing are the transactions of Kafka's producers that are committed, and whose end may not have reached their groups.
	Committing []keyspace.KafkaTransaction `json:"committing,omitempty"`
	// KafkaNamespace is that of the topics which ACLs name without one. It is empty in version 1.
	KafkaNamespace string `json:"kafkaNamespace,omitempty"`
	// Missing are the series that the lists name, and that were not whole in the store when the backup was taken.
	Missing []archive.Series `json:"missing,omitempty"`
}

// LedgersOf yields the ledgers of a list that have entries, the compacted one too.
func LedgersOf(list *ledgerlist.Info) iter.Seq[ledgerlist.Ledger] {
	return func(yield func(ledgerlist.Ledger) bool) {
		for _, l := range list.Ledgers {
			if !yield(l) {
				return
			}
		}
		if c := list.Compacted; c != nil && c.Entries > 0 {
			yield(c.Ledger())
		}
	}
}

// Ledgers returns those of all lists.
func (m *Manifest) Ledgers() (all []ledgerlist.Ledger) {
	for _, key := range slices.Sorted(maps.Keys(m.Lists)) {
		all = slices.AppendSeq(all, LedgersOf(m.Lists[key]))
	}
	return all
}

// MissingSet returns Missing as a set.
func (m *Manifest) MissingSet() map[archive.Series]bool {
	set := map[archive.Series]bool{}
	for _, series := range m.Missing {
		set[series] = true
	}
	return set
}

// ChangeCopies changes the Copy of every ledger.
func (m *Manifest) ChangeCopies(change func(*ledgerlist.Copy)) {
	for _, list := range m.Lists {
		for i := range list.Ledgers {
			change(&list.Ledgers[i].Copy)
		}
		if c := list.Compacted; c != nil && c.Entries > 0 {
			change(&c.Copy)
		}
	}
	for i, series := range m.Missing {
		c := ledgerlist.Copy{Cluster: series.Cluster}
		change(&c)
		m.Missing[i].Cluster = c.Cluster
	}
}

func decode(key string, data []byte, value any) error {
	if err := recordcodec.DecompressJSON(data, value); err != nil {
		return fmt.Errorf("%w: %s: %w", archive.ErrDamaged, key, err)
	}
	return nil
}

func digest(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// Write stores the manifest of a backup, and notes its checksum in the summary. Publish must follow.
func Write(ctx context.Context, store objectstore.Store, s *Summary, m *Manifest) error {
	data, err := recordcodec.CompressJSON(m)
	if err != nil {
		return err
	}
	s.SHA256 = digest(data)
	return archive.PutVerified(ctx, store, s.key(manifestSuffix), data)
}

// Publish makes a backup exist.
func Publish(ctx context.Context, store objectstore.Store, s *Summary) error {
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return archive.PutVerified(ctx, store, s.key(summarySuffix), data)
}

// Read returns the manifest of a backup.
func Read(ctx context.Context, store objectstore.Store, s *Summary) (*Manifest, error) {
	if s.Version > Version {
		return nil, fmt.Errorf("%w: %s has format %d, and this build reads %d", ErrLaterFormat, s.ID, s.Version, Version)
	}
	data, err := objectstore.ReadAll(ctx, store, s.key(manifestSuffix))
	if err != nil {
		return nil, err
	}
	if digest(data) != s.SHA256 {
		return nil, fmt.Errorf("%w: %s has a wrong checksum", archive.ErrDamaged, s.key(manifestSuffix))
	}
	m := &Manifest{}
	return m, decode(s.key(manifestSuffix), data, m)
}

// Delete removes a backup. The objects of its ledgers are left to the collector.
func Delete(ctx context.Context, store objectstore.Store, s *Summary) error {
	if err := store.Delete(ctx, s.key(summarySuffix)); err != nil {
		return err
	}
	return store.Delete(ctx, s.key(manifestSuffix))
}

func unfinishedKey(cluster string) string { return backupsPrefix + cluster + "/unfinished" }

// WriteUnfinished notes the ledgers that a backup has uploaded so far, and returns the checksum of the note. With none it removes
// the note.
func WriteUnfinished(ctx context.Context, store objectstore.Store, cluster string, ledgers []ledgerlist.Ledger) (string, error) {
	if len(ledgers) == 0 {
		return "", store.Delete(ctx, unfinishedKey(cluster))
	}
	data, err := recordcodec.CompressJSON(ledgers)
	if err != nil {
		return "", err
	}
	return digest(data), store.Put(ctx, unfinishedKey(cluster), data)
}

// ReadUnfinished returns what WriteUnfinished has noted. A damaged note has no ledgers, which only costs uploads.
func ReadUnfinished(ctx context.Context, store objectstore.Store, cluster string) (_ []ledgerlist.Ledger, checksum string, _ error) {
	data, err := objectstore.ReadAll(ctx, store, unfinishedKey(cluster))
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil, "", nil
	}
	if err != nil {
		return nil, "", err
	}
	var ledgers []ledgerlist.Ledger
	if decode(unfinishedKey(cluster), data, &ledgers) != nil {
		ledgers = nil
	}
	return ledgers, digest(data), nil
}
