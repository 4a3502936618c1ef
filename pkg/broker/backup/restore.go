package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"geminga/pkg/broker/backup/cut"
	"geminga/pkg/broker/backup/manifest"
	"geminga/pkg/broker/backup/restore"
	"geminga/pkg/broker/metastore"
	"geminga/pkg/messaging/archive"
	"geminga/pkg/messaging/managedledger/ledgerlist"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// Restored is what a restore has brought back.
type Restored struct {
	Partitions int      `json:"partitions"`
	Bytes      int64    `json:"bytes"`
	Notes      []string `json:"notes,omitempty"`
}

func (s *Service) plan(ctx context.Context, r *Request, summary *manifest.Summary, m *manifest.Manifest) (*restore.Plan, error) {
	now, err := cut.ReadMetadata(ctx, s.env.Metadata)
	if err != nil {
		return nil, err
	}
	return restore.New(&restore.Input{
		Request: r.Request, Backup: summary, Manifest: m, Store: cmp.Or(r.Store, s.opts.Store), Cluster: now,
		ClusterName: s.env.ClusterName, Now: time.Now(),
	})
}

func (s *Service) restore(ctx context.Context, l *lease, r *Request, p *progress) (*manifest.Summary, *Restored, error) {
	if err := s.env.Stores.CheckBrokers(); err != nil {
		return nil, nil, err
	}
	p.begin(step{text: "reading the manifest"})
	_, summary, m, err := s.open(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	plan, err := s.plan(ctx, r, summary, m)
	if err == nil {
		p.begin(step{text: "looking for the objects"})
		err = s.hold(ctx, r.Store, summary, plan.Ledgers)
	}
	if err == nil {
		err = s.commit(ctx, l, plan.Txns, p)
	}
	if err != nil {
		return nil, nil, err
	}
	p.begin(step{text: "giving the topics to brokers", total: int64(len(plan.Partitions))})
	jobs.All(len(plan.Partitions), func(i int) {
		_ = s.env.Locate(ctx, plan.Partitions[i]) // otherwise its first client does that
		p.add(1)
	})
	s.env.Logger.Info("backup restored", "id", summary.ID, "only", r.Only, "as", r.As, "partitions", len(plan.Partitions))
	return summary, &Restored{len(plan.Partitions), plan.Bytes, slices.Concat(summary.Warnings, plan.Notes)}, nil
}

// hold makes sure that the objects of the ledgers are there, and that the cluster which has written them keeps them.
func (s *Service) hold(ctx context.Context, storeName string, summary *manifest.Summary, ledgers []ledgerlist.Ledger) error {
	store, err := s.env.Stores.Recognize(ctx, storeName)
	if err != nil {
		return err
	}
	uuid, err := s.env.Stores.UUID(ctx)
	if err != nil {
		return err
	}
	series := make([]archive.Series, len(ledgers))
	for i := range ledgers {
		series[i] = archive.SeriesOf(&ledgers[i])
	}
	if err := manifest.WriteHolds(ctx, store, uuid, series); err != nil {
		return err
	}
	if err := manifest.ReadSummary(ctx, store, summary); err != nil { // its cluster has not pruned it before the hold was there
		return err
	}
	listing, err := listAll(ctx, store, ledgers)
	for i := 0; err == nil && i < len(ledgers); i++ {
		err = listing.Check(&ledgers[i])
	}
	return err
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

// GroupReader returns the offsets in one log of Kafka's groups, with those of the transactions that are committing.
type GroupReader func(replay func(apply func(records []byte, isSnapshot bool) error) error,
	committing []manifest.KafkaTransaction) ([]GroupOffset, error)

// ReadGroupsWith is called by the front end that knows the logs of Kafka's groups.
func (s *Service) ReadGroupsWith(read GroupReader) { s.groups.Store(&read) }

// GroupOffsets returns the offsets that a backup has in the topics of a restore, under their new names. Unless the whole cluster
// is restored, they have to be committed like any others, since a group may have other topics and running members.
func (s *Service) GroupOffsets(ctx context.Context, r Request) ([]GroupOffset, error) {
	offsets, read := []GroupOffset{}, s.groups.Load()
	if read == nil {
		return offsets, nil
	}
	name, _, err := s.store(r.Store)
	if err != nil {
		return nil, err
	}
	_, summary, m, err := s.open(ctx, &r)
	if err != nil {
		return nil, err
	}
	plan, err := s.plan(ctx, &r, summary, m)
	if err != nil {
		return nil, err
	}
	source := func(l ledgerlist.Ledger) archive.Source {
		l.Copy.Store = name
		return s.env.Stores.Source(l)
	}
	for _, key := range slices.Sorted(maps.Keys(m.Lists)) {
		if !strings.HasPrefix(key, metadata.GroupLogsPrefix) {
			continue
		}
		all, err := (*read)(func(apply func([]byte, bool) error) error {
			return cut.Replay(ctx, m.Lists[key], source, apply)
		}, m.Committing)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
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
