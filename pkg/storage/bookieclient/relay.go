package bookieclient

import (
	"context"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

// directAfter is how many probes in a row a bookie must answer to be called directly again. A lossy link passes some.
const directAfter = 5

// path is how the client reaches a leader.
type path struct {
	via      string // the follower that relays; "": none
	answered int    // direct probes in a row
}

// relays routes the calls for an unreachable leader through one of its followers. Raft sees nothing wrong with a leader
// that only this client cannot reach, so no election would ever end the outage.
type relays struct {
	*env
	paths map[string]*path // by the leader's address; owned by run
}

func (r *relays) run() {
	for jobs.Pause(r.ctx, r.opts.StatusInterval) == nil {
		heard, followers := r.topology.contacts()
		for leader := range followers {
			if !heard[leader] && r.paths[leader] == nil {
				r.paths[leader] = &path{}
			}
		}
		var probing sync.WaitGroup
		for address, p := range r.paths {
			probing.Go(func() { r.setPath(address, p, r.choosePath(address, p, heard[address], followers[address])) })
		}
		probing.Wait()
		maps.DeleteFunc(r.paths, func(_ string, p *path) bool { return p.via == "" })
	}
}

func (r *relays) choosePath(address string, p *path, heard bool, followers []string) (via string) {
	p.answered++
	if !r.probe(address, "") {
		p.answered = 0
	}
	switch {
	case p.answered >= directAfter:
		return ""
	case p.via != "" && (heard || r.probe(address, p.via)):
		return p.via
	case p.answered == 0 && len(followers) > 0:
		if via = followers[rand.N(len(followers))]; r.probe(address, via) {
			return via
		}
	}
	return ""
}

func (r *relays) setPath(address string, p *path, via string) {
	if via == p.via || r.ctx.Err() != nil {
		return
	}
	p.via = via
	r.conns.reroute(address, via)
	if via == "" {
		r.log.Info("calls to a bookie are no longer relayed", "bookie", address)
	} else {
		r.log.Warn("a bookie answers only through another one, which now relays the calls: check the network",
			"bookie", address, "via", via)
	}
}

// probe reports whether a bookie answers. It uses a new connection, because an old one may be busy with reads or wait for TCP's
// backoff.
func (r *relays) probe(address, via string) bool {
	conn, err := r.conns.dial(address, via)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(r.ctx, r.opts.ConnectTimeout)
	defer cancel()
	_, err = bookiepb.NewBookieClient(conn).Status(ctx, &bookiepb.StatusRequest{})
	return err == nil
}

// contacts returns, by address, the bookies that answered the last round of statuses, and which of them follow each leader.
func (t *topology) contacts() (heard map[string]bool, followers map[string][]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var last time.Time
	for _, r := range t.statuses {
		if r.at.After(last) {
			last = r.at
		}
	}
	heard, followers = map[string]bool{}, map[string][]string{}
	for address, r := range t.statuses {
		if r.at.Before(last) {
			continue
		}
		heard[r.status.Address] = true
		for _, g := range allGroups(r.status) {
			if g.Leader != "" {
				followers[g.Leader] = append(followers[g.Leader], address)
			}
		}
	}
	return heard, followers
}

func (c *conns) dial(address, via string) (*grpc.ClientConn, error) {
	if via == "" {
		return grpc.NewClient(targetScheme+address, c.dialOptions()...)
	}
	return grpc.NewClient(targetScheme+via, append(c.dialOptions(), bookierpc.RelayTo(address, c.cluster.instanceAt)...)...)
}

// reroute closes the connections to a bookie, so that watches and append streams start again on the new path.
func (c *conns) reroute(address, via string) {
	c.mu.Lock()
	old := c.byAddr[address]
	delete(c.byAddr, address)
	c.via[address] = via
	c.mu.Unlock()
	closeAll(old)
}

func closeAll(old *[lanes]*grpc.ClientConn) {
	for l := range lanes {
		if old != nil && old[l] != nil {
			_ = old[l].Close()
		}
	}
}
