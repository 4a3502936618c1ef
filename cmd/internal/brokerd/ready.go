package brokerd

import (
	"context"
	"errors"
	"slices"
	"time"

	"geminga/pkg/frontend/admin/overview"
	"geminga/pkg/observe/health"
	"geminga/pkg/storage/bookie"
	"geminga/pkg/storage/bookieclient"
)

// leaderlessTimeout bounds a check while the metadata group is known to have no leader: probes give up after a second.
const leaderlessTimeout = 500 * time.Millisecond

// checkReady is like ready, but if the metadata group has no leader it answers quickly and names the bookies.
func (s *server) checkReady(ctx context.Context) error {
	if s.formatPending.Load() {
		return errFormatNotRaised
	}
	problem := s.client.Storage().Metadata.Problem
	if problem == "" || s.client.CanCreate() == nil {
		return s.ready(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, leaderlessTimeout)
	defer cancel()
	err := s.ready(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New(problem)
	}
	return err
}

// writable is nil when the broker can create a ledger. The bookies of a standalone know better than their client which disk is
// full.
func (s *server) writable() error {
	for _, b := range s.bookies {
		if err := b.DiskFull(); err != nil {
			return err
		}
	}
	return s.client.CanCreate()
}

// healthy answers Pulsar's health check, which fails when no message can be published.
func (s *server) healthy(ctx context.Context) error {
	if err := s.checkReady(ctx); err != nil {
		return err
	}
	return s.awaitWritable(ctx)
}

// awaitWritable gives the bookie client time to learn the state of the ledger groups: at startup the metadata group answers
// first.
func (s *server) awaitWritable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for s.writable() != nil && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(20 * time.Millisecond):
		}
	}
	return s.writable()
}

func (s *server) warnings() []string {
	all := slices.Concat(s.client.Storage().Warnings(), s.broker.Stores.Warnings(), s.broker.Topics.Stuck.Warnings())
	for _, b := range s.bookies {
		if err := b.Unreadable(); err != nil {
			all = append(all, b.BookieID()+": "+err.Error())
		}
	}
	return all
}

func (s *server) storage() overview.Storage {
	st := overview.Storage{Storage: s.client.Storage(), Disks: map[string][]overview.Disk{}}
	for _, b := range s.bookies {
		for _, d := range b.Disks() {
			st.Disks[b.BookieID()] = append(st.Disks[b.BookieID()], overview.Disk(d))
		}
	}
	return st
}

// brokerStatus is the answer of /status.
type brokerStatus struct {
	BrokerID string `json:"brokerId"`
	Cluster  string `json:"cluster"`
	UUID     string `json:"clusterUuid,omitempty"`
	health.Readiness
	bookieclient.Storage
	Disks []bookie.Disk `json:"disks,omitempty"` // of a standalone
}

func (s *server) status(ctx context.Context) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	st := brokerStatus{BrokerID: s.broker.Self().ID, Cluster: s.conf.Cluster, UUID: s.uuid.Get(), Readiness: health.NewReadiness()}
	st.Add("broker", s.checkReady(ctx))
	st.Add(health.WritesCheck, s.writable())
	st.Readiness.Warnings, st.Storage = s.warnings(), s.client.Storage()
	for _, b := range s.bookies {
		st.Disks = append(st.Disks, b.Disks()...)
	}
	return st, nil
}
