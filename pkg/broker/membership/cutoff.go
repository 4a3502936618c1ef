package membership

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/cluster"
	"geminga/pkg/sys/jobs"
)

// What a broker gossips about its contact with the bookies. Older builds say nothing.
const (
	serviceStorage = "storage"

	storageReached = "ok"
	storageMissing = "none" // it keeps its clients, since no other broker is known to do better
	storageCutOff  = "cut"  // it turns its clients away, and the others take its bundles
)

// Times are counted in checks, so that a process that was frozen does not count the pause.
const (
	cutOffCheck = 500 * time.Millisecond
	cutOffAfter = 10 // brokers notice the start and the end of a general outage a few seconds apart
	forgetAfter = 20 // gossip may notice a partition before the bookie client does
)

// cutOffDetector distinguishes a broker that is cut off from the bookies from an outage of the bookies. In an outage the broker
// must keep its clients: they would find no better broker, and would send their pending messages twice.
type cutOffDetector struct {
	others  map[string]*otherBroker
	worse   int                       // checks in a row in which another broker did better
	stopped func(cluster.Member) bool // its port refuses connections

	probing, answered atomic.Bool
}

type otherBroker struct {
	cluster.Member
	absent int // from gossip, in checks
}

// check returns the state to gossip. A broker that left the gossip while it reached the bookies is presumed to be on their side
// of a network partition; that guess counts only if this broker reaches no ledger group.
func (c *cutOffDetector) check(storage bookieclient.Storage, others []cluster.Member) string {
	hasLeader := func(g bookieclient.GroupState) bool { return g.State != bookieclient.Leaderless }
	ledgers := slices.ContainsFunc(storage.Groups, hasLeader)
	reached := ledgers && hasLeader(storage.Metadata)
	for name, o := range c.others {
		o.absent++
		if reached && o.absent > forgetAfter {
			delete(c.others, name)
		}
	}
	for _, m := range others {
		c.others[m.Name] = &otherBroker{Member: m}
	}
	switch {
	case reached:
		c.worse = 0
		return storageReached
	case !c.answered.Swap(false) && c.anotherReaches(!ledgers):
		c.worse++
	default:
		c.worse = 0
	}
	if c.worse >= cutOffAfter {
		return storageCutOff
	}
	return storageMissing
}

// probe reads the metadata, with a longer timeout than a status has: an overloaded broker must not shed its load as if it were
// cut off.
func (c *cutOffDetector) probe(ctx context.Context, client *bookieclient.Client) {
	if !c.probing.Swap(true) {
		go func() {
			_, err := client.GetSync(ctx, metadata.ClusterKey) // Get would wait behind all other reads
			c.answered.Store(err == nil)
			c.probing.Store(false)
		}()
	}
}

func (c *cutOffDetector) anotherReaches(silentToo bool) bool {
	for _, o := range c.others {
		if o.Services[serviceStorage] == storageReached && (o.absent == 0 || silentToo) && !c.stopped(o.Member) {
			return true
		}
	}
	return false
}

// WatchCutOff tells the other brokers whether this one reaches the bookies, until ctx ends. It calls setCutOff when this broker
// should turn its clients away, and when it should serve them again. Gossip must be running.
func (m *Members) WatchCutOff(ctx context.Context, client *bookieclient.Client, setCutOff func(bool), log *slog.Logger) {
	gossip := m.cluster.Load()
	c := cutOffDetector{others: map[string]*otherBroker{}, stopped: m.refuses}
	for was := ""; jobs.Pause(ctx, cutOffCheck) == nil; {
		others := slices.DeleteFunc(cluster.WithRole(gossip.Members(), cluster.Broker), func(b cluster.Member) bool {
			return b.Name == gossip.Self().Name
		})
		silent, all := client.SilentBookies()
		m.noteSilentBookies(silent, all, others)
		storage := client.Storage()
		if storage.Metadata.State == bookieclient.Leaderless {
			c.probe(ctx, client)
		}
		now := c.check(storage, others)
		switch {
		case now == was:
			continue
		case now == storageCutOff:
			log.Warn("cut off from the bookies: clients are turned away, so that they go to other brokers", "reason",
				storage.Metadata.Problem)
		case was == storageCutOff:
			log.Info("clients are served again")
		}
		if now == storageReached {
			gossip.Rejoin() // or it would take the bundles of brokers that it still believes dead
		}
		setCutOff(now == storageCutOff)
		if err := gossip.SetService(serviceStorage, now); err != nil {
			log.Warn("cannot tell the other brokers whether this one reaches the bookies", "error", err)
		}
		was = now
	}
}
