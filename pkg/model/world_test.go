package model

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/offload"
	"geminga/pkg/broker"
	"geminga/pkg/broker/tables"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/log/backlogcache"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/sparemem"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/testkit/storetest"
	"geminga/pkg/topics/layout"
)

const (
	offsetsRetention = 4 * Day
	fetchHold        = time.Hour
	stepsPerSeed     = 150
)

var namespace = naming.NamespaceName{Tenant: "public", Namespace: "default"}

func TestRandomAcrossProtocols(t *testing.T) {
	foundNearby := 0
	inEachWorld(t, 8, func(w *world) {
		for range stepsPerSeed {
			w.step()
		}
		w.finish()
		w.nearby.check(w.t)
		foundNearby += w.nearby.found
	})
	if foundNearby == 0 && !t.Failed() {
		t.Error("no nearby broker has read from the storage")
	}
}

func inEachWorld(t *testing.T, usualSeeds int, run func(*world)) {
	for seed := range seeds.Each(usualSeeds) {
		if t.Failed() {
			break
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { run(newWorld(t, uint64(seed))) })
		})
	}
}

// world is bookies in memory, the one broker that runs on them now, and the model.
type world struct {
	Model
	Codec
	t       *testing.T
	random  *rand.Rand
	began   time.Time
	history []string

	bookies *bookietest.Cluster
	client  *bookietest.Client
	broker  *brokertest.Broker
	kafka   *kafka.Frontend // nil while the listener is off

	objects    storetest.Store
	offloading offload.Defaults

	backlogCache bool
	nearby       nearbyReads

	tables       map[*Topic]*tableFiles // nil until the first run of one
	transactions []*Transaction         // those that are open
	limitedUntil time.Time              // a rate limit may delay a fetch until then
	serial       int
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 41)), began: time.Now()}
	w.Codec = Codec{Test: t, Typed: seed%2 == 1}
	w.Model = Model{Test: t, OffsetsRetention: offsetsRetention, FetchHold: fetchHold}
	w.tables = map[*Topic]*tableFiles{}
	w.backlogCache = seed%3 == 1
	t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // until what a crash has left waiting gives up
	w.newBookies()
	w.chooseOffloading()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the steps were:\n" + strings.Join(w.history, "\n"))
		}
	})
	w.BrokerKeepsForEver = w.oneIn(6)
	w.start(!w.oneIn(3))
	w.createTopic()
	return w
}

func (w *world) oneIn(n int) bool { return w.random.IntN(n) == 0 }

func pick[T any](w *world, from ...T) T { return from[w.random.IntN(len(from))] }

func (w *world) note(format string, args ...any) {
	w.history = append(w.history, fmt.Sprintf("%14v  ", time.Since(w.began).Round(time.Second))+fmt.Sprintf(format, args...))
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) ctx() context.Context { return w.t.Context() }

// start opens a broker whose ledgers are short, so that there is always something to trim. It checks seldom, so that days pass
// quickly.
func (w *world) start(listener bool) {
	const check = 20 * time.Minute
	w.note("start a broker; with Kafka's listener: %t", listener)
	w.client, w.kafka = w.bookies.Client(), nil
	if listener {
		o := kafka.Options{
			Listeners: []kafka.Listener{{Name: "PLAINTEXT", Advertised: "broker:9092"}},
			Namespace: namespace, ClusterID: func(context.Context) string { return "model" },
			Topics: func(core *broker.Core) kafka.TopicAdmin { return admin.NewTopicAdmin(core, nil, false) },
		}
		o.Groups.OffsetsRetention = offsetsRetention
		w.kafka = kafka.New(o)
	}
	w.broker = brokertest.StartOn(w.t, w.bookies, brokertest.InBubble, func(o *brokertest.Options) {
		o.Bookies, o.Store, o.Watch, o.LastEntry = w.client, w.client, w.client.Watch, w.client.LastEntry
		o.Tiering, o.Backup.Retention, o.Backup.CollectInterval = w.tiering(), Day, 2*time.Hour
		o.Tables = tables.Options{StoreURL: "s3://tables", Address: objectstore.Address{Bucket: "tables"}}
		o.Standalone, o.Transactions.Enabled, o.Cache.CopyEntries = true, true, true
		if w.backlogCache {
			o.Cache.Bytes = 1 // or it would have most entries first
			o.BacklogCache = backlogcache.Options{Bytes: 16 << 20, MeanRun: 1, Look: func() sparemem.Memory {
				return sparemem.Memory{Available: 1 << 30}
			}}
		}
		o.Schemas.Registry.Enabled, o.Schemas.Registry.Namespace = w.Typed, namespace
		o.Ledger.MaxEntriesPerLedger, o.Ledger.MinRolloverTime, o.Ledger.RetentionCheckInterval = 3, time.Nanosecond, check
		o.Rules.DeleteInactive, o.Rules.InactiveCheck, o.Rules.SweepInterval = true, check, check
		o.Compaction.Check, o.Compaction.KeepTombstones = check, Day
		o.Load.ReportEvery, o.Transactions.AdoptInterval = check, time.Minute
		o.Topic.Backlog.TTLCheck, o.Topic.Backlog.QuotaCheck, o.Topic.Backlog.FetchHold = check, check, fetchHold
		o.Scalable.Rules, o.Scalable.Interval = layout.DefaultRules(), check
		o.Scalable.Rules.Enabled = false
		if w.BrokerKeepsForEver {
			o.Ledger.RetentionTime, o.Ledger.RetentionBytes = -1, -1
		}
		if listener {
			o.Others, o.Topic.Offsets = []broker.Frontend{w.kafka}, true
		}
	})
	synctest.Wait()
}

// restart replaces the broker. After a crash nothing that it had not stored reaches the bookies.
func (w *world) restart(crash, listener bool) {
	w.note("stop the broker; by a crash: %t", crash)
	if crash {
		w.client.Kill()
	}
	ctx, cancel := context.WithTimeout(w.ctx(), time.Minute)
	defer cancel()
	err := w.broker.Close(ctx)
	if !crash {
		w.must(err)
	}
	w.start(listener)
}

func (w *world) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) pause(d time.Duration) {
	w.sleep(d)
	w.ApplyRules()
}

func (w *world) dialKafka() *kafkatest.Client {
	mine, theirs := net.Pipe()
	w.must(w.kafka.Serve(theirs))
	return &kafkatest.Client{T: w.t, Conn: mine}
}

func (w *world) dialPulsar() *brokertest.Peer {
	p := brokertest.Pipe(w.t, w.broker)
	p.Handshake()
	return p
}

func hangUp(c net.Conn) {
	_ = c.Close()
	synctest.Wait()
}
