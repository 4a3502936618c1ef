package backup

import (
	"context"
	"errors"
	"slices"
	"strings"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// A store may also have backups of another history of this cluster, in which the same ledger ids name other messages. So a backup
// builds only on what the metadata vouches for. That goes back with a rollback, and knows nothing of what a clone does.
const (
	// takenPrefix has a key for the id of each backup that this history has taken.
	takenPrefix = metadata.BackupPrefix + "taken/"
	// unfinishedPrefix has the checksum of the note that its last unfinished backup has left, by store.
	unfinishedPrefix = metadata.BackupPrefix + "unfinished/"
)

func (s *Service) noteTaken(ctx context.Context, id string) error {
	return s.put(ctx, takenPrefix+id, nil)
}

func (s *Service) put(ctx context.Context, key string, value []byte) error {
	return s.env.Metadata.Retry(ctx, func(ctx context.Context) error {
		_, err := s.env.Metadata.Commit(ctx, metadata.Txn{}.Then(metadata.Put(key, value)))
		return err
	})
}

// history has the ids of the backups that this history has taken.
type history map[string]bool

func (s *Service) readHistory(ctx context.Context) (history, error) {
	items, err := s.env.Metadata.List(ctx, takenPrefix)
	taken := history{}
	for _, item := range items {
		taken[strings.TrimPrefix(item.Key, takenPrefix)] = true
	}
	return taken, err
}

// isOther reports that a backup in the cluster's own folder was taken by a copy of the cluster. Older builds have left no proof,
// so theirs count as its own.
func (h history) isOther(b *manifest.Summary) bool {
	return b.Version > 1 && b.TakenBy == "" && !h[b.ID]
}

// isOwn reports that this history has taken a backup.
func (h history) isOwn(b *manifest.Summary, p *tiering.Place) bool {
	return b.Cluster == p.Cluster && b.TakenBy == "" && !h.isOther(b)
}

// earlier is what this history has put into a store for its backups.
type earlier struct {
	cluster string
	// fromBookies are the ledgers that backups have read from the bookies.
	fromBookies map[ledger.ID]ledgerlist.Ledger
	// copied are the series that they have brought from elsewhere.
	copied map[archive.Series]ledgerlist.Ledger
	// unfinished says that the store has a note of an unfinished backup.
	unfinished bool
}

func (e *earlier) add(l ledgerlist.Ledger) {
	switch series := archive.SeriesOf(&l); {
	case series.Cluster != e.cluster:
	case l.Copy.Of == "" && l.Entries >= e.fromBookies[l.ID].Entries:
		e.fromBookies[l.ID] = l
	case l.Copy.Of != "" && l.Entries >= e.copied[series].Entries:
		e.copied[series] = l
	}
}

// readEarlier takes the newest backup, and one that has not been finished. If the newest is damaged, the next uploads everything.
func (s *Service) readEarlier(ctx context.Context, p *tiering.Place) (*earlier, error) {
	e := &earlier{cluster: p.Cluster, fromBookies: map[ledger.ID]ledgerlist.Ledger{}, copied: map[archive.Series]ledgerlist.Ledger{}}
	ledgers, err := s.newestLedgers(ctx, p)
	if err != nil {
		return nil, err
	}
	unfinished, checksum, err := manifest.ReadUnfinished(ctx, p, p.Cluster)
	if err != nil {
		return nil, err
	}
	vouched, err := s.env.Metadata.Get(ctx, unfinishedPrefix+metadata.Escape(p.Name))
	if string(vouched.Value) == checksum {
		ledgers = append(ledgers, unfinished...)
	}
	e.unfinished = checksum != ""
	for _, l := range ledgers {
		l.Copy.Store = p.Name
		e.add(l)
	}
	return e, err
}

func (s *Service) newestLedgers(ctx context.Context, p *tiering.Place) ([]ledgerlist.Ledger, error) {
	taken, err := s.readHistory(ctx)
	if err != nil {
		return nil, err
	}
	folder, err := manifest.List(ctx, p, p.Cluster)
	own := slices.DeleteFunc(folder.Backups, func(b manifest.Summary) bool { return !taken[b.ID] })
	if err != nil || len(own) == 0 {
		return nil, err
	}
	m, err := readBackup(ctx, p, &own[len(own)-1])
	switch {
	case archive.IsDamage(err), errors.Is(err, manifest.ErrNoBackup):
		return nil, nil
	case err != nil:
		return nil, err
	}
	missing := m.MissingSet()
	return slices.DeleteFunc(m.Ledgers(), func(l ledgerlist.Ledger) bool { return missing[archive.SeriesOf(&l)] }), nil
}

func readBackup(ctx context.Context, store objectstore.Store, s *manifest.Summary) (*manifest.Manifest, error) {
	if err := manifest.ReadSummary(ctx, store, s); err != nil {
		return nil, err
	}
	return manifest.Read(ctx, store, s)
}

// writeUnfinished notes the ledgers that a backup has uploaded so far. With none it removes the note.
func (s *Service) writeUnfinished(ctx context.Context, p *tiering.Place, ledgers []ledgerlist.Ledger) error {
	checksum, err := manifest.WriteUnfinished(ctx, p, p.Cluster, ledgers)
	if err != nil {
		return err
	}
	return s.put(ctx, unfinishedPrefix+metadata.Escape(p.Name), []byte(checksum))
}
