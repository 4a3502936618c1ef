package replicator_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/topic"
	"geminga/pkg/topics/topicstats"
	"geminga/rpc/pulsarpb"
)

func TestMeshOfThreeWithInterleavedProducers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		all := mesh(t, 3)
		const each = 200
		var producers sync.WaitGroup
		for _, r := range all {
			r.must("POST", shopAPI+"/deduplication", "true")
		}
		for _, r := range all {
			for i, o := range []client.ProducerOptions{{}, {BatchMessages: 7, Compression: pulsarpb.CompressionType_LZ4}} {
				o.Name = fmt.Sprint("same-everywhere-", i)
				p := r.producer(o)
				producers.Go(func() {
					for _, payload := range numbered(fmt.Sprint(r.name, i, "-"), each) {
						_ = p.SendAsync(t.Context(), &client.Outgoing{Payload: []byte(payload)}, func(client.MessageID, error) {})
					}
					_ = p.Flush(t.Context())
				})
			}
		}
		producers.Wait()
		for _, r := range all {
			r.awaitSent()
		}
		for _, r := range all {
			got := payloadsOf(r.messages(orders))
			for _, from := range all {
				for i := range 2 {
					prefix := fmt.Sprint(from.name, i, "-")
					own := slices.DeleteFunc(slices.Clone(got), func(s string) bool { return !strings.HasPrefix(s, prefix) })
					if !slices.Equal(own, numbered(prefix, each)) {
						t.Errorf("%s has %d messages of %s: %.50q", r.name, len(own), prefix, own)
					}
				}
			}
			st := r.stats(ordersAPI)
			to := st.Replication[r.others[0].name]
			if len(st.Subscriptions) > 1 || len(st.Publishers) != 2 || !to.Connected || to.MsgOutCount != 2*each ||
				to.MsgInCount != 2*each {
				t.Errorf("%s: %d subscriptions, %d publishers, %+v", r.name, len(st.Subscriptions), len(st.Publishers), to)
			}
		}
	})
}

func TestReplicateTo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		all := mesh(t, 3)
		p := all[0].producer(client.ProducerOptions{})
		for _, to := range [][]string{{"__local__"}, {"north"}, nil, {"west", "north"}, {"east"}} {
			check[client.MessageID](t)(p.Send(t.Context(), &client.Outgoing{Payload: fmt.Append(nil, to), ReplicateTo: to}))
		}
		all[0].awaitSent()
		all[1].has("[]", "[west north]")
		all[2].has("[north]", "[]", "[west north]")
	})
}

func TestEntriesAreUntouched(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		p, stored := east.producer(client.ProducerOptions{}), make(chan client.MessageID, 3)
		metadata := func() *pulsarpb.MessageMetadata {
			return &pulsarpb.MessageMetadata{ProducerName: new("p"), SequenceId: new(uint64(7)), PublishTime: new(uint64(1234))}
		}
		for i, body := range []string{"first half, ", "second half", "ciphertext"} {
			m := metadata()
			m.Uuid, m.ChunkId, m.NumChunksFromMsg, m.TotalChunkMsgSize = new("u"), new(int32(i)), new(int32(2)), new(int32(23))
			if i == 2 {
				m = metadata()
				m.EncryptionKeys = []*pulsarpb.EncryptionKeys{{Key: new("k"), Value: []byte("v")}}
				m.Properties = []*pulsarpb.KeyValue{
					{Key: new(replication.SourceProperty), Value: new("999999:9")}, {Key: new("a"), Value: new("b")},
				}
				m.KafkaBatch = new(true)
			}
			if err := p.SendEntry(t.Context(), m, []byte(body), func(id client.MessageID, _ error) { stored <- id }); err != nil {
				t.Fatal(err)
			}
		}
		_, _, last := <-stored, <-stored, <-stored
		east.publish("later")
		east.awaitSent()
		west.has("first half, second half", "ciphertext", "later")
		m := west.messages(orders)[1]
		if m.Encryption == nil || m.Producer != "p" || m.SequenceID != 7 || m.PublishTime.UnixMilli() != 1234 ||
			m.Properties["a"] != "b" ||
			m.Properties[replication.SourceProperty] != fmt.Sprint(last.Ledger, ":", last.Entry) {
			t.Fatalf("%+v", m)
		}
	})
}

// The receipts are lost, so the sender repeats what is stored already.
func TestEachEntryOnceWhateverEnds(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(east, west *region){
		"connection": func(*region, *region) {},
		"sender":     func(east, _ *region) { east.crash() },
		"receiver":   func(_, west *region) { west.crash() },
		"unload":     func(_, west *region) { west.must("PUT", ordersAPI+"/unload", "") },
		"trimmed": func(_, west *region) {
			west.must("DELETE", ordersAPI+"/truncate", "")
			west.crash()
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			east, west := pair(t)
			east.publish("before")
			east.awaitSent()
			east.link.deaf.Store(true)
			east.publish("a", "b")
			west.awaitReplicator(east, "three entries", func(st *topicstats.Replicator) bool { return st.MsgInCount == 3 })
			east.link.cut(false)
			fault(east, west)
			had := payloadsOf(west.messages(orders))
			east.link.cut(true)
			east.publish("after")
			east.awaitSent()
			west.has(append(had, "after")...)
			if st := west.stats(ordersAPI).Replication["east"]; st.Duplicates < 2 {
				t.Fatalf("%+v", st)
			}
		})
	}
}

func TestNothingPassesARefusedEntry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		west.must("PUT", ordersAPI, "")
		west.must("POST", ordersAPI+"/maxMessageSize", "500")
		east.link.cut(false)
		large := strings.Repeat("x", 1000)
		east.publish("a", large, "b")
		east.link.cut(true)
		east.awaitBlocked(west, topicstats.ReasonPeerRefuses, "maxMessageSize")
		west.has("a")
		west.must("DELETE", ordersAPI+"/maxMessageSize", "")
		east.awaitSent()
		west.has("a", large, "b")
	})
}

func TestEntryAboveThePeersLimitCanBeSkipped(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t, func(o *brokertest.Options) {
			if o.ClusterName == "west" {
				o.MaxMessageSize = 1024
			}
		})
		east.publish("a", strings.Repeat("x", 100_000), "b")
		east.awaitReplicator(west, "two entries wait", func(st *topicstats.Replicator) bool { return st.ReplicationBacklog == 2 })
		east.awaitBlocked(west, topicstats.ReasonPeerRefuses, "maxMessageSize is 1024")
		east.must("POST", ordersAPI+"/subscription/pulsar.repl.west/skip/1", "")
		east.awaitSent()
		west.has("a", "b")
	})
}

func record(fields string) *client.Schema {
	return &client.Schema{Type: pulsarpb.Schema_Avro, Data: []byte(`{"type":"record","name":"R","fields":[` + fields + `]}`)}
}

func TestSchemas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		first, second := record(`{"name":"a","type":"int"}`), record(`{"name":"a","type":"int"},{"name":"b","type":"int","default":0}`)
		west.producer(client.ProducerOptions{Schema: record(`{"name":"a","type":"string"}`)})
		west.must("POST", shopAPI+"/isAllowAutoUpdateSchema", "false")
		west.must("POST", shopAPI+"/schemaValidationEnforced", "true")
		east.publish("plain")
		east.send(east.producer(client.ProducerOptions{Schema: first}), "one")
		east.publish("plain again")
		east.send(east.producer(client.ProducerOptions{Schema: second}), "two")
		east.send(east.producer(client.ProducerOptions{Topic: orders + "-other"}), "not held up")

		east.awaitBlocked(west, topicstats.ReasonSchemaRefused, "version 0")
		brokertest.Eventually(t, "the other topic", func() bool { return west.stats(ordersAPI+"-other").MsgInCounter == 1 })
		west.has("plain")
		west.must("PUT", shopAPI+"/schemaCompatibilityStrategy", `"ALWAYS_COMPATIBLE"`)
		east.awaitSent()
		west.has("plain", "one", "plain again", "two")
		for i, m := range west.messages(orders) {
			want := []*client.Schema{nil, first, nil, second}[i]
			got, _, _ := west.client.Schema(t.Context(), orders, m.SchemaVersion)
			if (got == nil) != (want == nil) || got != nil && !bytes.Equal(got.Data, want.Data) {
				t.Errorf("%s has the version %d: %+v", m.Payload, m.SchemaVersion, got)
			}
		}
	})
}

func TestPartitionsAreMadeOnTheOtherSide(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		partitions := func(path string, want int) {
			t.Helper()
			if text := west.must("GET", path+"/partitions", ""); !strings.Contains(text, fmt.Sprintf(`"partitions":%d`, want)) {
				t.Fatalf("%s: %s, want %d", path, text, want)
			}
		}
		east.must("PUT", ordersAPI+"/partitions", "2")
		partitions(ordersAPI, 2)
		east.must("POST", ordersAPI+"/partitions", "3")
		partitions(ordersAPI, 3)

		east.must("POST", ordersAPI+"/partitions?updateLocalTopicOnly=true", "4")
		east.must("PUT", ordersAPI+"2/partitions?createLocalTopicOnly=true", "5")
		partitions(ordersAPI, 3)
		west.refuses(404, "", "GET", ordersAPI+"2/partitions", "")
		for _, partition := range []string{"-partition-3", "2-partition-4"} {
			east.send(east.producer(client.ProducerOptions{Topic: orders + partition}), "m")
			brokertest.Eventually(t, partition, func() bool { return west.stats(ordersAPI+partition).MsgInCounter == 1 })
		}
		partitions(ordersAPI, 4)
		partitions(ordersAPI+"2", 5)
		if text := east.must("GET", ordersAPI+"/subscriptions", ""); text != "[]" {
			t.Fatalf("subscriptions: %s", text)
		}
	})
}

func TestOtherKindOfTopicStopsTheReplicator(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		west.must("PUT", ordersAPI+"/partitions?createLocalTopicOnly=true", "2")
		east.publish("m")
		east.awaitBlocked(west, topicstats.ReasonPeerRefuses, "0 partitions here and 2 there")
	})
}

func TestEntriesOfOthersNeedNoConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		west.link.cut(false)
		east.publish(numbered("m", 50)...)
		east.awaitSent()
		west.awaitSent()
		if st := west.awaitBlocked(east, topicstats.ReasonPeerUnreachable, "the link is down"); st.Connected {
			t.Fatalf("%+v", st)
		}
		west.publish("waits")
		for _, unload := range []bool{false, true} {
			if unload {
				west.must("PUT", ordersAPI+"/unload", "")
			}
			var page inventory.ReplicationPage
			err := json.Unmarshal([]byte(west.must("GET", "/admin/geminga/v1/replication?fresh=true", "")), &page)
			if err != nil || len(page.Clusters) != 1 ||
				page.Clusters[0].Backlog != 1 || page.Replicators[0].Topic != orders || page.Replicators[0].Why == "" {
				t.Fatalf("closed: %t: %+v, %v", unload, page, err)
			}
		}
	})
}

func TestSlowPeerCostsBoundedMemory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t, func(o *brokertest.Options) { o.Replication.Window = 100 << 10 })
		east.publish("first")
		east.awaitSent()
		before := east.link.written.Load()
		east.link.deaf.Store(true)
		payloads := slices.Repeat([]string{strings.Repeat("x", 10<<10)}, 300)
		east.publish(payloads...)
		if st := east.stats(ordersAPI).Replication["west"]; st.ReplicationBacklog != 300 || east.link.written.Load()-before > 200<<10 {
			t.Fatalf("%d bytes are sent without a receipt: %+v", east.link.written.Load()-before, st)
		}
		east.link.cut(true)
		east.awaitSent()
		west.has(append([]string{"first"}, payloads...)...)
	})
}

func TestReplicatorsGoOnAfterAFullConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t, func(o *brokertest.Options) { o.Replication.Connections = 1 })
		var producers []*client.Producer
		for _, name := range numbered(orders, 5) {
			producers = append(producers, east.producer(client.ProducerOptions{Topic: name}))
			east.send(producers[len(producers)-1], "first")
		}
		arrived := func(n int64) {
			for _, path := range numbered(ordersAPI, 5) {
				brokertest.Eventually(t, path, func() bool { return west.stats(path).MsgInCounter == n })
			}
		}
		arrived(1)
		east.link.stalled.Store(true)
		for _, p := range producers {
			east.send(p, slices.Repeat([]string{strings.Repeat("x", 100<<10)}, 10)...)
		}
		east.link.stalled.Store(false)
		arrived(11)
	})
}

func TestBacklogOfAClosedTopicIsSent(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"unload", "crash"} {
		bubble.Run(t, how, func(t *testing.T) {
			east, west := pair(t, func(o *brokertest.Options) { o.Rules.SweepInterval = 20 * time.Millisecond })
			east.link.cut(false)
			east.publish("a", "b")
			if how == "crash" {
				east.crash()
			} else {
				east.must("PUT", ordersAPI+"/unload", "")
			}
			east.link.cut(true)
			brokertest.Eventually(t, "both messages", func() bool { return west.stats(ordersAPI).MsgInCounter == 2 })
		})
	}
}

func TestChangesOfTheClusters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		east.refuses(412, "must include this cluster", "POST", shopAPI+"/replication", `["west"]`)
		east.refuses(412, "must include this cluster", "PUT", shopAPI+"2", `{"replication_clusters":["west"]}`)
		east.refuses(403, "registered", "POST", shopAPI+"/replication", `["east","south"]`)
		east.refuses(403, "of the tenant", "PUT", "/namespaces/public/n", `{"replication_clusters":["east","west"]}`)
		east.refuses(412, "acme/shop", "DELETE", "/clusters/west", "")

		east.publish("a")
		east.awaitSent()
		east.refuses(405, "replicator", "DELETE", ordersAPI+"/subscription/pulsar.repl.west?force=true", "")
		east.refuses(405, "replicator", "PUT", ordersAPI+"/subscription/pulsar.repl.south", "")
		east.must("POST", ordersAPI+"/replication", `["east"]`)
		brokertest.Eventually(t, "no cursor", func() bool {
			return !strings.Contains(east.must("GET", ordersAPI+"/internalStats", ""), "pulsar.repl")
		})
		east.publish("only here")
		east.must("DELETE", ordersAPI+"/replication", "")
		east.publish("b")
		east.awaitSent()
		west.has("a", "b")

		west.must("DELETE", ordersAPI+"/replicationSource/east", "")
		east.must("POST", ordersAPI+"/subscription/pulsar.repl.west/resetcursor/0", "")
		east.awaitSent()
		west.has("a", "b", "a", "only here", "b")
	})
}

func TestReplicationFromTheEarliestMessage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t, func(o *brokertest.Options) {
			o.Topic.ReplicationFromEarliest, o.Rules.SweepInterval = true, 20*time.Millisecond
		})
		east.must("POST", shopAPI+"/replication", `["east"]`)
		east.publish("old")
		east.must("PUT", ordersAPI+"/unload", "")
		east.must("POST", shopAPI+"/replication", `["east","west"]`)
		brokertest.Eventually(t, "the old message", func() bool { return west.stats(ordersAPI).MsgInCounter == 1 })
	})
}

func TestWrongRecordOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		east.publish("a")
		east.awaitSent()
		east.must("POST", "/clusters/west",
			`{"brokerServiceUrl":"pulsar://127.0.0.1:1","authenticationPlugin":"Kerberos","authenticationParameters":"secret"}`)
		if st := east.awaitBlocked(west, topicstats.ReasonClusterSettings, "Kerberos"); strings.Contains(st.WhyIdle, "secret") {
			t.Fatal(st.WhyIdle)
		}
		east.publish("b")
		east.must("POST", "/clusters/west", east.record())
		east.awaitBlocked(west, topicstats.ReasonPeerRefuses, `are those of the cluster "east"`)
		east.must("POST", "/clusters/west", west.record())
		east.awaitSent()
		west.has("a", "b")
	})
}

func TestLimitsOfClientsDoNotApply(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		for _, r := range []*region{east, west} {
			for _, limit := range []string{"maxProducersPerTopic", "maxConsumersPerTopic", "maxSubscriptionsPerTopic"} {
				r.must("POST", shopAPI+"/"+limit, "1")
			}
			r.must("POST", shopAPI+"/dispatchRate", `{"dispatchThrottlingRateInMsg":1,"ratePeriodInSecond":3600}`)
		}
		west.producer(client.ProducerOptions{})
		east.publish("a", "b", "c")
		east.awaitSent()
		check[*client.Consumer](t)(east.client.Subscribe(t.Context(), client.ConsumerOptions{
			Topics: []string{orders}, Subscription: "s",
		}))

		east.must("POST", shopAPI+"/replicatorDispatchRate", `{"dispatchThrottlingRateInMsg":1,"ratePeriodInSecond":3600}`)
		east.publish("d", "e", "f")
		east.awaitBlocked(west, topicstats.ReasonRate, "")
		east.must("DELETE", shopAPI+"/replicatorDispatchRate", "")
		east.awaitSent()
	})
}

func TestDeletedTopicStaysDeleted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		east.publish("a")
		east.awaitSent()
		west.awaitReplicator(east, "connected", func(st *topicstats.Replicator) bool { return st.Connected })
		east.must("DELETE", ordersAPI, "")
		west.awaitReplicator(east, "resting", func(st *topicstats.Replicator) bool { return !st.Connected && st.BlockedOn == "" })
		west.must("DELETE", ordersAPI, "")
		for _, r := range []*region{east, west} {
			r.must("DELETE", shopAPI, "")
		}
	})
}

func TestUnusedTopicKeepsItsBacklog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t, func(o *brokertest.Options) {
			o.Rules.SweepInterval, o.Rules.InactiveCheck = 10*time.Millisecond, 10*time.Millisecond
			if o.ClusterName == "east" {
				o.Rules.DeleteInactive, o.Rules.InactiveAfter, o.Topic.Backlog.SubscriptionExpiration = true,
					50*time.Millisecond, time.Millisecond
			}
		})
		east.link.cut(false)
		east.publish("a")
		east.must("DELETE", shopAPI+"/retention", "")
		east.must("PUT", ordersAPI+"/unload", "")
		east.must("PUT", ordersAPI+"-unused", "")
		brokertest.Eventually(t, "an unused topic is deleted", func() bool {
			return !strings.Contains(east.must("GET", "/persistent/acme/shop", ""), "unused")
		})
		east.link.cut(true)
		brokertest.Eventually(t, "the message", func() bool { return west.stats(ordersAPI).MsgInCounter == 1 })
	})
}

func TestReplicationGoesOnAfterABacklogQuota(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t, func(o *brokertest.Options) { o.Topic.Backlog.QuotaCheck = 10 * time.Millisecond })
		west.must("PUT", billing, "")
		west.must("POST", shopAPI+"/backlogQuota", `{"limitSize":1000,"policy":"producer_exception"}`)
		large := strings.Repeat("x", 2000)
		east.publish(large)
		east.awaitBlocked(west, topicstats.ReasonPeerRefuses, "ProducerBlockedQuota")
		east.publish("b")
		west.must("POST", billing+"/skip_all", "")
		east.awaitSent()
		west.has(large, "b")
	})
}

func TestNonPersistentTopic(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		const name = "non-persistent://acme/shop/ticks"
		k := check[*client.Consumer](t)(west.client.Subscribe(t.Context(), client.ConsumerOptions{
			Topics: []string{name}, Subscription: "s",
		}))
		p := east.producer(client.ProducerOptions{Topic: name})
		brokertest.Eventually(t, "a tick", func() bool {
			east.send(p, "tick")
			return west.stats("/non-persistent/acme/shop/ticks").MsgOutCounter > 0
		})
		if m := check[*client.Message](t)(k.Receive(t.Context())); string(m.Payload) != "tick" {
			t.Fatalf("%+v", m)
		}
	})
}

// Older builds let consumers choose any name.
func TestAConsumersSubscriptionWithAReplicatorsNameSurvives(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		key, stored := topic.Key(brokertest.Parse(t, orders)), make(chan error, 1)
		east.must("POST", shopAPI+"/replication", `["east"]`)
		east.must("PUT", ordersAPI, "")
		east.must("PUT", ordersAPI+"/subscription/model", "")
		east.publish("a")
		east.must("PUT", ordersAPI+"/unload", "")
		model := make(chan []byte, 1)
		east.storage.Get(metadata.CursorKey(key, "model"), func(item metadata.Item, _ error) { model <- item.Value })
		record := <-model
		east.storage.Commit(metadata.Txn{Ops: []metadata.Operation{
			metadata.Put(metadata.CursorKey(key, "pulsar.repl.west"), record),
			metadata.Put(metadata.CursorKey(key, "pulsar.repl.audit"), record),
		}}, func(_ metadata.Outcome, err error) { stored <- err })
		check[any](t)(nil, <-stored)
		east.crash()

		east.must("POST", shopAPI+"/replication", `["east","west"]`)
		east.awaitReplicator(west, "exists", func(*topicstats.Replicator) bool { return true })
		east.refuses(405, "replicator", "PUT", ordersAPI+"/subscription/pulsar.repl.west~/properties", "{}")
		east.link.cut(false)
		east.publish("b")
		east.crash()
		east.link.cut(true)
		east.awaitSent()
		west.has("b")
		hasCursor := func() bool {
			return strings.Contains(east.must("GET", ordersAPI+"/internalStats", ""), "pulsar.repl.west~")
		}
		brokertest.Eventually(t, "the replicator has a cursor", hasCursor)
		east.must("POST", shopAPI+"/replication", `["east"]`)
		brokertest.Eventually(t, "the replicator's cursor is gone", func() bool { return !hasCursor() })

		if got := east.must("GET", ordersAPI+"/subscriptions", ""); got != `["model","pulsar.repl.audit","pulsar.repl.west"]` {
			t.Fatal(got)
		}
		for _, name := range []string{"pulsar.repl.west", "pulsar.repl.audit"} {
			k := check[*client.Consumer](t)(east.client.Subscribe(t.Context(), client.ConsumerOptions{
				Topics: []string{orders}, Subscription: name,
			}))
			for _, want := range []string{"a", "b"} {
				if m := check[*client.Message](t)(k.Receive(t.Context())); string(m.Payload) != want {
					t.Errorf("%s gets %s, want %s", name, m.Payload, want)
				}
			}
			check[any](t)(nil, k.Unsubscribe(t.Context()))
			east.refuses(405, "replicator", "PUT", ordersAPI+"/subscription/"+name, "")
		}
	})
}

func TestWhateverIsAcceptedFitsThroughTheLink(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const most = 1024
		east, west := pair(t, func(o *brokertest.Options) { o.MaxMessageSize = most })
		p, accepted, refused := east.producer(client.ProducerOptions{}), 0, 0
		for padding := 9_000; padding < 10_200; padding += 20 {
			m := &client.Outgoing{Payload: make([]byte, most), Properties: map[string]string{"p": strings.Repeat("x", padding)}}
			switch _, err := p.Send(t.Context(), m); {
			case err == nil:
				accepted++
			case client.HasCode(err, pulsarpb.ServerError_NotAllowedError):
				refused++
			}
		}
		east.awaitSent()
		if n := len(west.messages(orders)); n != accepted || accepted < 30 || refused == 0 {
			t.Errorf("%d of %d accepted messages have arrived, and %d were refused", n, accepted, refused)
		}
	})
}

func TestAMessageThatJavaConsumersThereWouldDiscardIsNotSent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t, func(o *brokertest.Options) {
			if o.ClusterName == "west" {
				o.MaxMessageSize = 1024
			}
		})
		east.publish(strings.Repeat("x", 1025))
		east.awaitBlocked(west, topicstats.ReasonPeerRefuses, "maxMessageSize is 1024")
	})
}

func TestOddNamesAreCreatedAsTheyAre(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		names := []string{"50%off", "a b", "a%20b", "a+b", "a?b#c", "ä"}
		for _, local := range names {
			path := adminclient.TopicPath(brokertest.Parse(t, "acme/shop/"+local))
			east.must("PUT", path+"/partitions", "2")
			east.send(east.producer(client.ProducerOptions{Topic: "acme/shop/" + local + "-partition-1"}), "m")
			brokertest.Eventually(t, local, func() bool { return west.stats(path+"-partition-1").MsgInCounter == 1 })
		}
		const list = "/persistent/acme/shop/partitioned"
		if here, there := east.must("GET", list, ""), west.must("GET", list, ""); here != there {
			t.Errorf("west has %s, want %s", there, here)
		}
	})
}
