package replication

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
	"geminga/integration/internal/wan"
	"geminga/integration/internal/workload"
)

func TestTwoGemingas(t *testing.T) {
	t.Parallel()
	kafka := []string{freeAddr(t), freeAddr(t)}
	east := startGeminga(t, "east", kafkaSets(kafka[0])...)
	west := startGeminga(t, "west", kafkaSets(kafka[1])...)
	scenarios(t, east, west, kafka[0])

	t.Run("the command line", func(t *testing.T) { commandLine(t, east, west) })
	t.Run("the same maxMessageSize on both topics", func(t *testing.T) { sameTopicLimit(t, east.in(t), west.in(t)) })
	t.Run("the same max.message.bytes on both topics", func(t *testing.T) { sameBatchLimit(t, east.in(t), west.in(t), kafka[0]) })
	t.Run("a target is not made scalable", func(t *testing.T) { migrateTarget(t, east.in(t), west.in(t)) })
	t.Run("Kafka's batches stay as they are", func(t *testing.T) {
		const name = "persistent://acme/plain/records"
		east.must("PUT", restPath(name)+"/partitions", "1")
		// The first idempotent producers of both clusters may have the same id, and both begin at sequence 0.
		produceRecords(t, kafka[1], "records", "w1")
		awaitSent(name+"-partition-0", east, west)
		produceRecords(t, kafka[0], "records", "e1", "e2")
		awaitSent(name+"-partition-0", east, west)
		west.broker.Kill()
		testkit.Restart(t.Context(), t, west.broker)
		produceRecords(t, kafka[1], "records", "w2")
		for _, address := range kafka {
			client := testkit.Must[*kgo.Client](t)(kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics("records"),
				kgo.FetchMaxWait(100*time.Millisecond)))
			var got []string
			for ctx := testkit.Deadline(t, time.Minute); len(got) < 4 && ctx.Err() == nil; {
				for _, r := range client.PollFetches(ctx).Records() {
					got = append(got,
						fmt.Sprintf("%d=%.2s/%s/%d/%d", r.Offset, r.Value, r.Headers[0].Value, r.Timestamp.UnixMilli(), r.Attrs.CompressionType()))
				}
			}
			client.Close()
			if strings.Join(got, " ") != "0=w1/h/1234/1 1=e1/h/1234/1 2=e2/h/1234/1 3=w2/h/1234/1" {
				t.Errorf("%s has %q", address, got)
			}
		}
	})
}

func TestWithPulsar(t *testing.T) {
	if *pulsars == "" {
		t.Skip("needs -pulsar (make campaign WHAT=pulsar)")
	}
	for version := range strings.SplitSeq(*pulsars, ",") {
		t.Run(version, func(t *testing.T) {
			kafka := freeAddr(t)
			ours, theirs := startGeminga(t, "geminga", kafkaSets(kafka)...), startPulsar(t, "pulsar", version)
			scenarios(t, ours, theirs, kafka)
			t.Run("the same maxMessageSize on both topics", func(t *testing.T) { sameTopicLimit(t, theirs.in(t), ours.in(t)) })
			t.Run("encryption is required there", func(t *testing.T) { encrypted(t, ours.in(t), theirs.in(t)) })
			t.Run("global topic policies", func(t *testing.T) {
				const events = "persistent://acme/plain/__change_events"
				theirs.publish("persistent://acme/plain/global", "m")
				theirs.must("POST", "persistent/acme/plain/global/messageTTL?messageTTL=3600&isGlobal=true", "")
				theirs.await(events, "no backlog", func(st stats) bool {
					r := st.Replication[ours.name]
					return r != nil && r.Connected && r.ReplicationBacklog == 0
				})
				if n := ours.stats(events).MsgInCounter; n != 0 {
					t.Errorf("%d of Pulsar's events are stored", n)
				}
			})
			t.Run("a backlog with a subscription's position", func(t *testing.T) { carryBacklog(t, theirs, ours) })
			t.Run("Pulsar compares the topics before it replicates", func(t *testing.T) {
				for _, r := range []*region{ours, theirs} {
					r.must("PUT", "namespaces/acme/compared", fmt.Sprintf(`{"replication_clusters":[%q]}`, r.name))
					r.must("PUT", "persistent/acme/compared/t/partitions", "2")
				}
				theirs.must("POST", "namespaces/acme/compared/replication?compareTopicPartitions=true", namesOf([]*region{ours, theirs}))
			})
		})
	}
}

func kafkaSets(address string) []string {
	return []string{
		"kafkaListeners=PLAINTEXT://" + address, "kafkaTenant=acme", "kafkaNamespace=plain", "transactionCoordinatorEnabled=true",
	}
}

// produceRecords sends one compressed batch from an idempotent producer. Each value is repeated to make it worth compressing.
func produceRecords(t *testing.T, address, topicName string, values ...string) {
	t.Helper()
	client := testkit.Must[*kgo.Client](t)(kgo.NewClient(kgo.SeedBrokers(address),
		kgo.ProducerBatchCompression(kgo.GzipCompression())))
	defer client.Close()
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{
			Topic: topicName, Key: []byte(v), Value: bytes.Repeat([]byte(v), 200), Timestamp: time.UnixMilli(1234),
			Headers: []kgo.RecordHeader{{Key: "k", Value: []byte("h")}},
		})
	}
	testkit.AllSucceed(t, client.ProduceSync(testkit.Deadline(t, time.Minute), records...).FirstErr())
}

// scenarios runs what must work between a Geminga and a cluster of either kind, in both directions.
func scenarios(t *testing.T, ours, theirs *region, kafka string) {
	introduce(ours, theirs)
	share("plain", false, ours, theirs)
	share("once", true, ours, theirs)
	t.Run("interleaved producers, and links that break", func(t *testing.T) { interleaved(t, ours.in(t), theirs.in(t)) })
	for _, way := range [][2]*region{{ours, theirs}, {theirs, ours}} {
		for name, scenario := range map[string]func(*testing.T, *region, *region){
			"schemas": schemas, "partitions": partitions, "chunks and replicate_to": chunks, "a consumer changes sides": changeSides,
			"the largest messages": largest, "odd names": oddNames, "a schema before the first message": schemaFirst,
			"a dead letter": deadLetter, "exclusive access there": exclusiveThere,
		} {
			t.Run(name+" from "+way[0].name, func(t *testing.T) { scenario(t, way[0].in(t), way[1].in(t)) })
		}
	}
	t.Run("only what is committed", func(t *testing.T) { transactions(t, ours.in(t), theirs.in(t), kafka) })
	t.Run("Kafka's records for Pulsar's consumers", func(t *testing.T) {
		const name = "persistent://acme/plain/converted"
		ours.must("PUT", restPath(name)+"/partitions", "1")
		produceRecords(t, kafka, "converted", "k1", "k2")
		m := theirs.in(t).receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s"}, 2)[1]
		if m.Key() != "k2" || len(m.Payload()) != 400 || m.Properties()["k"] != "h" || m.GetReplicatedFrom() != ours.name {
			t.Errorf("key %q, %d bytes, properties %v, from %q", m.Key(), len(m.Payload()), m.Properties(), m.GetReplicatedFrom())
		}
	})
}

func transactions(t *testing.T, from, to *region, kafka string) {
	const name = "persistent://acme/plain/transactions"
	from.must("PUT", restPath(name)+"/partitions", "1")
	client := testkit.Must[*kgo.Client](t)(kgo.NewClient(kgo.SeedBrokers(kafka), kgo.TransactionalID("replicated"),
		kgo.DefaultProduceTopic("transactions")))
	defer client.Close()
	ctx := testkit.Deadline(t, time.Minute)
	for _, value := range []string{"first", "aborted", "last"} {
		testkit.AllSucceed(t, client.BeginTransaction(), client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(),
			client.EndTransaction(ctx, kgo.TransactionEndTry(value != "aborted")))
	}
	if got := textOf(to.receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s"}, 2)); got != "first last" {
		t.Errorf("%s has %s", to.name, got)
	}
	awaitSent(name+"-partition-0", from, to)
}

// interleaved cuts the links while entries are in flight, so that both sides send some again.
func interleaved(t *testing.T, both ...*region) {
	const name, each, rounds = "persistent://acme/once/interleaved", 100, 2
	log := workload.NewLog(name, 6, 100)
	var producers []pulsar.Producer
	for i := range log.Producers {
		producers = append(producers, both[i%2].producer(pulsar.ProducerOptions{
			Topic: name, DisableBatching: i < 4, CompressionType: pulsar.CompressionType(i % 3), BatchingMaxMessages: 10,
		}))
	}
	for round := range uint64(rounds) {
		for i, r := range both {
			to := both[1-i]
			r.await(name, "a connection", func(st stats) bool { // a Pulsar gets one only for a message
				return st.Replication[to.name] != nil && (st.Replication[to.name].Connected || to.isPulsar())
			})
			r.link.SetRoundTrip(400 * time.Millisecond)
		}
		arrived := both[0].stats(name).MsgInCounter + 3*each
		var running sync.WaitGroup
		for i, p := range log.Producers {
			running.Go(func() { p.Publish(t.Context(), producers[i], round*each, each) })
		}
		running.Wait()
		both[0].await(name, "a message of the other side", func(st stats) bool { return st.MsgInCounter > arrived })
		for _, r := range both {
			r.link.Set(wan.Cut)
			r.link.SetRoundTrip(0)
			r.link.Set(wan.Up)
		}
		awaitSent(name, both...)
	}
	for _, r := range both {
		seen := testkit.Must[*workload.Seen](t)(workload.ReadAll(testkit.Deadline(t, time.Minute), r.client, name))
		if err := log.Check(seen, workload.Rules{Ordered: true}); err != nil || seen.Count() != 6*each*rounds {
			t.Errorf("%s has %d messages: %v", r.name, seen.Count(), err)
		}
	}
	t.Logf("%s has dropped %d entries that came again", both[0].name, both[0].stats(name).Replication[both[1].name].Duplicates)
}

func schemas(t *testing.T, from, to *region) {
	name := "persistent://acme/plain/schemas-" + from.name
	version := func(fields string) pulsar.Schema {
		return pulsar.NewAvroSchema(`{"type":"record","name":"R","fields":[{"name":"a","type":"int"}`+fields+`]}`, nil)
	}
	first, second := version(""), version(`,{"name":"b","type":"int","default":0}`)
	// so the numbers differ
	to.producer(pulsar.ProducerOptions{Topic: name, Schema: version(`,{"name":"c","type":"int","default":0}`)}).Close()
	for i, s := range []pulsar.Schema{first, second, first} {
		value := map[string]any{"a": i}
		if s == second {
			value["b"] = 7
		}
		testkit.Must[pulsar.MessageID](t)(from.producer(pulsar.ProducerOptions{Topic: name, Schema: s}).Send(t.Context(),
			&pulsar.ProducerMessage{Value: value}))
	}
	var got []string
	for _, m := range to.receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s", Schema: second}, 3) {
		var value map[string]any
		testkit.AllSucceed(t, m.GetSchemaValue(&value))
		got = append(got, fmt.Sprint(m.SchemaVersion()[7], value))
	}
	if want := "1 map[a:0], 2 map[a:1 b:7], 1 map[a:2]"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

func partitions(t *testing.T, from, to *region) {
	name := "persistent://acme/plain/partitions-" + from.name
	from.must("PUT", restPath(name)+"/partitions?createLocalTopicOnly=true", "2")
	for i, grow := range []bool{false, false, true} {
		if grow {
			from.must("POST", restPath(name)+"/partitions", "3")
		}
		partition := fmt.Sprint(name, "-partition-", i)
		from.publish(partition, fmt.Sprint("m", i))
		from.await(partition, "no backlog", func(st stats) bool {
			return st.Replication[to.name] != nil && st.Replication[to.name].ReplicationBacklog == 0
		})
		if got := textOf(to.receive(pulsar.ConsumerOptions{Topic: partition, SubscriptionName: "s"}, 1)); got != fmt.Sprint("m", i) {
			t.Errorf("%s has %s", partition, got)
		}
	}
	if text := to.must("GET", restPath(name)+"/partitions", ""); !strings.Contains(text, `"partitions":3`) {
		t.Error(text)
	}
}

func chunks(t *testing.T, from, to *region) {
	name := "persistent://acme/once/chunks-" + from.name
	large := bytes.Repeat([]byte("0123456789"), 3000)
	p := from.producer(pulsar.ProducerOptions{Topic: name, DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: 8000})
	for _, m := range []*pulsar.ProducerMessage{
		{Payload: []byte("stays"), DisableReplication: true}, {Payload: large}, {
			Payload: []byte("named"), ReplicationClusters: []string{to.name},
		},
	} {
		testkit.Must[pulsar.MessageID](t)(p.Send(t.Context(), m))
	}
	got := to.receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s"}, 2)
	if textOf(got) != string(large)+" named" || got[1].GetReplicatedFrom() != from.name {
		t.Errorf("%.100s, from %q", textOf(got), got[1].GetReplicatedFrom())
	}
}

// awaitAcknowledged waits until a subscription has no message left. A Pulsar's stats would count markers too.
func awaitAcknowledged(r *region, o pulsar.ConsumerOptions) {
	r.t.Helper()
	testkit.AwaitTrue(r.t, "the subscription follows in "+r.name, func() bool {
		status, text := testkit.AdminCall(r.t.Context(), r.broker, "POST",
			restPath(o.Topic)+"/subscription/"+o.SubscriptionName+"/analyzeBacklog", "")
		var backlog struct{ Messages int }
		return status == 200 && unmarshal(text, &backlog) && backlog.Messages == 0
	})
}

func changeSides(t *testing.T, from, to *region) {
	o := pulsar.ConsumerOptions{
		Topic: "persistent://acme/plain/sides-" + from.name, SubscriptionName: "billing", ReplicateSubscriptionState: true,
	}
	// it stays: Pulsar learns of its own snapshots by dispatching them
	k := testkit.Must[pulsar.Consumer](t)(from.client.Subscribe(o))
	from.publish(o.Topic, "a", "b")
	awaitSent(o.Topic, from, to)
	to.publish(o.Topic, "c")
	for range 3 {
		testkit.AllSucceed(t, k.Ack(testkit.Must[pulsar.Message](t)(k.Receive(testkit.Deadline(t, time.Minute)))))
	}
	awaitAcknowledged(to, o)
	k.Close()
	from.publish(o.Topic, "d", "e")
	if got := textOf(to.receive(o, 2)); got != "d e" {
		t.Errorf("after the change the consumer gets %s", got)
	}
}

// carryBacklog replicates a topic that has messages already, and moves a subscription to where it is in the source.
func carryBacklog(t *testing.T, from, to *region) {
	const name = "persistent://acme/old/orders"
	for _, r := range []*region{from, to} {
		r.must("PUT", "namespaces/acme/old", fmt.Sprintf(`{"replication_clusters":[%q]}`, r.name))
		r.must("PUT", restPath(name)+"/subscription/billing", "")
	}
	o := pulsar.ConsumerOptions{Topic: name, SubscriptionName: "billing"}
	from.publish(name, "a", "b", "c")
	mark := from.receive(o, 2)[1].ID()
	from.must("PUT", restPath(name)+"/subscription/pulsar.repl."+to.name, `{"ledgerId":-1,"entryId":-1}`)
	from.must("POST", "namespaces/acme/old/replication", namesOf([]*region{from, to}))
	to.await(name, "the backlog", func(st stats) bool { return st.MsgInCounter == 3 })
	to.must("POST", restPath(name)+"/subscription/billing/acknowledgeReplicated",
		fmt.Sprintf(`{"cluster":%q,"ledgerId":%d,"entryId":%d}`, from.name, mark.LedgerID(), mark.EntryID()))
	if got := textOf(to.receive(o, 1)); got != "c" {
		t.Errorf("the subscription goes on with %s", got)
	}
}

func commandLine(t *testing.T, east, west *region) {
	geminga := func(code int, words string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), filepath.Join(*testkit.BinDir, "geminga"), args...)
		cmd.Env = []string{"HOME=" + t.TempDir(), "GEMINGA_URL=http://" + east.broker.HTTP}
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !regexp.MustCompile(words).Match(out) {
			t.Fatalf("geminga %s: code %d, want %d with %s:\n%s", args, cmd.ProcessState.ExitCode(), code, words, out)
		}
	}
	const name = "persistent://acme/far/t"
	geminga(0, "Registered", "clusters", "set", "south", "--brokers", "pulsar://"+freeAddr(t))
	geminga(0, `east \(this one\).*\nsouth +pulsar://`, "clusters", "list")
	east.must("PUT", "namespaces/acme/far", "")
	geminga(4, "--add-cluster", "replication", "add", "acme/far", "south")
	geminga(0, "east, south, west", "tenants", "update", "acme", "--add-cluster", "south")
	geminga(0, "east, south", "replication", "add", "acme/far", "south")
	east.publish(name, "m")
	east.awaitBlocked(name, &region{name: "south"}, "refused")
	geminga(0, `(?s)`+west.name+` .*acme/far/t +south .* 1 .* waiting +The other cluster cannot be reached`, "replication", "status")
	geminga(2, "is this cluster", "replication", "remove", "acme/far", "east", "--yes")
	geminga(6, "replication clusters", "clusters", "delete", "south")
	geminga(0, "are: east", "replication", "remove", "acme/far", "south", "--yes")
	geminga(0, "Deleted", "clusters", "delete", "south")
}
