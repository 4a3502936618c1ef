package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/keyspace"
	"geminga/pkg/sys/jobs"
)

const (
	// cutAttempts bounds the cuts of one backup that are spoilt after they were made, by a ledger that is gone.
	cutAttempts = 5
	pauses      = 3
)

// take makes a backup, and notes how that went. With errIncomplete, the backup exists and has everything else.
func (s *Service) take(ctx context.Context, l *lease, storeName string, p *progress) (*manifest.Summary, error) {
	began := time.Now()
	summary, err := s.takeKeepingLedgers(ctx, l, storeName, p)
	noted := s.editStatus(ctx, func(st *Status) {
		st.LastAttempt, st.LastError = began, textOf(err)
		if err == nil {
			st.Last = summary
		}
	})
	if l.change(ctx, func(v *Lease) { v.KeepLedgers, v.Pause = false, "" }) == nil {
		_ = s.deleteDeferred(ctx) // Run tries again
	}
	if err = cmp.Or(err, noted); err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	s.env.Logger.Info("backup taken", "id", summary.ID, "store", storeName, "partitions", summary.Partitions, "bytes", summary.Bytes,
		"newBytes", summary.NewBytes, "took", time.Since(began))
	return summary, incomplete("the backup "+summary.ID, summary.Missing)
}

func (s *Service) takeKeepingLedgers(ctx context.Context, l *lease, storeName string, p *progress) (*manifest.Summary, error) {
	p.begin(step{text: "looking at what the store has"})
	c, err := s.newCopier(ctx, l, storeName, p)
	if err == nil {
		err = l.change(ctx, func(v *Lease) { v.KeepLedgers = true })
	}
	if err != nil {
		return nil, err
	}
	summary := &manifest.Summary{Version: manifest.Version, Cluster: c.place.Cluster, ClusterName: s.env.ClusterName}
	var m *manifest.Manifest
	for attempt := 1; m == nil; attempt++ {
		m, err = s.cutAndCopy(ctx, l, c, summary)
		if err != nil && (!errors.Is(err, cut.ErrChanged) || errors.Is(err, errNoCut) || attempt == cutAttempts) {
			c.saveUnfinished(ctx)
			return nil, err
		}
	}
	m.KafkaNamespace = s.env.KafkaNamespace.String()
	summary.ID, summary.NewBytes = manifest.NewID(summary.Time), c.uploaded.Load()
	missing := (&Checked{losses: c.missing}).missing()
	summary.MissingLedgers, summary.Missing = len(missing), missing[:min(len(missing), maxReported)]
	for key, list := range m.Lists {
		if s.env.State.ValueOf(key) == keyspace.Messages {
			summary.Partitions++
		}
		for copied := range manifest.LedgersOf(list) {
			summary.Bytes += copied.Bytes
		}
	}
	return summary, c.publish(ctx, summary, m)
}

func (s *Service) cutAndCopy(ctx context.Context, l *lease, c *copier, summary *manifest.Summary) (*manifest.Manifest, error) {
	c.progress.begin(step{text: "making the cut"})
	cutter := &cut.Cutter{Metadata: s.env.Metadata, Table: s.env.State, LastEntry: s.env.LastEntry, Source: s.env.Stores.Source}
	k, err := makeCut(ctx, l, cutter)
	if err != nil {
		return nil, err
	}
	m, warnings, err := cutter.Describe(ctx, k)
	if err == nil {
		err = c.copyAll(ctx, m)
	}
	if err != nil {
		return nil, err
	}
	const maxWarnings = 20
	summary.Time, summary.Warnings = k.Time.UTC(), warnings[:min(len(warnings), maxWarnings)]
	return m, nil
}

var errNoCut = errors.New("no consistent cut was possible, although the brokers were asked to pause; " +
	"all of them must have the settings of the object store")

// makeCut first tries without disturbing anybody, which succeeds where no transactions run.
func makeCut(ctx context.Context, l *lease, cutter *cut.Cutter) (*cut.Cut, error) {
	k, err := cutter.Take(ctx)
	for range pauses {
		if !errors.Is(err, cut.ErrChanged) {
			return k, err
		}
		k, err = cutInPause(ctx, l, cutter)
	}
	if errors.Is(err, cut.ErrChanged) {
		err = fmt.Errorf("%w: %w", errNoCut, err)
	}
	return k, err
}

// cutInPause tries again and again, since the brokers hear of the pause a little later, and writes that were under way land.
func cutInPause(ctx context.Context, l *lease, cutter *cut.Cutter) (k *cut.Cut, err error) {
	if err := l.change(ctx, func(v *Lease) { v.Pause = rand.Text() }); err != nil {
		return nil, err
	}
	began := time.Now()
	for wait := 2 * time.Millisecond; jobs.Receive(ctx, time.After(wait)); wait *= 2 {
		k, err = cutter.Take(ctx)
		if !errors.Is(err, cut.ErrChanged) || time.Since(began) > MaxPause/5 {
			break
		}
	}
	return k, cmp.Or(l.change(ctx, func(v *Lease) { v.Pause = "" }), context.Cause(ctx), err)
}
