package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"syscall"

	"geminga/pkg/sys/cluster"
	"geminga/pkg/sys/clusteruuid"
	"geminga/pkg/sys/network"
)

// strangerCheck finds out that a broker of another cluster has the address of a member. Gossip takes several seconds to
// declare the member dead, and clients that were sent there meanwhile would store their messages in the other cluster.
type strangerCheck struct {
	members   *Members
	network   network.Network
	transport http.RoundTripper // adds the UUID, and no credentials
	tls       bool
	log       *slog.Logger

	found sync.Map // by service address: the incarnation of the member in whose place a stranger has answered
}

// errStranger counts as a refused connection: either proves that the member is gone.
var errStranger = fmt.Errorf("%w: %w", clusteruuid.ErrStranger, syscall.ECONNREFUSED)

// dial is dialTCP, and then asks the member's web port. If that does not answer, the last answer holds.
func (c *strangerCheck) dial(addr string) error {
	if err := dialTCP(c.network, addr); err != nil {
		return err
	}
	all := c.members.gossiped()
	i := slices.IndexFunc(all, func(m cluster.Member) bool { return serviceAddress(m) == addr })
	if i < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	switch err := clusteruuid.Probe(ctx, c.transport, brokerOf(all[i]).Web().For(c.tls)); {
	case err == nil:
		c.found.Delete(addr)
	case errors.Is(err, clusteruuid.ErrStranger):
		if before, _ := c.found.Swap(addr, all[i].Incarnation); before != all[i].Incarnation {
			c.log.Warn("no clients are sent to a member's address: the broker there is of another cluster, or is just starting",
				"address", addr)
		}
	}
	if incarnation, _ := c.found.Load(addr); incarnation == all[i].Incarnation {
		return errStranger
	}
	return nil
}
