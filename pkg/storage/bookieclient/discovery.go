package bookieclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/clusteruuid"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

// watchTopology follows /bookies/ and /groups/ until the client is closed.
func (c *Client) watchTopology() {
	follow := func(prefix string, apply func(name string, record []byte) error) {
		c.Watch(c.ctx, prefix, func(items []metadata.Item, _ bool) {
			for _, it := range items {
				if it.Version == 0 {
					it.Value = []byte("{}") // deleted: a record without address or replicas removes it
				}
				if err := apply(strings.TrimPrefix(it.Key, prefix), it.Value); err != nil {
					c.log.Warn("metadata record ignored", "key", it.Key, "error", err)
				}
			}
		})
	}
	follow(metadata.BookiesPrefix, c.topology.applyBookie)
	follow(metadata.GroupsPrefix, c.topology.applyGroup)
}

func (t *topology) applyBookie(name string, record []byte) error {
	id, ok := metadata.Unescape(name)
	if !ok {
		return fmt.Errorf("bad key %q", name)
	}
	var info metadata.BookieInfo
	if err := json.Unmarshal(record, &info); err != nil {
		return err
	}
	t.setRack(id, info.Rack)
	t.setBookie(id, info.Address)
	t.setInstance(info)
	return nil
}

func (t *topology) applyGroup(name string, record []byte) error {
	n, err := strconv.ParseUint(name, 10, 32)
	if err != nil {
		return fmt.Errorf("bad key %q: %w", name, err)
	}
	var info metadata.GroupInfo
	if err := json.Unmarshal(record, &info); err != nil {
		return err
	}
	info.ID = ledger.GroupID(n)
	t.setGroup(info)
	return nil
}

// discovery asks the bookies for their status, and feeds the answers to the topology and to outages.
type discovery struct {
	*env
	meta     *bookierpc.Metadata
	outages  *outages
	foreign  sync.Map // addresses already logged as belonging to another cluster
	checking sync.Map // addresses for which checkIfBack runs

	strangers atomic.Pointer[[]string] // see Client.Strangers
}

// run polls all bookies, more often while no group has a ready leader.
func (d *discovery) run() {
	for {
		d.pollOnce()
		d.outages.observe(d.topology.storage())
		wait := d.opts.StatusInterval
		if !d.topology.anyReady() {
			wait /= 5
		}
		if jobs.Pause(d.ctx, wait) != nil {
			return
		}
	}
}

// anyReady reports whether some group can take ledgers, as far as known.
func (t *topology) anyReady() bool {
	v := t.current()
	return slices.ContainsFunc(v.ids, func(id ledger.GroupID) bool { return !v.groups[id].readyAt.IsZero() })
}

// SetGossipAddresses sets the bookies' addresses as gossip knows them, so that the client finds them even if all have moved.
func (c *Client) SetGossipAddresses(addresses []string) { c.topology.setGossiped(addresses) }

// pollOnce asks all bookies concurrently, each with a deadline.
func (d *discovery) pollOnce() {
	var (
		wg        sync.WaitGroup
		mu        sync.Mutex
		round     = map[string]*bookiepb.StatusResponse{}
		strangers []string
		heard     bool
	)
	_ = d.conns.cluster.meet(d.ctx) // if it fails, so do the calls, which report it
	for _, address := range d.topology.targets() {
		wg.Go(func() {
			status, err := d.statusOrSilence(address)
			if _, logged := d.foreign.Load(address); errors.Is(err, ErrWrongCluster) && !logged {
				d.foreign.Store(address, true)
				d.log.Warn("ignoring a bookie of another cluster", "error", err)
			}
			if err != nil {
				d.log.Debug("cannot get the status of a bookie", "bookie", address, "error", err)
			}
			mu.Lock()
			defer mu.Unlock()
			if errors.Is(err, clusteruuid.ErrStranger) {
				strangers = append(strangers, address)
			}
			round[address], heard = status, heard || err == nil
		})
	}
	wg.Wait()
	slices.Sort(strangers)
	if heard || len(strangers) == 0 {
		d.strangers.Store(nil)
	} else {
		d.strangers.Store(&strangers)
	}
	if !d.conns.cluster.met.Load() {
		clear(round) // it is not known yet which of the answers are a stranger's
	}
	d.dropForeign(round)
	d.topology.setStatuses(time.Now(), round)
}

// dropForeign drops the answers of a duplicate cluster when no registered bookie has answered. Registrations are never deleted,
// so bookies that have replaced ours still know them.
func (d *discovery) dropForeign(round map[string]*bookiepb.StatusResponse) {
	id := d.topology.absentBookie(round)
	if id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(d.ctx, d.opts.TryTimeout)
	defer cancel()
	for address, status := range round {
		if status != nil && !d.knowsBookie(ctx, address, id) {
			round[address] = nil
		}
	}
}

// knowsBookie reports whether the metadata behind an address has a record of bookie id. It follows one leader hint.
func (d *discovery) knowsBookie(ctx context.Context, address, id string) (known bool) {
	for tries := 0; tries < 2 && address != ""; tries++ {
		r, err := d.meta.AskAt(ctx, address,
			func(ctx context.Context, m bookiepb.MetadataClient, o grpc.CallOption) (*bookiepb.Result, error) {
				resp, err := m.Get(ctx, &bookiepb.GetRequest{Key: metadata.BookieKey(id)}, o)
				known = resp.GetItem().GetVersion() != 0
				return resp.GetResult(), err
			})
		if err != nil || r.GetCode() == bookiepb.Code_OK {
			return err == nil && known
		}
		address = r.GetLeader()
	}
	return false
}

// status returns ErrWrongCluster for a bookie of another cluster.
func (d *discovery) status(ctx context.Context, address string) (*bookiepb.StatusResponse, error) {
	c := &d.conns.cluster
	var refusal grpcmeta.MD
	status, err := d.conns.status(ctx, address, grpc.Trailer(&refusal))
	if err := c.uuid.Check(strings.Join(refusal.Get(bookiepb.UUIDHeader), "")); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrWrongCluster, address, err)
	}
	if err != nil {
		return nil, err
	}
	if id, want := status.ClusterId, c.adoptID(""); id != "" && want != "" && id != want {
		return nil, fmt.Errorf("%w: %s is of %s, this client of %s", ErrWrongCluster, address, id, want)
	}
	return status, nil
}

// CheckCluster returns ErrWrongCluster if a known bookie has another cluster id. It skips silent ones, and those with another
// UUID, which may have the address only for a moment.
func (c *Client) CheckCluster(ctx context.Context) error {
	for _, address := range c.topology.targets() {
		if _, err := c.discovery.status(ctx, address); errors.Is(err, ErrWrongCluster) && !errors.Is(err, clusteruuid.ErrStranger) {
			return fmt.Errorf("bookie at %s: %w", address, err)
		}
	}
	return nil
}

// Status asks every known bookie, and those at the addresses in also. Those that do not answer map to nil.
func (c *Client) Status(ctx context.Context, also ...string) map[string]*bookiepb.StatusResponse {
	out := map[string]*bookiepb.StatusResponse{}
	for _, address := range slices.Concat(c.topology.targets(), also) {
		if _, asked := out[address]; !asked {
			out[address], _ = c.discovery.status(ctx, address)
		}
	}
	return out
}

// Replicas returns how many bookies hold a group, or 0 if the client has not heard of it.
func (c *Client) Replicas(group ledger.GroupID) int {
	return len(c.topology.current().groups[group].replicas)
}
