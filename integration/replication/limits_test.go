package replication

import (
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/client"
	"geminga/pkg/topics/replication"
	"geminga/rpc/pulsarpb"
)

// sendEntry publishes an entry as it is given. Pulsar's clients stay below the largest that a broker takes.
func (r *region) sendEntry(topicName string, meta *pulsarpb.MessageMetadata, body []byte) {
	r.t.Helper()
	c := testkit.Must[*client.Client](r.t)(client.New(client.Options{URL: r.url}))
	defer c.Close()
	p := testkit.Must[*client.Producer](r.t)(c.NewProducer(r.t.Context(), client.ProducerOptions{Topic: topicName}))
	meta.ProducerName, meta.SequenceId, meta.PublishTime = new("raw"), new(uint64(0)), new(uint64(time.Now().UnixMilli()))
	stored := make(chan error, 1)
	testkit.AllSucceed(r.t, p.SendEntry(r.t.Context(), meta, body, func(_ client.MessageID, err error) { stored <- err }))
	testkit.AllSucceed(r.t, <-stored)
}

func property(key, value string) *pulsarpb.MessageMetadata {
	return &pulsarpb.MessageMetadata{Properties: []*pulsarpb.KeyValue{{Key: &key, Value: &value}}}
}

// largest has a Pulsar send all once more after a restart of the receiver, which must still know its replicator.
func largest(t *testing.T, from, to *region) {
	const most = 5 << 20
	name := "persistent://acme/plain/largest-" + from.name
	chunking := from.producer(pulsar.ProducerOptions{Topic: name, DisableBatching: true, EnableChunking: true})
	var want []int
	for round := range 2 {
		if round == 1 {
			if !from.isPulsar() {
				break
			}
			to.broker.Kill()
			testkit.Restart(t.Context(), t, to.broker)
		}
		testkit.Must[pulsar.MessageID](t)(chunking.Send(t.Context(), &pulsar.ProducerMessage{Payload: make([]byte, 6<<20)}))
		from.sendEntry(name, &pulsarpb.MessageMetadata{}, make([]byte, 5_242_820))
		from.sendEntry(name, property("p", strings.Repeat("x", 9<<10)), make([]byte, most))
		from.publish(name, "last")
		want = append(want, 6<<20, 5_242_820, most, 4)
		awaitSent(name, from, to)
	}
	if n := to.stats(name).StorageSize; n < int64(len(want)*most*3/4) {
		t.Fatalf("only %d bytes have arrived", n)
	}
	for i, m := range to.receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s"}, len(want)) {
		if len(m.Payload()) != want[i] {
			t.Errorf("message %d has %d bytes, want %d", i, len(m.Payload()), want[i])
		}
	}
}

// fitsTheSameLimit gives a topic a maxMessageSize of 1,000 bytes in both regions, and sends the 50 sizes up to largest.
func fitsTheSameLimit(t *testing.T, name string, from, to *region, largest int, send func(value []byte) error) {
	for _, r := range []*region{to, from} {
		r.create(restPath(name)+"/partitions?createLocalTopicOnly=true", "1")
		r.must("POST", restPath(name)+"/maxMessageSize", "1000")
	}
	const count = 50
	for size := largest - count + 1; size <= largest; size++ {
		testkit.AllSucceed(t, send(make([]byte, size)))
	}
	for i, m := range to.receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s"}, count) {
		if want := largest - count + 1 + i; len(m.Payload()) != want {
			t.Errorf("message %d has %d bytes, want %d", i, len(m.Payload()), want)
		}
	}
}

func sameTopicLimit(t *testing.T, from, to *region) {
	const name = "persistent://acme/plain/limited"
	producer := sync.OnceValue(func() pulsar.Producer { // once the topic exists
		return testkit.Must[pulsar.Producer](t)(from.client.CreateProducer(pulsar.ProducerOptions{
			Topic: name, Name: "p", DisableBatching: true, SendTimeout: time.Minute,
		}))
	})
	fitsTheSameLimit(t, name, from, to, 970, func(value []byte) error {
		_, err := producer().Send(t.Context(), &pulsar.ProducerMessage{Payload: value})
		return err
	})
	producer().Close()
}

func sameBatchLimit(t *testing.T, from, to *region, kafka string) {
	producer := testkit.Must[*kgo.Client](t)(kgo.NewClient(kgo.SeedBrokers(kafka), kgo.DefaultProduceTopic("limited-batches"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0)))
	defer producer.Close()
	const batchOverhead = 70
	fitsTheSameLimit(t, "persistent://acme/plain/limited-batches", from, to, 1000-batchOverhead, func(value []byte) error {
		return producer.ProduceSync(testkit.Deadline(t, time.Minute), kgo.SliceRecord(value)).FirstErr()
	})
}

// migrateTarget replicates in one direction, so the target's own policies say nothing of it.
func migrateTarget(t *testing.T, from, to *region) {
	const name, migrate = "persistent://acme/one-way/t", "scalable/acme/one-way/t/migrate?force=true"
	share("one-way", false, from)
	share("one-way", false, to)
	from.must("POST", "namespaces/acme/one-way/replication", namesOf([]*region{from, to}))
	from.publish(name, "before")
	to.receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s"}, 1)
	status, text := testkit.AdminCall(t.Context(), to.broker, "POST", migrate, "")
	if status < 400 || status >= 500 || !strings.Contains(text, "replicates into") {
		t.Fatalf("the migration gets %d %s", status, text)
	}
	from.publish(name, "after")
	if got := textOf(to.receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s"}, 1)); got != "after" {
		t.Error(got)
	}

	from.must("POST", "namespaces/acme/one-way/replication", namesOf([]*region{from}))
	testkit.AwaitTrue(t, "the migration after the replication has ended", func() bool {
		to.must("DELETE", restPath(name)+"/replicationSource/"+from.name, "")
		status, _ := testkit.AdminCall(t.Context(), to.broker, "POST", migrate, "")
		return status < 300
	})
}

func oddNames(t *testing.T, from, to *region) {
	for _, local := range []string{"a+b", "50%off"} {
		name := "persistent://acme/plain/" + local + from.name
		path := "persistent/acme/plain/" + url.QueryEscape(local) + from.name
		from.must("PUT", path+"/partitions?createLocalTopicOnly=true", "2")
		from.publish(name+"-partition-1", "m")
		to.await(path+"-partition-1", "the message", func(st stats) bool { return st.MsgInCounter == 1 })
	}
	if list := to.must("GET", "persistent/acme/plain/partitioned", ""); strings.Contains(list, "a b") {
		t.Error(list)
	}
}

func schemaFirst(t *testing.T, from, to *region) {
	name := "persistent://acme/plain/typed-" + from.name
	schema := pulsar.NewAvroSchema(`{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}`, nil)
	from.must("PUT", restPath(name)+"/partitions", "2")
	p := from.producer(pulsar.ProducerOptions{Topic: name, Schema: schema})
	from.await(name+"-partition-0", "a connection", func(st stats) bool {
		return st.Replication[to.name] != nil && (st.Replication[to.name].Connected || to.isPulsar())
	})
	k := testkit.Must[pulsar.Consumer](t)(to.client.Subscribe(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s",
		Schema: schema}))
	defer k.Close()
	testkit.Must[pulsar.MessageID](t)(p.Send(t.Context(), &pulsar.ProducerMessage{Value: map[string]any{"a": 7}}))
	var value map[string]any
	testkit.AllSucceed(t, testkit.Must[pulsar.Message](t)(k.Receive(testkit.Deadline(t, time.Minute))).GetSchemaValue(&value))
	if fmt.Sprint(value) != "map[a:7]" {
		t.Error(value)
	}
}

// deadLetter publishes a message with the properties of one that had come from another cluster.
func deadLetter(t *testing.T, from, to *region) {
	name := "persistent://acme/plain/dead-" + from.name
	from.publish(name, "first")
	for _, stale := range []string{"1:0", "999999:7"} {
		from.sendEntry(name, property(replication.SourceProperty, stale), []byte(stale))
	}
	from.publish(name, "last")
	if got := textOf(to.receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s"}, 4)); got != "first 1:0 999999:7 last" {
		t.Error(got)
	}
	awaitSent(name, from, to)
}

// exclusiveThere starts an exclusive producer before the other side's first message, and after it.
func exclusiveThere(t *testing.T, from, to *region) {
	name := "persistent://acme/plain/exclusive-" + from.name
	o := pulsar.ProducerOptions{Topic: name, ProducerAccessMode: pulsar.ProducerAccessModeExclusive}
	to.publish(name, "theirs")
	from.await(name, "the message", func(st stats) bool { return st.MsgInCounter == 1 })
	awaitSent(name, from, to)
	to.producer(o).Close()
	from.publish(name, "ours")
	awaitSent(name, from, to)
	testkit.AwaitTrue(t, "exclusive access", func() bool {
		p, err := to.client.CreateProducer(o)
		if err == nil {
			p.Close()
		}
		return err == nil
	})
}

func encrypted(t *testing.T, from, to *region) {
	const name = "persistent://acme/secret/t"
	share("secret", false, from, to)
	to.must("POST", "namespaces/acme/secret/encryptionRequired", "true")
	from.sendEntry(name, &pulsarpb.MessageMetadata{EncryptionKeys: []*pulsarpb.EncryptionKeys{{Key: new("k"),
		Value: []byte("v")}}}, []byte("cipher"))
	to.await(name, "the message", func(st stats) bool { return st.MsgInCounter == 1 })
}

// leftFor returns how many messages a subscription has yet to get, once that has not changed for a second.
func (r *region) leftFor(o pulsar.ConsumerOptions) (n int) {
	for since := time.Now(); time.Since(since) < time.Second; testkit.Wait(r.t.Context(), 50*time.Millisecond) {
		var backlog struct{ Messages int }
		_, text := testkit.AdminCall(r.t.Context(), r.broker, "POST",
			restPath(o.Topic)+"/subscription/"+o.SubscriptionName+"/analyzeBacklog", "")
		if !unmarshal(text, &backlog) || backlog.Messages != n {
			n, since = backlog.Messages, time.Now()
		}
	}
	return n
}

// setUpAnew wipes the standby of a replicated subscription. Each cluster must be new, so that the ledgers get the same ids again.
func setUpAnew(t *testing.T, east, west *region) {
	both := []*region{east, west}
	introduce(both...)
	share("once", true, both...)
	o := pulsar.ConsumerOptions{Topic: "persistent://acme/once/orders", SubscriptionName: "billing",
		ReplicateSubscriptionState: true, AckWithResponse: true}
	k := testkit.Must[pulsar.Consumer](t)(east.client.Subscribe(o))
	defer k.Close()
	for i := range 20 {
		east.publish(o.Topic, fmt.Sprint("old", i))
		testkit.Wait(t.Context(), 120*time.Millisecond) // so that most get a snapshot of their own
	}
	const returns = "persistent://acme/once/returns"
	west.publish(returns, "a", "b")
	awaitSent(returns, both...)
	awaitSent(o.Topic, both...)

	west.wipe()
	west.meet(both)
	west.create("namespaces/acme/once", `{"replication_clusters":["west"]}`)
	west.must("POST", "namespaces/acme/once/replication", namesOf(both))
	for i := range 40 {
		east.publish(o.Topic, fmt.Sprint("new", i))
	}
	awaitSent(o.Topic, both...)
	for acknowledged := 0; acknowledged < 18; {
		m := testkit.Must[pulsar.Message](t)(k.Receive(testkit.Deadline(t, time.Minute)))
		testkit.AllSucceed(t, k.Ack(m))
		if strings.HasPrefix(string(m.Payload()), "old") {
			acknowledged++
		}
	}
	testkit.AwaitTrue(t, "the subscription is back", func() bool {
		_, exists := west.stats(o.Topic).Subscriptions[o.SubscriptionName]
		return exists
	})
	if n := west.leftFor(o); n < 40 {
		t.Errorf("%d of the 40 are left in %s", n, west.name)
	}
	if west.isPulsar() {
		return
	}
	// The positions of the new west are below those that the other side remembers of its name.
	west.publish(returns, "after")
	if got := textOf(east.receive(pulsar.ConsumerOptions{Topic: returns, SubscriptionName: "s"}, 3)); got != "a b after" {
		t.Error(got)
	}
}

func TestAStandbyIsSetUpAnew(t *testing.T) {
	t.Parallel()
	if !*testkit.Full {
		t.Skip("needs -full; package replicator has the same in memory")
	}
	setUpAnew(t, startGeminga(t, "east"), startGeminga(t, "west"))
}

func TestWithPulsarAStandbyIsSetUpAnew(t *testing.T) {
	if *pulsars == "" {
		t.Skip("needs -pulsar (make campaign WHAT=pulsar)")
	}
	for version := range strings.SplitSeq(*pulsars, ",") {
		t.Run(version+" is the standby", func(t *testing.T) { setUpAnew(t, startGeminga(t, "east"), startPulsar(t, "west", version)) })
		t.Run(version+" has a standby", func(t *testing.T) { setUpAnew(t, startPulsar(t, "east", version), startGeminga(t, "west")) })
	}
}

func TestWithAnOlderBuild(t *testing.T) {
	if *testkit.OlderBin == "" {
		t.Skip("needs -older, with a build that replicates")
	}
	ours, own := startGeminga(t, "east"), *testkit.BinDir
	*testkit.BinDir = *testkit.OlderBin
	older := startGeminga(t, "west")
	*testkit.BinDir = own
	introduce(ours, older)
	share("plain", false, ours, older)
	share("once", true, ours, older)
	for _, way := range [][2]*region{{ours, older}, {older, ours}} {
		for _, scenario := range []func(*testing.T, *region, *region){schemas, partitions, chunks, changeSides, largest, deadLetter} {
			scenario(t, way[0], way[1])
		}
	}
}
