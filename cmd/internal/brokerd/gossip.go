package brokerd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/broker/membership"
	"geminga/pkg/broker/roster"
	"geminga/pkg/sys/cluster"
)

var errNoGossip = errors.New("gossip has not begun: no bookie has told the id of the cluster yet")

// join starts gossip, and logs when the broker is ready. If gossip cannot start, the daemon exits.
func (s *server) join(ctx context.Context, bookies []string) {
	s.watchFormat(ctx)
	if !s.standalone() {
		if s.awaitUUID(ctx, bookies) != nil {
			return
		}
		if err := s.openGossip(); err != nil {
			s.fail(ctx, err)
			return
		}
		s.background.Go(func() { s.roster.Run(ctx) })
		s.background.Go(func() { s.followBookies(ctx) })
		s.background.Go(func() { s.members.WatchCutOff(ctx, s.client, s.broker.Ingress.SetCutOff, s.log) })
	}
	if err := s.raiseFormat(ctx); err != nil {
		s.fail(ctx, err)
		return
	}
	s.formatPending.Store(false)
	s.logWhenReady(ctx, bookies)
}

func (s *server) openRoster() (err error) {
	if !s.standalone() {
		s.roster, err = roster.New(roster.Env{
			Metadata: s.broker.Metadata, Live: s.broker.Owners.Live, Settled: s.members.Settled,
			Logger: s.log, MeterProvider: s.tele.MeterProvider(),
		})
	}
	return err
}

// followBookies passes the bookies' addresses from gossip to the client: they may all have restarted with new ones.
func (s *server) followBookies(ctx context.Context) {
	c := s.members.Gossip()
	changed, stop := c.Subscribe()
	defer stop()
	for {
		s.client.SetGossipAddresses(bookieAddresses(c.Members()))
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func bookieAddresses(members []cluster.Member) (addresses []string) {
	for _, m := range members {
		if at := m.Services["grpc"]; m.Role == cluster.Bookie && at != "" {
			addresses = append(addresses, at)
		}
	}
	return addresses
}

// standalone reports whether the bookies are embedded: then there is no other broker, and no gossip.
func (s *server) standalone() bool { return len(s.bookies) > 0 }

// openGossip opens gossip under the id and the UUID of the bookies' cluster, as soon as they are known. So brokers of another
// cluster are not taken for members, whatever gossipJoin names and whoever had this broker's address before.
func (s *server) openGossip() error {
	c, err := cluster.Open(s.gossipOptions())
	if err != nil {
		return fmt.Errorf("gossipPort: %w", err)
	}
	s.members.Follow(c)
	return nil
}

func (s *server) gossipOptions() cluster.Options {
	return cluster.Options{
		Name: s.broker.Self().ID, Role: cluster.Broker, Cluster: s.client.ClusterID(), UUID: &s.uuid,
		Services:  membership.Services(s.broker.Self(), s.conf.WebURL(), s.conf.InternalURL("https"), s.broker.Stores != nil),
		Bind:      s.conf.Address(s.conf.Gossip),
		Network:   s.host.Network,
		Advertise: s.conf.GossipAdvertise(),
		Join:      s.conf.Join, SecretKey: []byte(s.conf.GossipKey), Keyring: s.conf.Links.Keyring(),
		Logger: s.log, MeterProvider: s.tele.MeterProvider(),
	}
}

// logWhenReady logs "brokerd is ready" once the metadata answers. Slower bookies only delay a topic's first operation.
func (s *server) logWhenReady(ctx context.Context, bookies []string) {
	for ctx.Err() == nil {
		try, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := s.broker.Ready(try)
		cancel()
		if err == nil {
			_ = s.awaitWritable(ctx) // the client of the bookies logs it if that takes longer
			s.log.Info("brokerd is ready", s.portsForLog()...)
			return
		}
		s.log.Warn("brokerd is not ready, trying again", "reason", s.withTLSDiagnosis(ctx, err, bookies), "bookies", bookies)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// ready is nil when the broker serves and the others can know of it.
func (s *server) ready(ctx context.Context) error {
	if !s.standalone() && s.members.Gossip() == nil {
		return errNoGossip
	}
	if err := s.client.Strangers(); err != nil {
		return err
	}
	return s.broker.Ready(ctx)
}
