package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/broker/backup/manifest"
	"geminga/pkg/messaging/archive"
	"geminga/pkg/messaging/managedledger/ledgerlist"
	"geminga/pkg/storage/objectstore"
	"geminga/pkg/sys/jobs"
)

const verifyAtOnce = 16

// verify reads every object of a backup, and checks every checksum. It changes nothing, and so needs no lease.
func (s *Service) verify(ctx context.Context, r *Request, p *progress) (*manifest.Summary, error) {
	p.begin(step{text: "reading the manifest"})
	store, summary, m, err := s.open(ctx, r)
	if err != nil {
		return nil, err
	}
	listing, err := listAll(ctx, store, m.Ledgers())
	if err != nil {
		return nil, err
	}
	p.begin(step{"reading the messages", summary.Bytes, true})
	keys := slices.Sorted(maps.Keys(m.Lists))
	var ledgers []ledgerlist.Ledger
	var owners []string
	for _, key := range keys {
		for l := range manifest.LedgersOf(m.Lists[key]) {
			ledgers, owners = append(ledgers, l), append(owners, key)
		}
	}
	failed := make([]error, len(ledgers))
	jobs.Some(len(ledgers), verifyAtOnce, func(i int) {
		if err := listing.Verify(ctx, store, &ledgers[i], p.add); err != nil {
			failed[i] = fmt.Errorf("%s: %w", owners[i], err)
		}
	})
	return summary, jobs.JoinFirstErrors(failed)
}

// open reads the backup that a request names.
func (s *Service) open(ctx context.Context, r *Request) (objectstore.Store, *manifest.Summary, *manifest.Manifest, error) {
	_, store, err := s.store(r.Store)
	if err != nil {
		return nil, nil, nil, err
	}
	summary, err := manifest.Find(ctx, store, r.Backup)
	if err != nil {
		return nil, nil, nil, err
	}
	m, err := manifest.Read(ctx, store, summary)
	return store, summary, m, err
}

// listAll returns a listing that has the objects of the ledgers.
func listAll(ctx context.Context, store objectstore.Store, ledgers []ledgerlist.Ledger) (archive.Listing, error) {
	listing, listed := archive.Listing{}, map[string]bool{}
	for i := range ledgers {
		if cluster := ledgers[i].Copy.Cluster; !listed[cluster] {
			listed[cluster] = true
			if err := listing.List(ctx, store, archive.ClusterPrefix(cluster)); err != nil {
				return nil, err
			}
		}
	}
	return listing, nil
}
