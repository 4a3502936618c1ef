package messaging

import (
	"context"
	"fmt"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsaradmin"
	"github.com/apache/pulsar-client-go/pulsaradmin/pkg/utils"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// TestBacklogs shows policies and admin calls by what connected clients see of them, on two brokers.
func TestBacklogs(t *testing.T) {
	c := testkit.StartCluster(t, harness.Options{
		Bookies: 1, Brokers: 2, BrokerSets: []string{"backlogQuotaCheckIntervalInSeconds=1"},
	})
	for name, test := range map[string]func(*backlogCase){
		"ttl": (*backlogCase).ttl, "hold": (*backlogCase).hold, "exception": (*backlogCase).exception,
		"eviction":   (*backlogCase).eviction,
		"expiration": (*backlogCase).expiration, "cursor": (*backlogCase).cursor, "peek": (*backlogCase).peek,
		"partitioned": (*backlogCase).partitioned, "nonPersistent": (*backlogCase).nonPersistent,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newBacklogCase(t, c.Brokers[0], c.ServiceURL()))
		})
	}
}

// backlogCase is a topic in a namespace of its own, with a subscription "s".
type backlogCase struct {
	*testing.T
	ctx       context.Context
	broker    *harness.Proc
	client    pulsar.Client
	topic, ns string
	producer  pulsar.Producer
	consumer  pulsar.Consumer
	ids       []pulsar.MessageID
}

func newBacklogCase(t *testing.T, broker *harness.Proc, url string) *backlogCase {
	ns := "public/" + path.Base(t.Name())
	testkit.MustAdmin(t, broker, "PUT", "namespaces/"+ns, "")
	return &backlogCase{
		T: t, ctx: testkit.Deadline(t, 3*time.Minute), broker: broker, client: testkit.NewClient(t, url), ns: ns,
		topic: "persistent://" + ns + "/t",
	}
}

func (b *backlogCase) connect(messages int) {
	b.subscribe()
	b.producer = testkit.Must[pulsar.Producer](b.T)(b.client.CreateProducer(pulsar.ProducerOptions{
		Topic: b.topic, DisableBatching: true, SendTimeout: -1,
	}))
	b.send(messages)
}

func (b *backlogCase) subscribe() {
	b.consumer = testkit.Must[pulsar.Consumer](b.T)(b.client.Subscribe(pulsar.ConsumerOptions{
		Topic: b.topic, SubscriptionName: "s", Type: pulsar.Shared, AckWithResponse: true,
	}))
}

func (b *backlogCase) message() *pulsar.ProducerMessage {
	return &pulsar.ProducerMessage{Payload: fmt.Appendf(nil, "%-10000d", len(b.ids))}
}

func (b *backlogCase) send(n int) {
	for range n {
		b.ids = append(b.ids, testkit.Must[pulsar.MessageID](b.T)(b.producer.Send(b.ctx, b.message())))
	}
}

func (b *backlogCase) receive() pulsar.Message {
	return testkit.Must[pulsar.Message](b.T)(b.consumer.Receive(b.ctx))
}

// beginsAt checks which message a new consumer gets first.
func (b *backlogCase) beginsAt(n int) {
	b.Helper()
	b.consumer.Close()
	b.subscribe()
	if got := strings.TrimSpace(string(b.receive().Payload())); got != fmt.Sprint(n) {
		b.Fatalf("begins at %s instead of %d", got, n)
	}
}

func (b *backlogCase) policy(name, body string) {
	testkit.MustAdmin(b.T, b.broker, "POST", "namespaces/"+b.ns+"/"+name, body)
}

func (b *backlogCase) path(below string) string {
	return strings.Replace(b.topic, "://", "/", 1) + below
}

func (b *backlogCase) call(method, below, body string) string {
	b.Helper()
	return testkit.MustAdmin(b.T, b.broker, method, b.path(below), body)
}

func (b *backlogCase) await(below, text string) {
	b.Helper()
	for got := ""; !strings.Contains(got, text); testkit.Wait(b.ctx, 20*time.Millisecond) {
		if b.ctx.Err() != nil {
			b.Fatalf("%s has no %s: %s", below, text, got)
		}
		got = b.call("GET", below, "")
	}
}

func (b *backlogCase) shows(method, below, text string, times int) {
	b.Helper()
	if got := b.call(method, below, ""); strings.Count(got, text) != times {
		b.Fatalf("%s has not %d times %s: %s", below, times, text, got)
	}
}

func (b *backlogCase) id(n int) string {
	return fmt.Sprintf(`"ledgerId":%d,"entryId":%d`, b.ids[n].LedgerID(), b.ids[n].EntryID())
}

func (b *backlogCase) ttl() {
	b.connect(2)
	before := time.Now()
	b.send(1)
	b.policy("messageTTL", "1")
	b.await("/backlog", `"messageBacklog":0,`)
	if age := time.Since(before); age < time.Second {
		b.Errorf("expired after %s", age)
	}
	b.shows("GET", "/stats", `"unackedMessages":0`, 2)
	b.call("POST", "/messageTTL?messageTTL=0", "")
	b.send(1)
	b.beginsAt(3)
}

func (b *backlogCase) hold() {
	b.connect(3)
	b.policy("backlogQuota", `{"limitSize":25000,"policy":"producer_request_hold"}`)
	b.await("/stats", `"publishers":[]`)
	sent := make(chan error, 1)
	b.producer.SendAsync(b.ctx, b.message(), func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) { sent <- err })
	b.refuses("ProducerBlockedQuotaExceededError")
	b.shows("GET", "/backlog", `"totalMessages":3`, 1)
	for range 4 { // the last one was held
		ack(b.T, b.consumer, b.receive())
	}
	if err := <-sent; err != nil {
		b.Error(err)
	}
}

func (b *backlogCase) refuses(code string) {
	_, err := b.client.CreateProducer(pulsar.ProducerOptions{Topic: b.topic})
	if err == nil || !strings.Contains(err.Error(), code) {
		b.Errorf("a new producer: %v", err)
	}
}

func (b *backlogCase) exception() {
	b.connect(1)
	b.policy("backlogQuota?backlogQuotaType=message_age", `{"limitTime":1,"policy":"producer_exception"}`)
	b.await("/stats", `"publishers":[]`)
	b.refuses("ProducerBlockedQuotaExceededException")
	ack(b.T, b.consumer, b.receive())
	b.await("/stats", `"publishers":[{`)
	b.send(1)
}

func (b *backlogCase) eviction() {
	b.connect(20)
	b.policy("backlogQuota", `{"limitSize":50000,"policy":"consumer_backlog_eviction"}`)
	b.await("/backlog", `"messageBacklog":4,`)
	b.beginsAt(16)
}

func (b *backlogCase) expiration() {
	if !*testkit.Full {
		b.Skip("the shortest expiration time is a minute: run with -full")
	}
	b.connect(1)
	subscribeAndLeave(b.T, b.client, b.topic, "left")
	b.policy("subscriptionExpirationTime", "1")
	b.shows("GET", "/subscriptions", `["left","s"]`, 1)
	b.await("/subscriptions", `["s"]`)
}

func (b *backlogCase) cursor() {
	b.policy("retention", `{"retentionTimeInMinutes":-1,"retentionSizeInMB":-1}`)
	b.connect(5)
	between := time.Now().UnixMilli() + 1
	testkit.Wait(b.ctx, 2*time.Millisecond)
	b.send(5)
	b.shows("GET", fmt.Sprint("/messageid/", between), b.id(5), 1)
	if bytes, _ := strconv.Atoi(strings.TrimSpace(b.call("PUT", "/backlogSize", "{"+b.id(7)+"}"))); bytes/1000 != 20 {
		b.Errorf("the last two messages have %d bytes", bytes)
	}
	b.shows("GET", "/lastMessageId", b.id(9), 1)
	b.shows("GET", "/examinemessage?messagePosition=3", "7", 1)
	for _, step := range []struct {
		path, body string
		first      int
	}{
		{"skip/2", "", 2},
		{"expireMessages/3600", "", 2},
		{"expireMessages", "{" + b.id(6) + "}", 7},
		{fmt.Sprint("resetcursor/", between), "", 5},
		{"resetcursor", "{" + b.id(3) + `,"excluded":true}`, 4},
	} {
		b.call("POST", "/subscription/s/"+step.path, step.body)
		b.shows("POST", "/subscription/s/analyzeBacklog", fmt.Sprint(`"messages":`, 10-step.first), 1)
		b.await("/stats", `"consumers":[{`)
		b.beginsAt(step.first)
	}
	b.call("DELETE", "/truncate", "")
	b.send(1)
	b.consumer.Close()
	b.call("POST", "/subscription/s/resetcursor/0", "")
	b.beginsAt(10)
}

func (b *backlogCase) peek() {
	b.subscribe()
	admin := testkit.Must[pulsaradmin.Client](b.T)(pulsaradmin.NewClient(&pulsaradmin.Config{
		WebServiceURL: "http://" + b.broker.HTTP,
	}))
	name := *testkit.Must[*utils.TopicName](b.T)(utils.GetTopicName(b.topic))
	for i, kind := range []pulsar.CompressionType{pulsar.NoCompression, pulsar.LZ4, pulsar.ZLib, pulsar.ZSTD, pulsar.SNAPPY} {
		p := testkit.Must[pulsar.Producer](b.T)(b.client.CreateProducer(pulsar.ProducerOptions{
			Topic: b.topic, CompressionType: kind, BatchingMaxPublishDelay: time.Hour,
		}))
		for j := range 3 {
			p.SendAsync(b.ctx, &pulsar.ProducerMessage{
				Payload: fmt.Appendf(nil, "%9000d", 3*i+j),
			}, func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
		}
		if err := p.FlushWithCtx(b.ctx); err != nil {
			b.Fatal(err)
		}
	}
	for i, m := range testkit.Must[[]*utils.Message](b.T)(admin.Subscriptions().PeekMessages(name, "s", 15)) {
		if string(m.Payload) != fmt.Sprintf("%9000d", i) {
			b.Errorf("message %d is %.20q", i, m.Payload)
		}
	}
	if stats, err := admin.Topics().GetInternalStats(name); err != nil || stats.NumberOfEntries != 5 || len(stats.Cursors) != 1 {
		b.Errorf("%+v, %v", stats, err)
	}
	if info, err := admin.Topics().GetInternalInfo(name); err != nil || info.Cursors["s"].MarkDelete.EntryID != -1 {
		b.Errorf("%+v, %v", info, err)
	}
	b.consumer.Close()
	b.call("POST", "/subscription/s/resetcursor", b.call("GET", "/lastMessageId", ""))
	b.beginsAt(14)
}

func (b *backlogCase) partitioned() {
	const n = 12
	b.policy("retention", `{"retentionTimeInMinutes":-1,"retentionSizeInMB":-1}`)
	b.call("PUT", "/partitions", fmt.Sprint(n))
	b.connect(n)
	b.producer.Close()
	b.consumer.Close()
	b.call("PUT", "/subscription/s/properties", `{"a":"b"}`)
	b.shows("GET", "/subscription/s/properties", `{"a":"b"}`, 1)
	b.shows("GET", "/internal-info", `"markDelete"`, n)
	for i, step := range []string{
		"/subscription/s/skip_all", "/subscription/s/resetcursor/0", "/all_subscription/expireMessages/0",
	} {
		b.call("POST", step, "")
		b.shows("GET", "/partitioned-internalStats", fmt.Sprint(`"messagesConsumedCounter":`, 1-i%2), n)
	}
	for i := range n { // on either broker
		reader := testkit.Must[pulsar.Reader](b.T)(b.client.CreateReader(pulsar.ReaderOptions{
			Topic: fmt.Sprint(b.topic, "-partition-", i), SubscriptionName: fmt.Sprint("reader", i),
			StartMessageID: pulsar.LatestMessageID(),
		}))
		b.shows("GET", "/subscriptions", fmt.Sprintf(`"reader%d"`, i), 1)
		if status, reason := testkit.AdminCall(b.ctx, b.broker, "DELETE", b.path("/partitions"), ""); status != 412 {
			b.Fatalf("deleted in use: %d %s", status, reason)
		}
		reader.Close()
	}
	b.shows("GET", "/partitioned-internalStats", `"numberOfEntries":1`, n)
	b.call("DELETE", "/truncate", "")
	b.shows("GET", "/partitioned-internalStats", `"numberOfEntries":0`, n)
	b.call("DELETE", "/partitions", "")
}

func (b *backlogCase) nonPersistent() {
	b.topic = "non-" + b.topic
	b.call("PUT", "/partitions", "4")
	b.connect(0)
	for i := range 4 {
		b.await(fmt.Sprint("-partition-", i, "/stats"), `"availablePermits":1000`)
	}
	b.send(4)
	from := map[string]bool{}
	for range 4 {
		from[b.receive().Topic()] = true
	}
	if len(from) != 4 {
		b.Errorf("messages came from %v", from)
	}
	b.shows("GET", "/subscriptions", `["s"]`, 1)
	b.call("DELETE", "/partitions?force=true", "")
}

// Retention is in force before a topic that opens can trim anything.
func TestRetentionAfterRestart(t *testing.T) {
	p, url := testkit.StartStandalone(t, "defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0",
		"brokerEntryMetadataInterceptors=AppendIndexMetadataInterceptor")
	b := newBacklogCase(t, p, url)
	b.connect(2)
	b.policy("retention", `{"retentionTimeInMinutes":60,"retentionSizeInMB":100}`)
	b.call("PUT", "/unload", "")
	b.send(1)
	b.call("POST", "/subscription/s/skip_all", "")
	b.consumer.Close()
	p.Kill()
	testkit.Restart(b.ctx, t, p)
	b.call("POST", "/trim", "")
	b.call("POST", "/subscription/s/resetcursor/0", "")
	b.beginsAt(0)
	b.shows("GET", "/getMessageIdByIndex?index=1", b.id(1), 1)
	b.call("POST", "/subscription/s/skip_all", "")
	b.policy("retention", `{"retentionTimeInMinutes":0,"retentionSizeInMB":0}`)
	b.await("/internalStats", `"numberOfEntries":1,`)
}
