package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
)

// Moved is what a move has copied.
type Moved struct {
	Bytes   int64 `json:"bytes"`
	Backups int   `json:"backups"`
}

// mover brings all that the cluster needs of one store into another, while it serves:
//
//	1  copy the ledgers that lists name                       the long part, during which backups go on
//	2  take the lease; copy what is new, and the backups
//	3  tell the brokers to use the new store for the old      one change of the metadata, and no list is rewritten
//	4  copy what was offloaded between 2 and 3
//
// Until step 3 nothing depends on the new store, so a move that is cut short changes nothing. It can be asked for again at any
// point, and then reads what is there instead of copying it. Everything goes into the cluster's own folder, also what it had
// restored from another cluster. It deletes no message and no backup in the old store.
type mover struct {
	service *Service
	request *Request
	result  *Result
	// from is nil if the old store does not answer, which only a request with Lost accepts.
	from      *tiering.Place
	transfers *transfers
}

func (s *Service) move(ctx context.Context, r *Request, p *progress, result *Result) error {
	m := &mover{service: s, request: r, result: result}
	result.Moved = &Moved{}
	if err := m.begin(ctx, p); err != nil {
		return err
	}
	if err := m.copyLists(ctx); err != nil {
		return err
	}
	p.begin(step{text: waitingForLease})
	err := s.withLease(ctx, func(ctx context.Context, l *lease) error {
		return inOrder(ctx, m.copyLists, m.copyBackups, m.checkComplete, l.renew, m.redirect, m.copyLists, m.checkComplete, m.finish)
	})
	result.Moved.Bytes, result.Missing = m.transfers.repairer.written.Load(), m.transfers.missing()
	if err != nil {
		return err
	}
	if len(result.Missing) > 0 {
		_, _ = s.check(ctx, isAmong(result.Missing), p) // it records the losses; if it fails, the next one does
	}
	s.env.Logger.Info("object store moved", "from", r.From, "to", r.To, "bytes", result.Moved.Bytes, "missing", len(result.Missing))
	return incomplete("the move", result.Missing)
}

func (m *mover) begin(ctx context.Context, p *progress) error {
	stores, r := m.service.env.Stores, m.request
	if err := stores.CheckUpgraded(); err != nil {
		return err
	}
	state, err := stores.State(ctx)
	if err != nil {
		return err
	}
	if err := state.CheckMove(r.From, r.To); err != nil {
		return err
	}
	if err := m.openOld(ctx, state); err != nil {
		return err
	}
	if err := stores.CheckSeparate(ctx, r.From, r.To, m.from != nil); err != nil {
		return err
	}
	if stores.SameBucket(r.From, r.To) {
		m.note("Both stores are in one bucket. Do not delete the bucket, but only the folder %s.", stores.Address(r.From))
	}
	to, err := stores.Recognize(ctx, r.To)
	if err != nil {
		return err
	}
	if _, err := stores.History.Claim(ctx, to); err != nil {
		return err
	}
	m.transfers = m.service.newTransfers(ctx, to, state, p)
	if r.Lost {
		m.transfers.repairer.lost = r.From
	}
	return nil
}

func (m *mover) openOld(ctx context.Context, state *tiering.State) error {
	stores, name := m.service.env.Stores, m.request.From
	store, unknown := stores.Named(name)
	if used, err := stores.Used(ctx, name); err != nil || unknown != nil && !used {
		return errors.Join(err, unknown)
	}
	switch err := stores.Probe(ctx, name); {
	case err == nil:
		m.from = &tiering.Place{Store: store, Name: name, Cluster: state.ID}
	case m.request.Lost:
		m.note("The store %q does not work, so its backups were not moved. Take a new backup.", name)
	case !state.Left(name) || state.Moves[name].Unfinished:
		return fmt.Errorf("%w. If the store is lost for good, add --lost", err)
	}
	if m.from == nil || m.request.Lost || state.Left(name) {
		return nil
	}
	return stores.History.CheckSole(ctx, m.from) // a clone would take the other history's holds away
}

func (m *mover) note(format string, args ...any) {
	m.result.Notes = append(m.result.Notes, fmt.Sprintf(format, args...))
}

func (m *mover) copyLists(ctx context.Context) error {
	inv, err := m.service.readLists(ctx)
	if err != nil {
		return err
	}
	before := tiering.State{Moves: maps.Clone(inv.state.Moves)}
	delete(before.Moves, m.request.From)
	var all []*need
	for _, n := range inv.needs.sorted() {
		if was := before.Resolve(n.listed.Copy); was.Store == m.request.From {
			n.listed.Copy = was
			all = append(all, n.movedTo(m.transfers.place.Home()))
		}
	}
	return m.transfers.copyAll(ctx, "copying the messages", all, none)
}

// copyBackups copies the objects of all backups before it writes the first manifest, so that a backup in the new store is whole.
func (m *mover) copyBackups(ctx context.Context) error {
	if m.from == nil || m.transfers.repairer.state.Left(m.request.From) {
		return nil
	}
	o, err := listOwned(ctx, m.from)
	if err != nil {
		return err
	}
	old := needs{}
	var readable []*manifest.Summary
	for i := range o.Backups {
		b := &o.Backups[i]
		content, err := readBackup(ctx, m.from, b)
		switch {
		case err == nil:
			old.addBackup(m.from.Name, b.ID, content)
			readable = append(readable, b)
		case m.request.Lost && ctx.Err() == nil:
			m.note("The backup %s cannot be read, and was not moved: %v", b.ID, err)
		default:
			return fmt.Errorf("backup %s: %w. Delete that backup, or add --lost to leave it behind", b.ID, err)
		}
	}
	var all []*need
	for _, n := range old.sorted() {
		all = append(all, n.movedTo(m.transfers.place.Home()))
	}
	if err := m.transfers.copyAll(ctx, "copying the backups", all, none); err != nil {
		return err
	}
	if err := m.checkComplete(ctx); err != nil {
		return err
	}
	to := m.transfers.place
	for _, b := range readable {
		if err := copyBackup(ctx, m.from, to, *b, func(c *ledgerlist.Copy) { c.Store, c.Cluster = to.Name, to.Cluster }); err != nil {
			return fmt.Errorf("backup %s: %w", b.ID, err)
		}
		m.result.Moved.Backups++
	}
	return nil
}

// copyBackup writes the manifest and the summary of a backup into the cluster's own folder, unless they are there.
func copyBackup(ctx context.Context, from, to *tiering.Place, b manifest.Summary, change func(*ledgerlist.Copy)) error {
	_, err := readBackup(ctx, to, &manifest.Summary{Cluster: to.Cluster, ID: b.ID})
	if err == nil || !errors.Is(err, manifest.ErrNoBackup) && !archive.IsDamage(err) {
		return err
	}
	m, err := manifest.Read(ctx, from, &b)
	if err != nil {
		return err
	}
	m.ChangeCopies(change)
	if b.Cluster != from.Cluster && b.TakenBy == "" {
		b.TakenBy = b.Cluster
	}
	b.Cluster = to.Cluster
	if err := manifest.Write(ctx, to, &b, m); err != nil {
		return err
	}
	return manifest.Publish(ctx, to, &b)
}

func (m *mover) checkComplete(context.Context) error {
	missing := m.transfers.missing()
	if len(missing) == 0 || m.request.Lost {
		return nil
	}
	return fmt.Errorf("the move is not complete, because some ledgers of %s cannot be read. Keep the old store. To go on without "+
		"them, add --lost", manifest.NamesOf(missing))
}

func (m *mover) redirect(ctx context.Context) error {
	if err := m.service.env.Stores.CheckUpgraded(); err != nil {
		return err
	}
	return m.service.env.Stores.Redirect(ctx, m.request.From, m.request.To)
}

func (m *mover) finish(ctx context.Context) error {
	if m.from != nil {
		if err := m.leaveOld(ctx); err != nil {
			m.note("Check with its other users before you delete the store %q. It could not be asked for them: %v", m.from.Name, err)
		}
	}
	return m.service.env.Stores.FinishMove(ctx, m.request.From)
}

// leaveOld gives up the cluster's holds in the old store, and says who else has something there.
func (m *mover) leaveOld(ctx context.Context) error {
	o, err := listOwned(ctx, m.from)
	if err != nil {
		return err
	}
	holds, err := manifest.ListHolds(ctx, m.from)
	if err != nil {
		return err
	}
	others, err := tiering.ClustersIn(ctx, m.from)
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(cluster string) bool { return slices.Contains(o.clusters, cluster) })
	if len(others) > 0 {
		m.note("Other clusters have used the store %q too, and their objects and backups were not moved: %s. Delete it only if you "+
			"need none of those.", m.from.Name, strings.Join(others, ", "))
	}
	var own []string
	for _, h := range holds {
		if h.Holder == m.from.Cluster {
			own = append(own, h.Key)
		}
	}
	if len(own) == 0 || len(m.transfers.failed) > 0 {
		return nil
	}
	if err := m.service.env.Stores.History.Prove(ctx, m.from); err != nil {
		return err
	}
	return m.from.Delete(ctx, own...)
}
