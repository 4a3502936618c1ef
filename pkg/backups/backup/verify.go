package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/sys/jobs"
)

const verifyAtOnce = 16

// errRepaired ends a verification that has found damage, like that of a file system: the operator should know of it.
var errRepaired = errors.New("the backup had damaged or missing objects. They have been replaced from other copies, so it is whole now")

// verify reads every object of a backup, and checks every checksum. It replaces damaged objects if the backup is this cluster's.
// It deletes nothing, and so needs no lease.
func (s *Service) verify(ctx context.Context, r *Request, p *progress, result *Result) error {
	p.begin(step{text: "reading the manifest"})
	b, err := s.open(ctx, r)
	if err != nil {
		return err
	}
	result.Backup = b.summary
	all := b.needs().sorted()
	listing, err := listAll(ctx, b.place, ledgersOf(all))
	if err != nil {
		return err
	}
	p.begin(step{"reading the messages", b.summary.Bytes, true})
	failed := make([]error, len(all))
	jobs.Some(len(all), verifyAtOnce, func(i int) { failed[i] = listing.Verify(ctx, b.place, &all[i].ledger, p.add) })
	var damaged []*need
	var findings []error
	for i, n := range all {
		if failed[i] == nil {
			continue
		}
		findings = append(findings, fmt.Errorf("%s: %w", s.env.State.Describe(n.users[0].list), failed[i]))
		if archive.IsDamage(failed[i]) {
			damaged = append(damaged, n)
		} else {
			err = failed[i]
		}
	}
	found := jobs.JoinFirstErrors(findings)
	if found == nil || err != nil {
		return found
	}
	result.Missing, err = s.repairBackup(ctx, b, damaged, p)
	if err == nil && len(result.Missing) == 0 {
		return errors.Join(errRepaired, found)
	}
	if repaired := len(damaged) - countSeries(result.Missing); err == nil && repaired > 0 {
		result.Notes = append(result.Notes, fmt.Sprintf("Other ledgers were damaged too, and have been replaced from other copies: %d.", repaired))
	}
	return errors.Join(incomplete("the backup", result.Missing), err)
}

func countSeries(losses []manifest.Loss) int {
	series := map[string]bool{}
	for _, loss := range losses {
		series[loss.Series] = true
	}
	return len(series)
}

// repairBackup returns what stays missing. Another cluster's backup is only read.
func (s *Service) repairBackup(ctx context.Context, b *opened, damaged []*need, p *progress) ([]manifest.Loss, error) {
	o, err := listOwned(ctx, b.place)
	if err != nil {
		return nil, err
	}
	if slices.Contains(o.clusters, b.summary.Cluster) {
		return s.repairAll(ctx, b, damaged, p)
	}
	var missing []manifest.Loss
	for _, n := range damaged {
		if found, is := errors.AsType[*archive.Damage](archive.Verify(ctx, b.place, &n.ledger, func(int64) {})); is {
			missing = append(missing, n.losses(s.env.State, &unrepaired{damage: found, doubt: errOthersBackup})...)
		}
	}
	manifest.SortLosses(missing)
	return missing, nil
}

var errOthersBackup = errors.New("only the cluster that has taken the backup, or restores it, looks for one")

func (s *Service) repairAll(ctx context.Context, b *opened, damaged []*need, p *progress) ([]manifest.Loss, error) {
	if len(damaged) == 0 {
		return nil, nil
	}
	c, err := s.newChecker(ctx, b.state, p)
	if err != nil {
		return nil, err
	}
	p.begin(step{text: "looking for other copies of damaged objects"})
	c.examineAll(ctx, b.place, damaged)
	return c.missing(), c.err()
}

// opened is a backup that has been read.
type opened struct {
	state *tiering.State
	// place has not been recognized, so that reading a backup writes nothing.
	place    *tiering.Place
	summary  *manifest.Summary
	manifest *manifest.Manifest
}

func (b *opened) needs() needs {
	all := needs{}
	all.addBackup(b.place.Name, b.summary.ID, b.manifest)
	return all
}

// open reads the backup that a request names.
func (s *Service) open(ctx context.Context, r *Request) (b *opened, err error) {
	b = &opened{}
	b.state, b.place, err = s.store(ctx, r.Store)
	if err != nil {
		return nil, err
	}
	b.summary, err = manifest.Find(ctx, b.place, r.Backup, b.place.Cluster)
	if err != nil {
		return nil, err
	}
	b.manifest, err = manifest.Read(ctx, b.place, b.summary)
	return b, err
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
