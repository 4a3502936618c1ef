package ingress_test

import (
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/testkit/brokertest"
	"geminga/rpc/pulsarpb"
)

// Many connections each keep one small message that storage does not answer. What that pins is counted to the
// byte, in the modes that count, and shown; ENABLED stops reading at the limit and goes on when storage answers.
func TestSmallFramesPinRoots(t *testing.T) {
	const conns = 200
	for _, mode := range []ingress.FrameMemoryMode{
		ingress.FrameMemoryDisabled, ingress.FrameMemoryTracking, ingress.FrameMemoryAuto, ingress.FrameMemoryEnabled,
	} {
		t.Run(mode.String(), func(t *testing.T) {
			brokertest.OnStage(t, func(o *brokertest.Options) {
				o.Admission.FrameMemory, o.Admission.MaxPublishBuffer = mode, 64<<20
			}, func(g *brokertest.Stage) {
				g.Broker.Ingress.SetFrameMemoryLimit(conns / 2 << 10) // half of what they are going to keep: a root of 1 KiB each
				peers := []*brokertest.Peer{g.Peer}
				for len(peers) < conns {
					peers = append(peers, g.Join())
				}
				g.Cluster.Hold(1)
				for _, p := range peers {
					go func() { _, _ = p.Conn.Write(brokertest.SendFrame(t, 1, 0, string(make([]byte, 100)))) }()
					synctest.Wait()
				}
				_, held := throttlesOf(g)
				used := g.Broker.Ingress.Memory.Used.Load()
				switch mode {
				case ingress.FrameMemoryDisabled:
					if used != 0 || held {
						t.Errorf("%d bytes counted, held %t", used, held)
					}
				case ingress.FrameMemoryEnabled:
					// Above the limit by one root when it stops; every reader had asked for its bytes before, though.
					if used <= conns/2<<10 || used > conns<<10 || !held {
						t.Errorf("%d bytes counted, held %t", used, held)
					}
				default:
					if used != conns<<10 || held {
						t.Errorf("%d bytes counted, want %d; held %t", used, conns<<10, held)
					}
				}
				usage, throttled := gauges(g)
				if usage != used || throttled != (mode == ingress.FrameMemoryEnabled) {
					t.Errorf("metrics say %d, %t", usage, throttled)
				}
				g.Cluster.Release(1)
				for _, p := range peers {
					p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
				}
				time.Sleep(time.Minute) // the cache copies; what is left is written
				wantIdle(g)
				if usage, throttled := gauges(g); usage != 0 || throttled {
					t.Errorf("in the end metrics say %d, %t", usage, throttled)
				}
			})
		})
	}
}

func gauges(g *brokertest.Stage) (usage int64, throttled bool) {
	found := 0
	for _, m := range g.Broker.Stats.Metrics() {
		for p := range m.Points {
			switch m.Name {
			case "pulsar.broker.publish.in.progress.buffer.memory.usage":
				usage = int64(p.Values[0])
				found++
			case "pulsar.broker.publish.in.progress.buffer.memory.throttled":
				throttled = p.Values[0] == 1
				found++
			}
		}
	}
	if found != 2 {
		g.T.Error("metrics are missing")
	}
	return usage, throttled
}

// Modes change while connections keep frames.
func TestFrameMemoryModesOnLiveConnections(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Admission.FrameMemory, o.Admission.MaxPublishBuffer = ingress.FrameMemoryDisabled, 1
	}, func(g *brokertest.Stage) {
		go g.Read(g.Conn)
		g.OnLoop(func() { g.Link.LiftLimitOfLoop() })
		next := uint64(0)
		send := func() {
			g.Push(brokertest.SendFrame(t, 1, next, "x"))
			next++
		}
		kept := func(what string, bytes int64, held bool) {
			t.Helper()
			synctest.Wait()
			if n, h := g.Broker.Ingress.Memory.Used.Load(), g.Link.IO.Loop().Held; n != bytes {
				t.Errorf("%s: %d bytes kept, want %d", what, n, bytes)
			} else {
				g.OnLoop(func() {
					if h() != held {
						t.Errorf("%s: held %t", what, !held)
					}
				})
			}
		}
		g.Cluster.Hold(1)
		send()
		kept("disabled", 0, false)
		g.Broker.Ingress.SetFrameMemoryMode(ingress.FrameMemoryTracking)
		send()
		kept("tracking", 1<<10, false)
		g.Broker.Ingress.SetFrameMemoryMode(ingress.FrameMemoryEnabled)
		kept("enabled", 1<<10, true)
		g.Broker.Ingress.SetFrameMemoryLimit(3 << 10)
		kept("enabled, higher limit", 1<<10, false)
		send()
		kept("enabled, another", 2<<10, false)
		g.Broker.Ingress.SetFrameMemoryLimit(1)
		kept("enabled, lower limit", 2<<10, true)
		g.Broker.Ingress.SetFrameMemoryMode(ingress.FrameMemoryDisabled)
		kept("disabled, still counting down", 2<<10, false)
		send()
		kept("disabled", 2<<10, false)
		g.Broker.Ingress.SetFrameMemoryMode(ingress.FrameMemoryAuto)
		kept("auto", 2<<10, false)
		g.Cluster.Release(1)
		time.Sleep(time.Second)
		kept("all stored", 0, false)
		if n := len(g.Stored()); n != int(next) {
			t.Errorf("%d of %d receipts", n, next)
		}
	})
}

// AUTO takes effect when use of all roots passes 85 % of the budget, and ends below 65 %.
func TestFrameMemoryAutoOnLiveConnections(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Admission.FrameMemory, o.Admission.MaxPublishBuffer, o.Admission.MaxDirectMemory = ingress.FrameMemoryAuto, 4<<10, 40<<10
	}, func(g *brokertest.Stage) {
		g.OnLoop(func() { g.Link.LiftLimitOfLoop() })
		g.Cluster.Hold(1)
		peers := []*brokertest.Peer{g.Peer}
		for {
			if _, held := throttlesOf(g); held {
				break
			}
			if len(peers) > 100 {
				t.Fatal("never held")
			}
			if used, use := g.Broker.Ingress.Memory.Used.Load(), g.Broker.Ingress.Group.RootBytes(); used > 6<<10 && use >= 34<<10 {
				t.Fatalf("not held with %d kept, %d used", used, use)
			}
			p := peers[len(peers)-1]
			peers = append(peers, g.Join())
			go func() { _, _ = p.Conn.Write(brokertest.SendFrame(t, 1, 0, "x")) }()
			synctest.Wait()
		}
		// What was in use at the decision is gone by now: buffers that are being written count for a moment. The exact
		// thresholds are TestFrameMemoryThresholds'; here what is kept cannot shrink while the bookies stand still.
		if used := g.Broker.Ingress.Memory.Used.Load(); used <= 6<<10 {
			t.Errorf("held with %d kept", used)
		}
		g.Cluster.Release(1)
		time.Sleep(time.Second)
		if _, held := throttlesOf(g); held || g.Broker.Ingress.Memory.Used.Load() != 0 {
			t.Errorf("held with %d kept", g.Broker.Ingress.Memory.Used.Load())
		}
	})
}

// Entries in the cache keep receive buffers, unless they are copied. The change counts for what comes after it.
func TestCopyEntriesAtRunTime(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Admission.FrameMemory, o.Cache.CopyEntries = ingress.FrameMemoryTracking, false
	}, func(g *brokertest.Stage) {
		g.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})
		g.Publish(1, 0, "a")
		synctest.Wait()
		if n := g.Broker.Ingress.Memory.Used.Load(); n == 0 {
			t.Error("the cache keeps no receive buffer")
		}
		g.Broker.Topics.TopicEnv.Ledger.Cache.SetCopyEntries(true)
		before := g.Broker.Ingress.Memory.Used.Load()
		g.Publish(1, 1, "b")
		synctest.Wait()
		if n := g.Broker.Ingress.Memory.Used.Load(); n != before {
			t.Errorf("%d bytes kept with what was there before, %d now", before, n)
		}
		time.Sleep(5 * time.Second) // the cache lets go of the first
		if n := g.Broker.Ingress.Memory.Used.Load(); n != 0 {
			t.Errorf("%d bytes kept", n)
		}
		g.Broker.Topics.TopicEnv.Ledger.Cache.SetCopyEntries(false)
		g.Publish(1, 2, "c")
		synctest.Wait()
		if n := g.Broker.Ingress.Memory.Used.Load(); n == 0 {
			t.Error("the cache copies still")
		}
	})
}
