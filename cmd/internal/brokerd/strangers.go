package brokerd

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"geminga/pkg/sys/cluster"
	"geminga/pkg/sys/jobs"
)

// peekAfter is how long the bookies of metadataStoreUrl have to answer before the broker looks for others through gossipJoin.
const peekAfter = 10 * time.Second

// awaitUUID waits until the bookies have told which cluster this broker belongs to.
func (s *server) awaitUUID(ctx context.Context, bookies []string) error {
	for began, warned := time.Now(), (time.Time{}); ; {
		err := s.client.EnsureUUID(ctx)
		if err == nil {
			s.log.Info("learned the UUID of the cluster", "uuid", s.uuid.Get())
			return nil
		}
		if time.Since(warned) >= time.Second && ctx.Err() == nil {
			warned = time.Now()
			s.log.Warn("brokerd is not ready, trying again", "reason",
				s.withTLSDiagnosis(ctx, fmt.Errorf("%w: %w", errNoGossip, err), bookies), "bookies", bookies)
			if time.Since(began) >= peekAfter {
				s.peekForBookies()
			}
		}
		if err := jobs.Pause(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// peekForBookies finds bookies that have all moved. It needs bookieClusterId, without which nobody answers gossip.
func (s *server) peekForBookies() {
	if s.client.ClusterID() == "" {
		return
	}
	members, err := cluster.Peek(s.gossipOptions())
	if err != nil {
		s.log.Warn("cannot look for bookies through gossipJoin", "error", err)
	}
	s.client.SetGossipAddresses(bookieAddresses(members))
}

// guardWebPort keeps the brokers of other clusters out.
func (s *server) guardWebPort(port *http.Server, listener net.Listener) net.Listener {
	port.Handler = s.uuid.Guard(port.Handler, s.log)
	return listener
}
