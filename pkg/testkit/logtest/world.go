package logtest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/executor"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/bubble"
)

var TopicKey = metadata.TopicKey("public", "default", "persistent", "t")

// Roots counts payloads that somebody still holds, and overwrites those that nobody holds any more.
type Roots struct{ live atomic.Int64 }

type Root struct {
	Roots *Roots
	data  []byte
	Refs  atomic.Int64
}

func (r *Roots) Payload(s string) ledger.Payload {
	o := &Root{Roots: r, data: []byte(s)}
	o.Refs.Store(1)
	r.live.Add(1)
	return ledger.Payload{Data: o.data, Owner: o}
}

func (o *Root) Retain() {
	if o.Refs.Add(1) <= 1 {
		panic("retained after the last release")
	}
}

func (o *Root) Release() {
	switch n := o.Refs.Add(-1); {
	case n < 0:
		panic("released too often")
	case n == 0:
		for i := range o.data {
			o.data[i] = 0xDD
		}
		o.Roots.live.Add(-1)
	}
}

// World is a cluster and what is common to all brokers in a test.
type World struct {
	T       testing.TB
	Cluster *bookietest.Cluster
	Roots   *Roots
	nodes   []*Node
	caches  []*entrycache.Cache
}

// InWorld runs a test in virtual time; at the end no payload may be held by anybody.
func InWorld(t *testing.T, f func(w *World)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		w := NewWorld(t)
		f(w)
		w.End()
	})
}

func NewWorld(t testing.TB) *World {
	return &World{T: t, Cluster: bookietest.New(bookietest.Options{}), Roots: &Roots{}}
}

func (w *World) End() {
	for _, n := range w.nodes {
		n.Kill()
	}
	w.Cluster.Close()
	for _, n := range w.nodes {
		n.Exec.Close()
		n.Sub.Close()
	}
	for _, c := range w.caches {
		c.Close()
	}
	if n := w.Roots.live.Load(); n != 0 {
		w.T.Errorf("%d payloads are still held", n)
	}
	if n := w.Cluster.Outstanding(); n != 0 {
		w.T.Errorf("%d payloads read from bookies are still held", n)
	}
}

// Node is a broker that has the topic.
type Node struct {
	W      *World
	Client *bookietest.Client
	Wire   *Tripwire // instead of client, if set
	Exec   *executor.Executor
	Sub    *executor.Executor
	Cache  *entrycache.Cache
	Opts   managedledger.Options
	Epoch  ledger.Epoch
	Ml     *managedledger.ManagedLedger
	Dead   bool

	Mu        sync.Mutex
	Stored    []Done
	Barriers  []uint64
	LostBy    error
	confirmed ledger.Position
	OnDone    func(ops []managedledger.Op)

	Told, ToldBarriers int // by a script
	ToldLost           bool
}

type Done struct {
	Pos  ledger.Position
	Text string
}

// Node is a broker; it trims nothing unless the options have a retention.
func (w *World) Node(epoch ledger.Epoch, opts managedledger.Options) *Node {
	if opts.RetentionTime == 0 {
		opts.RetentionTime, opts.RetentionBytes = -1, -1
	}
	n := &Node{W: w, Client: w.Cluster.Client(), Epoch: epoch, Opts: opts}
	n.Exec = executor.New(fmt.Sprintf("topic-%d", epoch))
	n.Sub = executor.New(fmt.Sprintf("sub-%d", epoch))
	cache, err := entrycache.New(entrycache.Options{})
	if err != nil {
		w.T.Fatal(err)
	}
	n.Cache = cache
	w.caches = append(w.caches, cache)
	w.nodes = append(w.nodes, n)
	return n
}

// Completed implements managedledger.Listener.
func (n *Node) Completed(ops []managedledger.Op, first ledger.Position) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	for _, op := range ops {
		if op.Barrier {
			n.Barriers = append(n.Barriers, op.Sequence)
			continue
		}
		n.Stored = append(n.Stored, Done{first, string(op.Payload.Data)})
		first.Entry++
	}
	if n.Ml != nil {
		last := n.Ml.LastConfirmed()
		if last.Less(n.confirmed) {
			n.W.T.Errorf("last confirmed went back from %s to %s", n.confirmed, last)
		}
		if len(n.Stored) > 0 && last.Less(n.Stored[len(n.Stored)-1].Pos) {
			n.W.T.Errorf("completed %s before it was confirmed: %s", n.Stored[len(n.Stored)-1].Pos, last)
		}
		n.confirmed = last
	}
	if n.OnDone != nil {
		n.OnDone(ops)
	}
}

// Lost implements managedledger.Listener.
func (n *Node) Lost(err error) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.LostBy = err
}

func (n *Node) Results() []Done {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return append([]Done(nil), n.Stored...)
}

func (n *Node) LostErr() error {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.LostBy
}

// On runs f on an executor and waits for it.
func On(e *executor.Executor, f func()) {
	ch := make(chan struct{})
	e.PostFunc(func() {
		f()
		close(ch)
	})
	<-ch
}

func (n *Node) Env() managedledger.Env {
	env := managedledger.Env{
		Bookies: n.Client, Store: n.Client, Executor: n.Exec, Cache: n.Cache, Epoch: n.Epoch, Listener: n,
	}
	if n.Wire != nil {
		env.Bookies, env.Store = n.Wire, n.Wire
	}
	return env
}

// Open opens the managed ledger and waits.
func (n *Node) Open() error {
	ch := make(chan error, 1)
	managedledger.Open(n.Env(), TopicKey, n.Opts, func(m *managedledger.ManagedLedger, err error) {
		n.Ml = m
		ch <- err
	})
	return <-ch
}

func (n *Node) MustOpen() {
	n.W.T.Helper()
	if err := n.Open(); err != nil {
		n.W.T.Fatal(err)
	}
}

// Kill ends the broker like a crash.
func (n *Node) Kill() {
	if n.Dead {
		return
	}
	n.Dead = true
	n.Client.Kill()
	if n.Ml != nil {
		// What a dead process holds is gone with it; here it has to be given back by hand.
		On(n.Exec, n.Ml.Drop)
	}
}

// Add adds ops with these texts; "|" is a barrier.
func (n *Node) Add(texts ...string) {
	ops := make([]managedledger.Op, len(texts))
	for i, s := range texts {
		if s == "|" {
			ops[i] = managedledger.Op{Barrier: true, Sequence: uint64(i)}
			continue
		}
		ops[i] = managedledger.Op{Payload: n.W.Roots.Payload(s), Messages: 1}
	}
	On(n.Exec, func() { n.Ml.Add(ops) })
	for _, op := range ops {
		op.Payload.Release()
	}
}

func (n *Node) Close() error {
	ch := make(chan error, 1)
	On(n.Exec, func() { n.Ml.Close(func(err error) { ch <- err }) })
	return <-ch
}

func (n *Node) Cursor(o cursor.Options) (*cursor.Cursor, error) {
	o.Executor = n.Sub
	var c *cursor.Cursor
	ch := make(chan error, 1)
	On(n.Exec, func() {
		n.Ml.OpenCursor(o, func(got *cursor.Cursor, err error) {
			c = got
			ch <- err
		})
	})
	return c, <-ch
}

func (n *Node) MustCursor(o cursor.Options) *cursor.Cursor {
	n.W.T.Helper()
	c, err := n.Cursor(o)
	if err != nil {
		n.W.T.Fatal(err)
	}
	return c
}

// Read returns what one Read gives; nothing when it waits.
func (n *Node) Read(c *cursor.Cursor, entries int) ([]Done, error) {
	var got []Done
	ch := make(chan error, 1)
	On(n.Sub, func() {
		c.Read(ledger.Limits{Entries: entries, Bytes: 1 << 20}, func(es []ledger.Entry, err error) {
			for _, e := range es {
				got = append(got, Done{e.Position, string(e.Payload.Data)})
				e.Payload.Release()
			}
			ch <- err
		})
	})
	synctest.Wait()
	select {
	case err := <-ch:
		return got, err
	default:
	}
	cancelled := false
	On(n.Sub, func() { cancelled = c.CancelRead() })
	if cancelled {
		return got, nil
	}
	return got, <-ch
}

// ReadAll reads to the end.
func (n *Node) ReadAll(c *cursor.Cursor) []Done {
	n.W.T.Helper()
	var all []Done
	for failures := 0; ; {
		got, err := n.Read(c, 7)
		if err != nil {
			failures++
			if failures > 50 {
				n.W.T.Fatalf("read: %v", err)
			}
			Pass(50 * time.Millisecond) // virtual
			continue
		}
		if len(got) == 0 {
			return all
		}
		all = append(all, got...)
	}
}

// Everything reads the whole log through a fresh cursor.
func (n *Node) Everything() []Done {
	n.W.T.Helper()
	c := n.MustCursor(cursor.Options{Name: "everything", Initial: ledger.Earliest})
	all := n.ReadAll(c)
	On(n.Sub, func() { c.Close(nil) })
	synctest.Wait()
	return all
}

func Texts(ds []Done) string {
	s := make([]string, len(ds))
	for i, d := range ds {
		s[i] = d.Text
	}
	return strings.Join(s, " ")
}

func Expect(t testing.TB, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}

func MustBe(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got error %v, want %v", err, want)
	}
}

// Pass lets time pass; it is virtual.
func Pass(d time.Duration) { <-time.After(d) }

// MakeBusy writes a cursor once, after which its next write goes to a ledger.
func (n *Node) MakeBusy(c *cursor.Cursor) {
	n.Receive("write the cursor", func(done func(error)) { c.SetProperties(c.Properties(), done) })
}
