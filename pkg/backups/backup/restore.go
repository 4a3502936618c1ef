package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/restore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// Restored is what a restore has brought back.
type Restored struct {
	Partitions int      `json:"partitions"`
	Bytes      int64    `json:"bytes"`
	Notes      []string `json:"notes,omitempty"`
}

func (s *Service) plan(ctx context.Context, r *Request, b *opened) (*restore.Plan, error) {
	lastLedgers, err := tiering.LastLedgers(ctx, b.place)
	if err != nil {
		return nil, err
	}
	taken, err := s.readHistory(ctx)
	if err != nil {
		return nil, err
	}
	now, err := cut.ReadMetadata(ctx, s.env.Metadata)
	if err != nil {
		return nil, err
	}
	return restore.New(&restore.Input{
		Table: s.env.State, Request: r.Request, Backup: b.summary, Manifest: b.manifest, Store: b.place.Name, Cluster: now,
		OwnBackup: taken.isOwn(b.summary, b.place), LastLedgers: lastLedgers, ClusterName: s.env.ClusterName,
		Home: s.env.KafkaNamespace, Now: time.Now(),
	})
}

func (s *Service) restore(ctx context.Context, l *lease, r *Request, p *progress, result *Result) error {
	if err := s.env.Stores.CheckBrokers(); err != nil {
		return err
	}
	p.begin(step{text: "reading the manifest"})
	b, err := s.open(ctx, r)
	if err != nil {
		return err
	}
	plan, err := s.plan(ctx, r, b)
	if err != nil {
		return err
	}
	p.begin(step{text: "looking for the objects"})
	if err := s.hold(ctx, b, plan); err != nil {
		return err
	}
	missing, err := s.findMissing(ctx, b, plan, p)
	if err != nil {
		return err
	}
	if err := s.commit(ctx, l, plan.Txns, p); err != nil {
		return err
	}
	p.begin(step{text: "giving the topics to brokers", total: int64(len(plan.Partitions))})
	jobs.All(len(plan.Partitions), func(i int) {
		_ = s.env.Locate(ctx, plan.Partitions[i]) // otherwise its first client does that
		p.add(1)
	})
	s.env.Logger.Info("backup restored", "id", b.summary.ID, "only", r.Only, "as", r.As, "partitions", len(plan.Partitions))
	notes := slices.Concat(b.summary.Warnings, plan.Notes, s.afterRestore(ctx, b, plan.Ledgers))
	result.Backup, result.Restored, result.Missing = b.summary, &Restored{len(plan.Partitions), plan.Bytes, notes}, missing
	if len(missing) > 0 {
		_, _ = s.check(ctx, isAmong(missing), p) // it records the losses; if it fails, the next one does
	}
	return incomplete("the restore", missing)
}

// hold makes the cluster that owns the restored objects keep them.
func (s *Service) hold(ctx context.Context, b *opened, plan *restore.Plan) error {
	place, err := s.env.Stores.Recognize(ctx, b.place.Name)
	if err != nil {
		return err
	}
	if err := s.env.Stores.History.RaiseLedgerCounter(ctx, plan.LeastLedger); err != nil {
		return err
	}
	if _, err := s.env.Stores.History.Claim(ctx, place); err != nil {
		return err
	}
	series := make([]archive.Series, len(plan.Ledgers))
	for i := range plan.Ledgers {
		series[i] = archive.SeriesOf(&plan.Ledgers[i])
	}
	if err := manifest.WriteHolds(ctx, place, place.Cluster, series); err != nil {
		return err
	}
	return manifest.ReadSummary(ctx, place, b.summary) // its cluster has not pruned it before the hold was there
}

// findMissing returns the restored ledgers that the store lacks, or that are known to be damaged, and that no other copy has. They
// are restored all the same: their readers wait, and skip nothing, until the objects are back or an operator accepts the loss.
func (s *Service) findMissing(ctx context.Context, b *opened, plan *restore.Plan, p *progress) ([]manifest.Loss, error) {
	listing, err := listAll(ctx, b.place, plan.Ledgers)
	if err != nil {
		return nil, err
	}
	recorded, err := s.recorded(ctx)
	if err != nil {
		return nil, err
	}
	all, wasMissing, doubtful := b.needs(), b.manifest.MissingSet(), needs{}
	for i := range plan.Ledgers {
		at := seriesOf(&plan.Ledgers[i])
		if _, damaged := recorded[damagedKey(at)]; damaged || wasMissing[at.Series] || listing.Check(&plan.Ledgers[i]) != nil {
			doubtful[at] = all[at]
		}
	}
	missing, err := s.repairAll(ctx, b, doubtful.sorted(), p)
	for i := range missing {
		missing[i].Live = true
	}
	return missing, err
}

// afterRestore begins the second copy of the restored ledgers, and returns what the operator has left to do.
func (s *Service) afterRestore(ctx context.Context, b *opened, restored []ledgerlist.Ledger) (notes []string) {
	if len(restored) == 0 {
		return nil
	}
	if of, in, wanted := s.secondCopies(b.state); wanted && of == b.place.Name {
		_ = s.editStatus(ctx, func(st *Status) { st.Duplicated = time.Time{} }) // so that the leader goes on if this broker stops
		s.running.Go(func() { s.warn("some ledgers have no second copy yet", s.duplicate(s.life, &progress{})) })
		notes = append(notes, fmt.Sprintf("The brokers now copy the restored messages to the store %q, so that there are two copies. "+
			"geminga stores repair waits for that.", in))
	}
	adoptions, err := tiering.AdoptionsIn(ctx, b.place)
	if err != nil {
		return notes
	}
	named := append([]string{b.place.Cluster}, adoptions.Adopted...)
	if source := b.summary.Cluster; !slices.Contains(named, source) {
		named = append(named, source)
		notes = append(notes, "If the cluster that took this backup is gone for good, run: geminga stores adopt "+source)
	}
	for i := range restored {
		if source := restored[i].Copy.Cluster; !slices.Contains(named, source) {
			named = append(named, source)
			notes = append(notes, "The backup also has messages of an earlier cluster. If that one is gone too, run: geminga stores adopt "+source)
		}
	}
	return notes
}

func (s *Service) commit(ctx context.Context, l *lease, txns []metadata.Txn, p *progress) error {
	p.begin(step{text: "writing the metadata", total: int64(len(txns))})
	for _, txn := range txns {
		_, err := s.env.Metadata.Commit(ctx, txn)
		if errors.Is(err, metastore.ErrConflict) {
			err = errors.New("a client or an administrator has changed what was to be restored")
		}
		if err != nil {
			return fmt.Errorf("the restore is not complete, and goes on if it is asked for again: %w", err)
		}
		p.add(1)
	}
	return l.renew(ctx)
}

// GroupOffset is where one of Kafka's groups goes on in a partition.
type GroupOffset struct {
	Group     string   `json:"group"`
	Topic     string   `json:"topic"`
	TopicID   [16]byte `json:"-"`
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
}

// GroupReader reads the logs of Kafka groups in a backup.
type GroupReader struct {
	Prefix string // of the logs' keys
	// Offsets returns those in one log, with those of the transactions that are committing.
	Offsets func(log keyspace.Entries, committing []keyspace.KafkaTransaction) ([]GroupOffset, error)
}

// ReadGroupsWith is called by the front end that knows the logs of Kafka groups.
func (s *Service) ReadGroupsWith(read GroupReader) { s.groups.Store(&read) }

// GroupOffsets returns the offsets that a backup has in the topics of a restore, under their new names. Unless the whole cluster
// is restored, they have to be committed like any others, since a group may have other topics and running members.
func (s *Service) GroupOffsets(ctx context.Context, r Request) ([]GroupOffset, error) {
	offsets, read := []GroupOffset{}, s.groups.Load()
	if read == nil {
		return offsets, nil
	}
	b, err := s.open(ctx, &r)
	if err != nil {
		return nil, err
	}
	plan, err := s.plan(ctx, &r, b)
	if err != nil {
		return nil, err
	}
	m := b.manifest
	source := func(l ledgerlist.Ledger) archive.Source {
		l.Copy.Store = b.place.Name
		return s.env.Stores.Source(l)
	}
	for _, key := range slices.Sorted(maps.Keys(m.Lists)) {
		if !strings.HasPrefix(key, read.Prefix) {
			continue
		}
		all, err := read.Offsets(cut.Entries(ctx, m.Lists[key], source), m.Committing)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.env.State.Describe(key), err)
		}
		for _, o := range all {
			if to, restored := plan.Topics[o.TopicID]; restored {
				o.Topic = to.String()
				offsets = append(offsets, o)
			}
		}
	}
	return offsets, nil
}
