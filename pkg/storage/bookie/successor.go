package bookie

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// successorOf returns the identity under which an empty directory replaces a lost one. Raft must never see the old id again, since
// its votes and entries are forgotten. The new id follows from the instance, so an attempt after a crash chooses the same.
func successorOf(lost datadir.Identity) datadir.Identity {
	lost.BookieID = fmt.Sprintf("%.56s.%.6s", lost.BookieID, lost.Instance)
	return lost
}

// replaceLost decommissions the bookies whose place an empty directory takes: the one of its id, and earlier ones at its address.
// It refuses while a group may still need their disks. It returns the registered bookies.
func replaceLost(
	ctx context.Context, conns *peers.Conns, o FirstStartOptions, self datadir.Identity,
) (map[string]metadata.BookieInfo, error) {
	seeds := slices.Concat(o.Metadata, o.witnesses())
	ctx, cancel := context.WithTimeout(ctx, time.Duration(len(seeds))*peers.MetaTimeout)
	defer cancel()
	client := peers.NewMetaClient(self, seeds, peers.NewAddressBook(seeds), conns)
	s, err := readSurvey(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("the directory of %s is lost, and is replaced only when the metadata has a leader: %w", o.BookieID, err)
	}
	if !s.Known(o.BookieID) {
		return nil, fmt.Errorf("%w: %q was lost before it had registered", ErrNotFirstStart, o.BookieID)
	}
	for _, status := range probe(ctx, statusAt(conns, self), s.Addresses(), slog.New(slog.DiscardHandler)) {
		s.AddStatus(status)
	}
	registered := map[string]metadata.BookieInfo{}
	var lost []string
	for _, b := range s.Bookies {
		registered[b.ID] = b
		if b.ID != o.BookieID && b.Address != o.ReplaceAt {
			continue
		}
		if s.Answers(b.ID) {
			return nil, fmt.Errorf("%w: %q runs at %s", ErrNotFirstStart, b.ID, b.Address)
		}
		if groups := s.Endangered(b.ID); len(groups) > 0 {
			return nil, fmt.Errorf("the directory of %s is lost, and is not replaced while the groups %v lack a leader or entries "+
				"without it: start their other bookies, or bring the directory back", b.ID, groups)
		}
		lost = append(lost, b.ID)
	}
	for _, id := range lost {
		err = errors.Join(err, client.ChangeMode(ctx, id, func(m *metadata.BookieMode) {
			m.Decommission, m.UntilRestart, m.Successor = true, false, self.BookieID
		}))
	}
	return registered, err
}

// statusAt asks by address, not by id.
func statusAt(conns *peers.Conns, self datadir.Identity) statusFunc {
	return func(ctx context.Context, address string) (*bookiepb.StatusResponse, error) {
		conn, err := conns.Get(address)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(self.Outgoing(ctx), firstStartTimeout)
		defer cancel()
		return bookiepb.NewBookieClient(conn).Status(ctx, &bookiepb.StatusRequest{})
	}
}

func readSurvey(ctx context.Context, client *peers.MetaClient) (*placement.Survey, error) {
	return placement.ReadSurvey(func(prefix string) ([]metadata.Item, error) { return client.List(ctx, prefix) })
}

// succession follows the records that tell whether the groups of a lost bookie are whole again.
type succession struct {
	modes   atomic.Pointer[map[string]metadata.Item]
	holders atomic.Pointer[[]string] // the members of all groups
}

func (s *succession) followGroups(items map[string]metadata.Item) {
	var ids []string
	for _, it := range items {
		if g, err := placement.GroupRecord(it); err == nil { // the auditor reports the others
			ids = append(ids, g.Members()...)
		}
	}
	slices.Sort(ids)
	s.holders.Store(new(slices.Compact(ids)))
}

// Replacing returns an error while a lost bookie that this one replaces is still a member of a group. That group has a copy too
// few, so no other bookie should be taken down.
func (b *Bookie) Replacing() error {
	modes, holders := b.succession.modes.Load(), b.succession.holders.Load()
	if modes == nil || holders == nil {
		return errors.New("the records of the bookies and groups have not been read yet")
	}
	lost := slices.DeleteFunc(slices.Clone(*holders), func(id string) bool {
		mode, err := placement.ModeOf(*modes, id)
		return err != nil || mode.Successor != b.self.BookieID
	})
	if len(lost) > 0 {
		return fmt.Errorf("this bookie replaces %s, whose replicas are still being copied from the others", strings.Join(lost, ", "))
	}
	return nil
}
