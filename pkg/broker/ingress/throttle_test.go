package ingress_test

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/testkit/brokertest"
)

// throttlesOf returns why the connection is stopped, and whether its loop holds reads.
func throttlesOf(g *brokertest.Stage) (why ingress.Throttle, held bool) {
	g.OnLoop(func() { why, held = g.Link.Throttles(), g.Link.IO.Loop().Held() })
	return why, held
}

// pressure adds memory that others keep, so that the memory limit stays exceeded.
const pressure = 1 << 20

// reason is a way to stop a connection behind the frame A (sequence 0), in the same read as what follows.
type reason struct {
	name  string
	why   ingress.Throttle
	set   func(*brokertest.Options)
	first func(g *brokertest.Stage) []byte // A
	ids   []uint64                         // receipts of A at once
	mute  bool                             // the client does not read before clear
	// clear takes the reason away until it comes again; what A left unanswered is answered.
	clear func(g *brokertest.Stage)
}

func reasons() []reason {
	send := func(n int) func(g *brokertest.Stage) []byte {
		return func(g *brokertest.Stage) (b []byte) {
			for i := range n {
				b = append(b, brokertest.SendFrame(g.T, 1, uint64(i), "x")...)
			}
			return b
		}
	}
	second := func(*brokertest.Stage) { time.Sleep(1100 * time.Millisecond) }
	seconds := func(*brokertest.Stage) { time.Sleep(4 * time.Second) } // in which a frame of 33 bytes is earned
	slowly := func(n int) func(g *brokertest.Stage) []byte {
		return func(g *brokertest.Stage) []byte {
			g.Cluster.Delay(1, time.Second)
			return send(n)(g)
		}
	}
	return []reason{
		{name: "topic rate", why: ingress.ThrottleTopicRate, first: send(1), ids: []uint64{0}, clear: second,
			set: func(o *brokertest.Options) { o.Admission.TopicRate.Messages = 1 }},
		{name: "topic bytes", why: ingress.ThrottleTopicRate, first: send(1), ids: []uint64{0}, clear: seconds,
			set: func(o *brokertest.Options) { o.Admission.TopicRate.Bytes = 10 }},
		{name: "broker rate", why: ingress.ThrottleBrokerRate, first: send(1), ids: []uint64{0}, clear: second,
			set: func(o *brokertest.Options) { o.Admission.BrokerRate.Messages = 1 }},
		{name: "broker bytes", why: ingress.ThrottleBrokerRate, first: send(1), ids: []uint64{0}, clear: seconds,
			set: func(o *brokertest.Options) { o.Admission.BrokerRate.Bytes = 10 }},
		{name: "pending sends", why: ingress.ThrottlePending, first: slowly(1), clear: second,
			set: func(o *brokertest.Options) { o.MaxPendingPublishRequestsPerConnection = 1 }},
		{name: "bytes in flight", why: ingress.ThrottleBytes, first: slowly(1), clear: second,
			set: func(o *brokertest.Options) { o.Admission.MaxPublishBuffer = 1 }},
		{name: "outbound", why: ingress.ThrottleOutbound, mute: true,
			first: func(*brokertest.Stage) (b []byte) {
				for range 40 {
					b = protocol.AppendPing(b)
				}
				return b
			},
			clear: func(g *brokertest.Stage) {
				g.Reading.Do(func() { go g.Read(g.Conn) })
				synctest.Wait()
			},
			set: func(o *brokertest.Options) {
				o.Admission.HighWater, o.Admission.LowWater, o.Admission.PauseIfUnwritable = 300, 100, true
			}},
		{name: "namespace rate", why: ingress.ThrottleTopicRate, ids: []uint64{0}, clear: second,
			first: func(g *brokertest.Stage) []byte {
				limitNamespace(g, serving.Rate{Messages: 1})
				return send(1)(g)
			}},
		{name: "namespace bytes", why: ingress.ThrottleTopicRate, ids: []uint64{0}, clear: seconds,
			first: func(g *brokertest.Stage) []byte {
				limitNamespace(g, serving.Rate{Bytes: 10})
				return send(1)(g)
			}},
		{name: "cooldown", why: ingress.ThrottleCooldown, ids: []uint64{0}, clear: second,
			first: func(g *brokertest.Stage) []byte {
				g.OnLoop(func() { g.Link.CoolDownUntil(time.Now().Add(time.Hour)) })
				return send(1)(g)
			},
			set: func(o *brokertest.Options) { o.Admission.Cooldown, o.Admission.CooldownRate = time.Hour, 1 }},
	}
}

// limitNamespace gives the topics of public/default a rate, as an administrator does.
func limitNamespace(g *brokertest.Stage, r serving.Rate) {
	g.T.Helper()
	ns, err := naming.ParseNamespaceName("public/default")
	if err == nil {
		err = brokertest.SetPublishRate(g.T.Context(), g.Broker.Services(), ns, r)
	}
	if err != nil {
		g.T.Fatal(err)
	}
	synctest.Wait()
}

// begun writes A and rest at once and checks that the connection stops behind A.
func (r *reason) begun(g *brokertest.Stage, rest ...[]byte) {
	g.T.Helper()
	if !r.mute {
		go g.Read(g.Conn)
	}
	b := r.first(g)
	for _, x := range rest {
		b = append(b, x...)
	}
	if len(b) > 1024 {
		g.T.Fatal("more than one read")
	}
	g.Push(b)
	g.Wants("A", r.ids...)
	if why, _ := throttlesOf(g); why != r.why {
		g.T.Fatalf("throttled for %b, want %b", why, r.why)
	}
}

// next is the sequence id of the first SEND behind A.
func (r *reason) next() uint64 {
	if r.why == ingress.ThrottleOutbound {
		return 0
	}
	return 1
}

// all are the receipts up to the last SEND.
func all(last uint64) (ids []uint64) {
	for i := range last + 1 {
		ids = append(ids, i)
	}
	return ids
}

// eachReason runs f for every reason, with a memory limit that any frame exceeds.
func eachReason(t *testing.T, f func(g *brokertest.Stage, r *reason)) {
	for _, r := range reasons() {
		t.Run(strings.ReplaceAll(r.name, " ", "-"), func(t *testing.T) {
			brokertest.OnStage(t, func(o *brokertest.Options) {
				o.Admission.FrameMemory, o.Admission.MaxPublishBuffer = ingress.FrameMemoryEnabled, -1
				if r.set != nil {
					r.set(o)
				}
			}, func(g *brokertest.Stage) {
				g.Broker.Ingress.SetFrameMemoryLimit(1)
				f(g, &r)
			})
		})
	}
}

// drainHeld clears the reason until the receipts have come, while reads stay held.
func (r *reason) drainHeld(g *brokertest.Stage, last uint64) {
	g.T.Helper()
	for i := 0; len(g.Stored()) < int(last+1); i++ {
		if i > 10 {
			g.T.Fatalf("stalled at %v", g.Stored())
		}
		r.clear(g)
		if _, held := throttlesOf(g); !held {
			g.T.Fatal("reads are free")
		}
	}
	g.Wants("drained", all(last)...)
}

// Each frame of the queue throttles again; they come one by one.
func TestQueueThrottlesAgain(t *testing.T) {
	eachReason(t, func(g *brokertest.Stage, r *reason) {
		b := r.next()
		var rest [][]byte
		const frames = 5
		for i := range uint64(frames) {
			rest = append(rest, brokertest.SendFrame(g.T, 1, b+i, "b"))
		}
		r.begun(g, rest...)
		g.Broker.Ingress.ChargeMemory(pressure)
		before := len(g.Stored())
		r.clear(g)
		n := len(g.Stored()) - before
		if r.why == ingress.ThrottleOutbound {
			g.Wants("all at once", all(b+frames-1)...)
		} else if n == 0 || n >= frames {
			t.Fatalf("%d of %d frames in the first step", n, frames)
		}
		r.drainHeld(g, b+frames-1)
		time.Sleep(20 * time.Second)
		g.Broker.Ingress.ChargeMemory(-pressure)
		wantIdle(g)
	})
}

// The connection is closed with frames in its queue, by the client or by us: nothing of it stays.
func TestQueuedFrameClose(t *testing.T) {
	for _, ours := range []bool{false, true} {
		eachReason(t, func(g *brokertest.Stage, r *reason) {
			b := r.next()
			r.begun(g, brokertest.SendFrame(g.T, 1, b, "b"), brokertest.SendFrame(g.T, 1, b+1, "b"))
			g.Broker.Ingress.ChargeMemory(pressure)
			_ = g.Conn.Close()
			if ours {
				g.OnLoop(func() { g.Link.IO.Close(net.ErrClosed) })
				g.OnLoop(func() {})
				nobodyWaits(g)
			}
			time.Sleep(10 * time.Second)
			g.Broker.Ingress.ChargeMemory(-pressure)
			time.Sleep(10 * time.Second)
			g.OnLoop(func() {
				if !g.Link.IsClosed {
					t.Error("not closed")
				}
			})
			wantIdle(g)
			p := g.Join() // the loop serves others
			p.Publish(1, 0, "x")
		})
	}
}

// wantIdle checks that nothing is in flight, nothing kept and nobody waits.
func wantIdle(g *brokertest.Stage) {
	g.T.Helper()
	time.Sleep(2 * time.Second)
	synctest.Wait()
	g.OnLoop(func() {
		if !g.Link.LoopIsIdle() {
			g.T.Error("sends are in flight, or connections are stopped")
		}
		if g.Link.IO.Loop().Held() {
			g.T.Error("reads are held")
		}
	})
	if n := g.Broker.Ingress.Memory.Used.Load(); n != 0 {
		g.T.Errorf("%d bytes kept", n)
	}
	nobodyWaits(g)
}

// nobodyWaits checks that the lines of all rates are empty.
func nobodyWaits(g *brokertest.Stage) {
	g.T.Helper()
	for _, lt := range g.Broker.Topics.All(nil) {
		if n := lt.Limit.Waiting() + g.Broker.Ingress.WaitingForRate(); n != 0 {
			g.T.Errorf("%d wait", n)
		}
	}
}

// A connection that is not read because of others' memory is neither pinged nor found dead, and its handshake has time.
func TestHeldReadsAreNoSilence(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Admission.FrameMemory, o.KeepAliveInterval = ingress.FrameMemoryEnabled, 30*time.Second
	}, func(g *brokertest.Stage) {
		go g.Read(g.Conn)
		var answers []bool
		answer := func(alive bool) { answers = append(answers, alive) }
		g.Link.Session.(serving.Client).Probe(answer)
		g.OnLoop(func() {})
		g.Broker.Ingress.ChargeMemory(1 << 40)
		late := brokertest.Pipe(g.T, g.Broker) // no room to read CONNECT
		g.Link.Session.(serving.Client).Probe(answer)
		g.OnLoop(func() {})
		time.Sleep(10 * time.Minute)
		g.OnLoop(func() {
			if len(answers) != 2 || !answers[0] || !answers[1] || g.Link.IsClosed {
				t.Errorf("answers %v, closed %t", answers, g.Link.IsClosed)
			}
		})
		g.Broker.Ingress.ChargeMemory(-1 << 40)
		late.Handshake()
		g.Push(brokertest.SendFrame(t, 1, 0, "x"))
		g.Wants("alive", 0)
	})
}
