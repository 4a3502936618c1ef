package raftnode

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// lanesOn serves lanes, and gRPC, on a host of a network in memory.
func lanesOn(n *storagetest.Net, host string, serve func(context.Context, net.Conn) error) (stop func()) {
	ls := peers.NewLanes(serve, slog.New(slog.DiscardHandler))
	server := grpc.NewServer(append(bookiepb.ServerOptions(), grpc.Creds(ls))...)
	return storagetest.ServeOn(n, host, server, ls.Stop)
}

// A caller that stops talking, at any moment, does not keep a lane for ever; one that pings does.
func TestSilentLaneEnds(t *testing.T) {
	hello := func(*testing.T, *bookiepb.Lane) {}
	for name, say := range map[string]func(*testing.T, *bookiepb.Lane){
		"before the hello": nil,
		"after it":         hello,
		"after a call": func(t *testing.T, lane *bookiepb.Lane) {
			if err := errors.Join(lane.PutRequest(&bookiepb.RaftRequest{Id: 1}), lane.Flush()); err != nil {
				t.Fatal(err)
			}
			if resp, err := lane.ReadResponse(); err != nil || resp.GetId() != 1 {
				t.Errorf("%v, %v", resp, err)
			}
		},
		"after a minute of pings": func(t *testing.T, lane *bookiepb.Lane) {
			for range 12 {
				time.Sleep(peers.PingInterval)
				lane.PutPing()
				if err := lane.Flush(); err != nil {
					t.Fatal(err)
				}
				if resp, err := lane.ReadResponse(); resp != nil || err != nil {
					t.Fatalf("%v, %v is no answer to a ping", resp, err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n := storagetest.NewNet()
				ls := testLinks(t, datadir.Member{ID: "b", Address: "b:1"})
				service := &Service{
					Links: ls, Find: func(ledger.GroupID) *Transport { return nil }, Opts: settings.RaftOptions{RPCTimeout: time.Second},
				}
				defer lanesOn(n, "b", service.Exchange)()
				conn, err := n.Dialer("a")(t.Context(), "b:1")
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				lane := bookiepb.NewLane(conn)
				if say == nil {
					if _, err := conn.Write([]byte(bookiepb.LaneMagic[:3])); err != nil {
						t.Fatal(err)
					}
				} else {
					h, err := lane.Call(datadir.Identity{ClusterID: "test", BookieID: "b"}.Hello())
					if err != nil || h.GetError() != "" {
						t.Fatalf("%v, %v", h, err)
					}
					say(t, lane)
				}
				start := time.Now()
				if m, err := lane.ReadResponse(); !errors.Is(err, io.EOF) {
					t.Errorf("%v, %v", m, err)
				}
				if since := time.Since(start); since > peers.LaneTimeout {
					t.Errorf("it took %v", since)
				}
			})
		})
	}
}

// A peer that is there and says nothing is found out: calls fail, the connection is given up, and one that talks again is
// used.
func TestSilentPeerIsDialledAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := storagetest.NewNet()
		var lanes, lost atomic.Int64
		var talks atomic.Bool
		stop := lanesOn(n, "b", func(ctx context.Context, conn net.Conn) error {
			lanes.Add(1)
			return peerB(func(*bookiepb.RaftRequest) bool { return talks.Load() })(ctx, conn)
		})
		defer stop()
		ls := linksToB(t, n)
		ls.Lost = func(string) { lost.Add(1) }
		tr := newTransport(1, ls, fault.NewHealth(nil), settings.RaftOptions{RPCTimeout: time.Second})
		call := func() error {
			return tr.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{})
		}
		if err := call(); err == nil {
			t.Error("a call that nobody answered succeeded")
		}
		time.Sleep(peers.LaneTimeout + time.Second)
		if lost.Load() != 1 || lanes.Load() != 2 {
			t.Errorf("lost %d times, %d lanes", lost.Load(), lanes.Load())
		}
		talks.Store(true)
		if err := call(); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Hour) // pings keep it
		if lanes.Load() != 2 {
			t.Errorf("%d lanes", lanes.Load())
		}
	})
}

// A call waits for a peer that is away, while others commit more. What was committed when the call was made is not what the peer
// has missed.
func TestCallThatWaitedDoesNotSayWhatIsCommitted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := storagetest.NewNet()
		ls := linksToB(t, n)
		tr := newTransport(1, ls, fault.NewHealth(nil), settings.RaftOptions{RPCTimeout: time.Minute})
		done := make(chan error, 1)
		call := func() {
			done <- tr.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 1, LeaderCommitIndex: 4}, &raft.AppendEntriesResponse{})
		}
		go call()
		time.Sleep(10 * time.Second)
		said := make(chan uint64, 3)
		defer lanesOn(n, "b", peerB(func(req *bookiepb.RaftRequest) bool {
			said <- req.GetAppendEntries().GetLeaderCommitIndex()
			return true
		}))()
		for _, want := range []uint64{0, 4} {
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			if got := <-said; got != want {
				t.Errorf("%d is committed, want %d", got, want)
			}
			go call()
		}
		<-done
	})
}

// peerB serves the lanes of bookie b, and answers the calls that it is told to.
func peerB(answers func(*bookiepb.RaftRequest) bool) func(context.Context, net.Conn) error {
	return func(_ context.Context, conn net.Conn) error {
		lane := bookiepb.NewLane(conn)
		err := lane.Answer(&bookiepb.RaftHello{ClusterId: "test", BookieId: "b"}, func(*bookiepb.RaftHello) error { return nil })
		for err == nil {
			var req *bookiepb.RaftRequest
			if req, err = lane.ReadRequest(); err != nil || !answers(req) {
				continue
			}
			if req == nil {
				lane.PutPing()
			} else {
				err = lane.PutResponse(&bookiepb.RaftResponse{
					Id: req.GetId(), Body: &bookiepb.RaftResponse_AppendEntries{AppendEntries: &bookiepb.AppendEntriesResult{Success: true}},
				})
			}
			err = errors.Join(err, lane.Flush())
		}
		return err
	}
}

// What an error says cannot end a lane, on which other groups' calls are answered, too.
func TestAnswerCanBeEncoded(t *testing.T) {
	tr := newTransport(1, testLinks(t, datadir.Member{ID: "b", Address: "b:1"}), fault.NewHealth(nil),
		settings.RaftOptions{RPCTimeout: time.Second})
	tr.health.Fail(errors.New("file \xff is damaged"))
	service := &Service{Links: tr.Links, Find: func(ledger.GroupID) *Transport { return tr }}
	resp := service.answer(t.Context(), &bookiepb.RaftRequest{
		Id: 1, Group: 1, ClusterId: "test", Body: &bookiepb.RaftRequest_TimeoutNow{TimeoutNow: &bookiepb.TimeoutNow{}},
	})
	here, there := net.Pipe()
	defer here.Close()
	defer there.Close()
	if err := bookiepb.NewLane(here).PutResponse(resp); err != nil || !strings.Contains(resp.GetError(), "is damaged") {
		t.Errorf("%v: %v", resp, err)
	}
}

// Somebody who connects and says nothing, or not enough, does not keep a bookie from closing.
func TestSilentStrangersDoNotKeepABookie(t *testing.T) {
	for _, said := range []string{"", bookiepb.LaneMagic[:1], bookiepb.LaneMagic, "PRI * HTTP"} {
		t.Run(said, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n := storagetest.NewNet()
				service := &Service{Links: testLinks(t, datadir.Member{ID: "b", Address: "b:1"})}
				stop := lanesOn(n, "b", service.Exchange)
				conn, err := n.Dialer("a")(t.Context(), "b:1")
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				if _, err := conn.Write([]byte(said)); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				start := time.Now()
				stop()
				if took := time.Since(start); took > bookiepb.HandshakeTimeout {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

// slowConn is a connection on which large writes wait until they are let through.
type slowConn struct {
	net.Conn
	arriving chan<- struct{}
	let      <-chan struct{}
}

func (c *slowConn) Write(p []byte) (int, error) {
	if len(p) >= peers.BulkMessage {
		c.arriving <- struct{}{}
		<-c.let
	}
	return c.Conn.Write(p)
}

// raftPeer serves the raft calls to bookie b for groups 1 and 2, which agree to everything.
func raftPeer(t *testing.T) datadir.Member {
	t.Helper()
	l := storagetest.Listen(t, "127.0.0.1:0")
	b := datadir.Member{ID: "b", Address: l.Addr().String()}
	links := testLinks(t, b)
	links.Self.BookieID = "b"
	groups := map[ledger.GroupID]*Transport{}
	for id := ledger.GroupID(1); id <= 2; id++ {
		tr := newTransport(id, links, fault.NewHealth(nil), settings.RaftOptions{RPCTimeout: storagetest.Patience})
		groups[id] = tr
		t.Cleanup(answerCalls(tr, func(*raft.AppendEntriesRequest) raft.AppendEntriesResponse {
			return raft.AppendEntriesResponse{Success: true}
		}))
	}
	service := &Service{
		Links: links, Find: func(id ledger.GroupID) *Transport { return groups[id] },
		Opts: settings.RaftOptions{RPCTimeout: storagetest.Patience},
	}
	lanes := peers.NewLanes(service.Exchange, slog.New(slog.DiscardHandler))
	server := grpc.NewServer(append(bookiepb.ServerOptions(), grpc.Creds(lanes))...)
	bookiepb.RegisterRaftServer(server, service)
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := server.Serve(l); err != nil {
			t.Error(err)
		}
	}()
	t.Cleanup(func() {
		server.Stop()
		lanes.Stop()
		<-served
	})
	return b
}

// testLinks are those of bookie a.
func testLinks(t *testing.T, b datadir.Member) *peers.Links {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	book := peers.OpenAddressBook(simdisk.NewMem(), "/data", []datadir.Member{{ID: "a", Address: "nowhere"}, b}, log)
	conns := peers.NewConns(nil)
	ls := peers.NewLinks(datadir.Identity{ClusterID: "test", BookieID: "a"}, book, conns, log)
	t.Cleanup(func() {
		ls.Close()
		conns.Close()
	})
	return ls
}

// While entries of tens of MiB are on their way to a peer for one group, heartbeats reach it: of another group, and of
// the same one.
func TestLargeCallDelaysNoOther(t *testing.T) {
	arriving, let := make(chan struct{}), make(chan struct{})
	peer := raftPeer(t)
	ls := testLinks(t, peer)
	ls.Conns.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		return &slowConn{Conn: conn, arriving: arriving, let: let}, err
	}
	call := func(group ledger.GroupID, entries ...*raft.Log) error {
		tr := newTransport(group, ls, fault.NewHealth(nil), settings.RaftOptions{RPCTimeout: storagetest.Patience})
		var resp raft.AppendEntriesResponse
		return tr.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 1, Entries: entries}, &resp)
	}
	large := make(chan error, 1)
	go func() { large <- call(1, &raft.Log{Index: 1, Term: 1, Data: make([]byte, 16<<20)}) }()
	select {
	case <-arriving:
	case <-time.After(storagetest.Patience):
		t.Fatal("the large call does not arrive")
	}
	for _, group := range []ledger.GroupID{2, 1} {
		if err := call(group); err != nil {
			t.Errorf("heartbeat of group %d: %v", group, err)
		}
	}
	select {
	case err := <-large:
		t.Fatalf("the large call did not wait: %v", err)
	default:
	}
	close(let)
	if err := <-large; err != nil {
		t.Errorf("the large call: %v", err)
	}
}

// answerCalls stands in for raft: it answers the AppendEntries calls of a transport until stop.
func answerCalls(tr *Transport, answer func(*raft.AppendEntriesRequest) raft.AppendEntriesResponse) (stop func()) {
	go func() {
		for {
			select {
			case rpc := <-tr.Consumer():
				rpc.Respond(new(answer(rpc.Command.(*raft.AppendEntriesRequest))), nil)
			case <-tr.closed:
				return
			}
		}
	}()
	return func() { close(tr.closed) }
}

// serviceOfB returns the service of bookie b, and the transport of its only replica.
func serviceOfB(t *testing.T, o settings.RaftOptions) (*Service, *Transport) {
	links := testLinks(t, datadir.Member{ID: "b", Address: "b:1"})
	links.Self.BookieID = "b"
	tr := newTransport(1, links, fault.NewHealth(nil), o)
	return &Service{Links: links, Find: func(ledger.GroupID) *Transport { return tr }, Opts: o}, tr
}

// linksToB are those of bookie a, on a network in memory.
func linksToB(t *testing.T, n *storagetest.Net) *peers.Links {
	links := testLinks(t, datadir.Member{ID: "b", Address: "b:1"})
	links.Conns.Dial = n.Dialer("a")
	return links
}
