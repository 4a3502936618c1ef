package bookie

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/loopback"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// A cluster often waits for its metadata's disk, so more of them run at once than two cores suggest. -parallel overrides it.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "8"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	storagetest.Main(m)
}

// cluster is some bookies in this process, on the test's loopback, each with a directory and a disk that can be made to
// fail. Names are a, b, c….
type cluster struct {
	t        testing.TB
	loopback *loopback.Net
	dir      string
	change   func(*Options)
	members  []Member
	nodes    map[string]*testBookie
	conns    map[string]*grpc.ClientConn
	dialing  sync.Mutex // of conns
	retries  int        // of commands by execute: each may be in the log
}

type testBookie struct {
	*Bookie
	id   string
	addr string
	fs   *simdisk.Inject
	disk *simdisk.Mem
	data string
}

func newTestBookie(id, addr string) *testBookie {
	mem := simdisk.NewMem()
	return &testBookie{id: id, addr: addr, disk: mem, fs: simdisk.NewInject(mem), data: "/data"}
}

// node is what a bookie runs of a group, or nil.
func (b *testBookie) node(group ledger.GroupID) *raftnode.Node {
	if g := b.meta(); g != nil && group == ledger.MetadataGroup {
		return &g.Node
	}
	if g := b.groups.Get(group); g != nil {
		return &g.Node
	}
	return nil
}

func newCluster(t testing.TB, n int, change func(*Options)) *cluster {
	t.Helper()
	return newClusterOn(t, n, false, change)
}

// newClusterOn uses the real disk if asked to.
func newClusterOn(t testing.TB, n int, onDisk bool, change func(*Options)) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir(), change: change, nodes: map[string]*testBookie{}, conns: map[string]*grpc.ClientConn{}}
	c.loopback = loopback.Of(t)
	listeners := map[string]net.Listener{}
	for i := range n {
		id := string(rune('a' + i))
		l := c.listen(loopback.AnyPort)
		listeners[id] = l
		b := newTestBookie(id, l.Addr().String())
		if onDisk {
			b.fs, b.data = simdisk.NewInject(vfs.Disk{}), filepath.Join(c.dir, "data-"+id)
		}
		c.nodes[id] = b
		if i < 5 {
			c.members = append(c.members, Member{ID: id, Address: l.Addr().String()})
		}
	}
	for id, b := range c.nodes {
		c.init(b)
		c.start(id, listeners[id])
	}
	t.Cleanup(c.close)
	for id := range c.nodes {
		c.ready(id)
	}
	return c
}

// join adds a bookie that is no member of the metadata group.
func (c *cluster) join(id string) {
	c.t.Helper()
	l := c.listen(loopback.AnyPort)
	b := newTestBookie(id, l.Addr().String())
	c.nodes[id] = b
	c.init(b)
	c.start(id, l)
	c.ready(id)
}

func (c *cluster) init(b *testBookie) {
	c.t.Helper()
	_, err := Init(InitOptions{
		DataDir: b.data, MetadataDir: filepath.Join(c.dir, b.id), FS: b.fs, BookieID: b.id, ClusterID: "test", Metadata: c.members,
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

// listen opens a port. Outside a bubble, it is none that a stopped bookie of another test will come back to.
func (c *cluster) listen(address string) net.Listener {
	c.t.Helper()
	if bubble.Holds(c.t) {
		return c.loopback.Listen(address)
	}
	return storagetest.Listen(c.t, address)
}

func (c *cluster) options(b *testBookie, l net.Listener) Options {
	o := Options{
		DataDir: b.data, MetadataDir: filepath.Join(c.dir, b.id), FS: b.fs, Listener: l, ListenAddress: b.addr,
		Journal: JournalOptions{SegmentSize: 4 << 20, WriteTimeout: 2 * time.Second},
		Raft: RaftOptions{
			PreferredTimeout: 400 * time.Millisecond, FollowerTimeout: 800 * time.Millisecond, MetadataTimeout: 500 * time.Millisecond,
			RPCTimeout: 2 * time.Second,
		},
		MinFreeSpace: 1, Reserve: 1 << 20, ProbeInterval: 100 * time.Millisecond, LeadAfter: -1, LostAfter: 1,
		Logger: storagetest.Logger(c.t),
	}
	if _, bench := c.t.(*testing.B); !bench {
		o.Journal.TailSize = storagetest.TailSize
	}
	if c.loopback != nil && bubble.Holds(c.t) { // a sim has a network of its own, and on real ports the default is to be tested
		o.Dial = c.loopback.Dial
	}
	if c.change != nil {
		c.change(&o)
	}
	return o
}

// start opens a bookie at its address, on l if that is not nil.
func (c *cluster) start(id string, l net.Listener) {
	c.t.Helper()
	b := c.nodes[id]
	if l == nil {
		l = c.listen(b.addr)
	}
	var err error
	b.Bookie, err = Open(context.Background(), c.options(b, l))
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) ready(id string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), storagetest.Patience)
	defer cancel()
	if err := c.nodes[id].Ready(ctx); err != nil {
		c.t.Fatal(err)
	}
}

// subtest is a part of a test that shares its cluster.
type subtest struct {
	name string
	run  func(*testing.T, *cluster)
}

func (c *cluster) startReady(id string) {
	c.t.Helper()
	c.start(id, nil)
	c.ready(id)
}

// configure changes the options of the bookies that start from now on.
func (c *cluster) configure(change func(*Options)) {
	before := c.change
	c.change = func(o *Options) {
		before(o)
		change(o)
	}
}

// failure waits until a bookie says that its process must end.
func (c *cluster) failure(id string) (err error) {
	c.t.Helper()
	select {
	case err = <-c.nodes[id].Failed():
	case <-time.After(storagetest.Patience):
		c.t.Fatalf("bookie %s has not failed", id)
	}
	return err
}

// locate returns where an entry of group 1 lies in a bookie's log and journal.
func (c *cluster) locate(id string, l ledger.ID, entry ledger.EntryID) (runindex.Run, journal.Place) {
	c.t.Helper()
	g := c.nodes[id].groups.Get(1)
	at, err := g.FSM.Find(l, entry)
	if err != nil || !at.Found {
		c.t.Fatal(at, err)
	}
	place, _ := g.Store.Group.PlaceOf(at.Run.Index)
	return at.Run, place
}

// overwrite damages a segment of a bookie's journal.
func (c *cluster) overwrite(id string, segment uint64, at int64) {
	c.t.Helper()
	storagetest.Overwrite(c.t, c.nodes[id].disk, filepath.Join(c.nodes[id].data, offline.SegmentFile(segment)), at)
}

// restartFresh restarts a bookie, so that it has nothing in memory.
func (c *cluster) restartFresh(id string) *testBookie {
	c.t.Helper()
	c.stop(id)
	c.startReady(id)
	return c.nodes[id]
}

func (c *cluster) run(t *testing.T, all []subtest) {
	for _, f := range all {
		t.Log(f.name) // a bubble can have no subtests
		f.run(t, c)
	}
}

func (c *cluster) stop(id string) {
	c.t.Helper()
	b := c.nodes[id]
	if b.Bookie == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), storagetest.Patience)
	defer cancel()
	if err := b.Close(ctx); err != nil {
		c.t.Errorf("closing %s: %v", id, err)
	}
	b.Bookie = nil
	// Who calls the next one at once is not to get the end of a connection to this one.
	for conn := c.known(id); conn != nil && conn.GetState() == connectivity.Ready &&
		conn.WaitForStateChange(ctx, connectivity.Ready); {
	}
}

// stopAll closes all bookies at once.
func (c *cluster) stopAll() {
	var wg sync.WaitGroup
	for id := range c.nodes {
		wg.Go(func() { c.stop(id) })
	}
	wg.Wait()
}

func (c *cluster) close() {
	c.stopAll()
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}

// known is the connection to a bookie, nil if nobody has called it.
func (c *cluster) known(id string) *grpc.ClientConn {
	c.dialing.Lock()
	defer c.dialing.Unlock()
	return c.conns[id]
}

func (c *cluster) conn(id string) *grpc.ClientConn {
	c.t.Helper()
	c.dialing.Lock()
	defer c.dialing.Unlock()
	if conn := c.conns[id]; conn != nil {
		return conn
	}
	conn, err := grpc.NewClient("passthrough:///"+c.nodes[id].addr,
		append(bookiepb.ClientOptions(), grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(c.loopback.Dial))...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.conns[id] = conn
	return conn
}

func (c *cluster) bookie(id string) bookiepb.BookieClient {
	return bookiepb.NewBookieClient(c.conn(id))
}
func (c *cluster) metadata(id string) bookiepb.MetadataClient {
	return bookiepb.NewMetadataClient(c.conn(id))
}

// leader waits until a bookie other than those in not is the ready leader of a group.
func (c *cluster) leader(group ledger.GroupID, not ...string) string {
	c.t.Helper()
	var found string
	c.eventually(fmt.Sprintf("group %d has a leader", group), func() bool {
		for id, b := range c.nodes {
			if b.Bookie == nil || slices.Contains(not, id) {
				continue
			}
			if n := b.node(group); n != nil && n.IsReady() {
				found = id
				return true
			}
		}
		return false
	})
	return found
}

func (c *cluster) eventually(what string, cond func() bool) {
	c.t.Helper()
	storagetest.Eventually(c.t, what, cond)
}

// execute runs one command at the group's leader until the outcome is known.
func (c *cluster) execute(group ledger.GroupID, cmd ledger.Command) *bookiepb.Result {
	c.t.Helper()
	var res *bookiepb.Result
	c.eventually(cmd.String(), func() bool {
		res = c.executeAt(c.leader(group), group, cmd)
		switch res.GetCode() {
		case bookiepb.Code_UNKNOWN, bookiepb.Code_NOT_LEADER, bookiepb.Code_NO_GROUP, bookiepb.Code_OVERLOADED:
			c.retries++
			return false
		}
		return true
	})
	return res
}

func (c *cluster) executeAt(id string, group ledger.GroupID, cmd ledger.Command) *bookiepb.Result {
	ctx, cancel := context.WithTimeout(context.Background(), storagetest.Patience)
	defer cancel()
	resp, err := c.bookie(id).Execute(ctx, &bookiepb.ExecuteRequest{Group: uint32(group), Command: cmd.AppendTo(nil)})
	if err != nil {
		return &bookiepb.Result{Code: bookiepb.Code_UNKNOWN, Message: err.Error()}
	}
	return resp.GetResult()
}

func (c *cluster) want(res *bookiepb.Result, code bookiepb.Code, last int64) {
	c.t.Helper()
	if res.GetCode() != code || res.GetLast() != last {
		c.t.Fatalf("result %v, want %s with last %d", res, code, last)
	}
}

// open starts an append stream.
func (c *cluster) openStream(
	ctx context.Context, id string, group ledger.GroupID,
) grpc.BidiStreamingClient[bookiepb.AppendRequest, bookiepb.AppendResponse] {
	c.t.Helper()
	ctx = grpcmeta.AppendToOutgoingContext(ctx, bookiepb.GroupHeader, strconv.Itoa(int(group)), bookiepb.ClusterHeader, "test")
	s, err := c.bookie(id).Append(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

// read reads from one bookie.
func (c *cluster) read(id string, req *bookiepb.ReadRequest) ([]string, *bookiepb.Result) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), storagetest.Patience)
	defer cancel()
	out, res, err := readEntries(ctx, c.t, c.bookie(id), req)
	if err != nil {
		c.t.Fatalf("read of %v from %s: %v", req, id, err)
	}
	return out, res
}

// readEntries fails the test if the answer is malformed, and only returns the error of a broken connection.
func readEntries(
	ctx context.Context, t testing.TB, c bookiepb.BookieClient, req *bookiepb.ReadRequest,
) (out []string, _ *bookiepb.Result, _ error) {
	req.MaxEntries, req.MaxBytes = cmp.Or(req.MaxEntries, 1<<20), cmp.Or(req.MaxBytes, 1<<30)
	s, err := c.Read(ctx, req)
	if err != nil {
		return nil, nil, err
	}
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			t.Errorf("read of %v ended without a result", req)
		}
		if err != nil {
			return out, nil, err
		}
		if next := req.First + int64(len(out)); m.Count > 0 && m.First != next {
			t.Errorf("read of %v: chunk starts at %d, want %d", req, m.First, next)
		}
		for body, i := m.Entries, uint32(0); i < m.Count; i++ {
			var p []byte
			if p, body, err = ledger.NextEntry(body); err != nil {
				t.Errorf("read of %v: %v", req, err)
				return out, nil, err
			}
			out = append(out, string(p))
		}
		if m.Result != nil {
			return out, m.Result, nil
		}
	}
}
