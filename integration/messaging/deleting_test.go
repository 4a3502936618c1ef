package messaging

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/testkit"
	"geminga/rpc/pulsarpb"
)

// inStandalone runs a test on a topic of its own broker, which it may kill.
func inStandalone(t *testing.T, sets ...string) (*backlogCase, string) {
	t.Helper()
	p, url := testkit.StartStandalone(t, sets...)
	b := newBacklogCase(t, p, url)
	b.ctx = testkit.Deadline(t, 40*time.Second)
	return b, url
}

func (b *backlogCase) killAndRestart() {
	b.broker.Kill()
	testkit.Restart(b.ctx, b.T, b.broker)
}

// inForce sets a quota, and checks it once the topic shows it.
func (b *backlogCase) inForce(kind, quota, stat string) {
	b.Helper()
	b.policy("backlogQuota?backlogQuotaType="+kind, quota)
	b.await("/stats", stat)
	testkit.MustAdmin(b.T, b.broker, "GET", "brokers/backlog-quota-check", "")
}

func (b *backlogCase) sizeQuota(bytes int, action string) {
	b.Helper()
	b.inForce("destination_storage", fmt.Sprintf(`{"limitSize":%d,"policy":%q}`, bytes, action),
		fmt.Sprintf(`"backlogQuotaLimitSize":%d,`, bytes))
}

func (b *backlogCase) ageQuota(seconds int, action string) {
	b.Helper()
	b.inForce("message_age", fmt.Sprintf(`{"limitTime":%d,"policy":%q}`, seconds, action),
		fmt.Sprintf(`"backlogQuotaLimitTime":%d,`, seconds))
}

func (b *backlogCase) admits() {
	b.Helper()
	testkit.Must[pulsar.Producer](b.T)(b.client.CreateProducer(pulsar.ProducerOptions{Topic: b.topic})).Close()
}

// sendMixed stores a message of 1 MiB and so many tiny ones, and kills the broker.
func (b *backlogCase) sendMixed(tiny int) {
	p := testkit.Must[pulsar.Producer](b.T)(b.client.CreateProducer(pulsar.ProducerOptions{Topic: b.topic, DisableBatching: true}))
	for i := range tiny + 1 {
		m := &pulsar.ProducerMessage{Key: "k", Payload: fmt.Append(nil, i)}
		if i == 0 {
			m.Payload = append(m.Payload, strings.Repeat(" ", 1<<20)...)
		}
		p.SendAsync(b.ctx, m, func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
	}
	if err := p.FlushWithCtx(b.ctx); err != nil {
		b.Fatal(err)
	}
	p.Close()
	b.killAndRestart()
}

func TestQuotasCountExactSizes(t *testing.T) {
	t.Parallel()
	b, _ := inStandalone(t, "brokerServiceCompactionMonitorIntervalInSeconds=1")
	subscribeAndLeave(t, b.client, b.topic, "s")
	b.sendMixed(1000)
	testkit.MustAdmin(t, b.broker, "PUT", "namespaces/"+b.ns+"/compactionThreshold", fmt.Sprint(10<<20))
	b.sizeQuota(10<<20, "consumer_backlog_eviction")
	b.shows("GET", "/backlog", `"messageBacklog":1001,`, 1)
	b.sizeQuota(2<<20, "producer_exception")
	b.admits()
	b.sizeQuota(1<<20, "producer_request_hold")
	b.refuses("ProducerBlockedQuotaExceededError")
	b.sizeQuota(500_000, "consumer_backlog_eviction")
	b.shows("GET", "/backlog", `"messageBacklog":1000,`, 1)
	b.sizeQuota(200_000, "producer_request_hold")
	b.admits()
	testkit.Wait(b.ctx, 1200*time.Millisecond)
	b.shows("GET", "/compaction", "NOT_RUN", 1)
	testkit.MustAdmin(t, b.broker, "PUT", "namespaces/"+b.ns+"/compactionThreshold", fmt.Sprint(1<<20))
	b.await("/compaction", "SUCCESS")
}

func TestRetentionCountsExactSizes(t *testing.T) {
	t.Parallel()
	b, _ := inStandalone(t)
	b.sendMixed(10)
	b.sendMixed(20)
	b.policy("retention", `{"retentionTimeInMinutes":-1,"retentionSizeInMB":1}`)
	b.await("/internalStats", `"numberOfEntries":21,`)
}

func TestAgeIgnoresTheClockOfProducers(t *testing.T) {
	t.Parallel()
	b, url := inStandalone(t)
	b.subscribe()
	p := newRawProducer(t, url, b.topic, "p")
	published := time.Now().Add(-time.Hour).UnixMilli()
	for i := range uint64(25) {
		p.send(&pulsarpb.MessageMetadata{SequenceId: &i, PublishTime: new(uint64(published))}, []byte("m"))
	}
	if got := b.receive().PublishTime().UnixMilli(); got != published {
		t.Errorf("the publish time is %d instead of %d", got, published)
	}
	b.policy("messageTTL", "900")
	b.ageQuota(600, "consumer_backlog_eviction")
	b.call("POST", "/subscription/s/expireMessages/600", "")
	b.shows("GET", "/backlog", `"messageBacklog":25,`, 1)
	b.ageQuota(601, "producer_exception")
	b.admits()

	b.call("POST", "/subscription/s/skip_all", "")
	p.send(&pulsarpb.MessageMetadata{
		SequenceId: new(uint64(25)), PublishTime: new(uint64(time.Now().Add(24 * time.Hour).UnixMilli())),
	}, []byte("m"))
	testkit.Wait(b.ctx, 1100*time.Millisecond)
	b.call("PUT", "/unload", "")
	b.ageQuota(1, "consumer_backlog_eviction")
	b.shows("GET", "/backlog", `"messageBacklog":0,`, 1)
}

func TestAcknowledgedTopicIsFreed(t *testing.T) {
	t.Parallel()
	b, _ := inStandalone(t, "defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0", "retentionCheckIntervalInSeconds=1",
		"brokerDeduplicationEnabled=true", "brokerEntryMetadataInterceptors=AppendIndexMetadataInterceptor")
	b.subscribe()
	send := func(ids ...int64) (last pulsar.MessageID) {
		p := testkit.Must[pulsar.Producer](t)(b.client.CreateProducer(pulsar.ProducerOptions{
			Topic: b.topic, Name: "p", DisableBatching: true,
		}))
		defer p.Close()
		for _, id := range ids {
			last = testkit.Must[pulsar.MessageID](t)(p.Send(b.ctx, &pulsar.ProducerMessage{
				Payload: append(fmt.Append(nil, id), strings.Repeat(" ", 1<<20)...), SequenceID: &id,
			}))
		}
		return last
	}
	send(0, 1, 2, 3, 4)
	for range 5 {
		ack(t, b.consumer, b.receive())
	}
	b.await("/stats", `"storageSize":0,`)
	b.consumer.Close()
	b.killAndRestart()
	reader := testkit.Must[pulsar.Reader](t)(b.client.CreateReader(pulsar.ReaderOptions{
		Topic: b.topic, StartMessageID: pulsar.EarliestMessageID(),
	}))
	defer reader.Close()
	if reader.HasNext() {
		t.Error("a reader of the empty topic has a next message")
	}
	b.shows("GET", "/lastMessageId", `"entryId":-1`, 1)
	b.ids = append(b.ids, send(4, 5))
	if !reader.HasNext() {
		t.Error("a reader has no next message")
	}
	b.shows("GET", "/lastMessageId", b.id(0), 1)
	b.beginsAt(5)
	b.shows("GET", "/getMessageIdByIndex?index=5", b.id(0), 1)
}

func TestTombstoneWaitsForASubscription(t *testing.T) {
	t.Parallel()
	b, _ := inStandalone(t)
	subscribe := func() {
		b.consumer = testkit.Must[pulsar.Consumer](t)(b.client.Subscribe(pulsar.ConsumerOptions{
			Topic: b.topic, SubscriptionName: "s", ReadCompacted: true, AckWithResponse: true,
		}))
	}
	put := func(key, value string) { // in batches, because Go's consumer discards other empty messages
		p := testkit.Must[pulsar.Producer](t)(b.client.CreateProducer(pulsar.ProducerOptions{Topic: b.topic}))
		defer p.Close()
		testkit.Must[pulsar.MessageID](t)(p.Send(b.ctx, &pulsar.ProducerMessage{Key: key, Payload: []byte(value)}))
	}
	gets := func(want string) {
		t.Helper()
		m := b.receive()
		if got := m.Key() + "=" + string(m.Payload()); got != want {
			t.Fatalf("got %s instead of %s", got, want)
		}
		ack(t, b.consumer, m)
	}
	compact := func() int {
		b.call("PUT", "/compaction", "")
		b.await("/compaction", "SUCCESS")
		var stats struct{ CompactedLedger struct{ Entries int } }
		if err := json.Unmarshal([]byte(b.call("GET", "/internalStats", "")), &stats); err != nil {
			t.Fatal(err)
		}
		return stats.CompactedLedger.Entries
	}
	subscribe()
	put("gone", "1")
	gets("gone=1")
	b.consumer.Close()
	put("gone", "")
	put("other", "2")
	b.killAndRestart()
	compact()
	subscribe()
	gets("gone=")
	gets("other=2")
	if n := compact(); n != 1 {
		t.Errorf("%d entries are left after the subscription has passed the tombstone", n)
	}
}
