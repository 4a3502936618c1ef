package bookieclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/clusteruuid"
	"geminga/rpc/bookiepb"
)

// ClusterID returns the id of the cluster, or "" while it is not known.
func (c *Client) ClusterID() string { return c.conns.cluster.adoptID("") }

// EnsureUUID returns nil once Options.UUID holds the cluster's. If the bookies are of an older build, it may have to create it.
func (c *Client) EnsureUUID(ctx context.Context) error {
	if err := c.conns.cluster.meet(ctx); err != nil {
		return err
	}
	for c.opts.UUID.Get() == "" {
		it, err := c.GetSync(ctx, metadata.UUIDKey)
		switch uuid := string(it.Value); {
		case err != nil:
		case it.Version == 0:
			_, err = c.CommitSync(ctx, metadata.CreateUUID(clusteruuid.New())) // whoever wins, the next round reads it
		case !clusteruuid.Valid(uuid):
			err = fmt.Errorf("record %s is damaged", metadata.UUIDKey)
		default:
			err = c.opts.UUID.Adopt(uuid)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errNotMet = errors.New("no bookie of the cluster has answered yet")

// meet decides which cluster the client belongs to, before its first call. It takes the UUID that most of the known bookies
// name, because a stranger may have taken over the address of one.
func (c *cluster) meet(ctx context.Context) error {
	if c.met.Load() {
		return nil
	}
	ids, votes := c.countUUIDs(ctx)
	if len(ids) == 0 || ctx.Err() != nil { // then some were not heard
		return fmt.Errorf("%w: %w", bookierpc.ErrNotSent, errNotMet)
	}
	uuids := slices.SortedFunc(maps.Keys(ids), func(a, b string) int { return len(votes[b]) - len(votes[a]) })
	first := uuids[0]
	if len(uuids) > 1 && len(votes[uuids[1]]) == len(votes[first]) {
		if first != "" && uuids[1] != "" {
			return fmt.Errorf("%w: %w: as many bookies are of one cluster (%s) as of another (%s)", bookierpc.ErrNotSent, ErrWrongCluster,
				strings.Join(votes[first], ", "), strings.Join(votes[uuids[1]], ", "))
		}
		first += uuids[1]
	}
	c.adoptID(ids[first])
	_ = c.uuid.Adopt(first) // a concurrent call has decided
	c.met.Store(true)
	return nil
}

// countUUIDs returns the cluster id and the addresses for each UUID; "" stands for bookies that know none. It returns when all
// have answered or failed, or a majority agrees.
func (c *cluster) countUUIDs(ctx context.Context) (ids map[string]string, votes map[string][]string) {
	ctx, decided := context.WithCancel(ctx)
	defer decided()
	var (
		wg sync.WaitGroup
		mu sync.Mutex
	)
	ids, votes = map[string]string{}, map[string][]string{}
	targets := c.targets()
	for _, address := range targets {
		wg.Go(func() {
			status, err := c.status(ctx, address)
			if want := c.adoptID(""); err != nil || want != "" && status.ClusterId != "" && status.ClusterId != want {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			uuid := status.ClusterUuid
			ids[uuid], votes[uuid] = status.ClusterId, append(votes[uuid], address)
			if 2*len(votes[uuid]) > len(targets) {
				decided()
			}
		})
	}
	wg.Wait()
	return ids, votes
}

// status asks a bookie, and does not look at the answer.
func (c *conns) status(ctx context.Context, address string, opts ...grpc.CallOption) (*bookiepb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, c.opts.ConnectTimeout)
	defer cancel()
	conn, err := c.ready(ctx, address, callLane)
	if err != nil {
		return nil, err
	}
	return bookiepb.NewBookieClient(conn).Status(ctx, &bookiepb.StatusRequest{}, opts...)
}

// Strangers returns an error if the last poll found bookies of another cluster, and none of the client's.
func (c *Client) Strangers() error {
	addresses := c.discovery.strangers.Load()
	if addresses == nil {
		return nil
	}
	return fmt.Errorf(
		"only bookies of another cluster answer, at %s: if the cluster was wiped and created anew, restart this broker",
		strings.Join(*addresses, ", "))
}
