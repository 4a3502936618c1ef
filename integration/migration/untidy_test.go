package migration

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

const hasAll = "Geminga has all that a consumer on Pulsar could get."

func cancelsInSeconds(e *estate) {
	e.create("orders")
	e.old.publish(e.topic("orders"), "a")
	restored := e.old.remember("namespaces/" + e.namespace)
	e.migrate("copy", 0)
	e.fresh.publish(e.topic("orders"), "b")
	began := time.Now()
	e.migrate("cancel --yes --patience 30s", 0, "Cancelled the move")
	e.t.Log("cancel took", testkit.Round(time.Since(began)))
	restored()
	e.old.consume(e.topic("orders"), "a b")
}

func movesTheLargestMessages(e *estate) {
	orders := e.topic("orders")
	e.create("orders")
	e.old.publish(orders, "1 2 3 4 5")
	e.old.consume(orders, "1 2 3 4 5")
	o := pulsar.ProducerOptions{Topic: orders, DisableBatching: true, EnableChunking: true}
	p := testkit.Must[pulsar.Producer](e.t)(testkit.NewClient(e.t, e.old.URL).CreateProducer(o))
	testkit.Must[pulsar.MessageID](e.t)(p.Send(e.t.Context(), &pulsar.ProducerMessage{Payload: make([]byte, 6<<20)}))
	p.Close()
	e.old.publish(orders, "small")
	for _, size := range []int{5_242_680, 5_242_820, 5 << 20} {
		e.old.send(client.ProducerOptions{Topic: orders}, &client.Outgoing{Payload: make([]byte, size)})
	}
	e.migrate("copy", 0)
	e.migrate("copy", 0)
	out := e.migrate("finish --yes", 0)
	e.fresh.consume(orders, "6291456 small 5242680 5242820 5242880")
	testkit.WantLine(e.t, out, "Compared 10 messages: "+hasAll)
}

func fencesNoProducer(e *estate) {
	e.create("orders")
	start := func() pulsar.Producer {
		o := pulsar.ProducerOptions{Topic: e.topic("orders"), ProducerAccessMode: pulsar.ProducerAccessModeExclusive}
		return testkit.Must[pulsar.Producer](e.t)(testkit.NewClient(e.t, e.old.URL).CreateProducer(o))
	}
	p := start()
	testkit.Must[pulsar.MessageID](e.t)(p.Send(e.t.Context(), &pulsar.ProducerMessage{Payload: []byte("a")}))
	plan := e.migrate("plan", 0)
	p.Close()
	e.migrate("copy", 0)
	start().Close()
	testkit.WantLine(e.t, plan, "none gets exclusive access on Pulsar. ("+e.namespace+"/orders)")
	e.migrate("finish --yes", 0, hasAll)
}

func rewindsAnEarlyConsumer(e *estate) {
	orders := e.topic("orders")
	e.old.do("PUT %[1]s\nPUT %[1]s/subscription/other", e.path("orders"))
	e.migrate("copy", 0)
	e.old.do("PUT %s/subscription/billing", e.path("orders"))
	e.old.publish(orders, "done 1 2 3")
	e.old.consume(orders, "done")
	testkit.AwaitTrue(e.t, "the messages arrive", func() bool {
		return strings.Contains(e.fresh.get(e.path("orders")+"/stats"), `"msgInCounter":4`)
	})
	early := e.fresh.subscribe(orders)
	defer early.Close()
	status := e.migrate("status", 0)
	e.migrate("copy", 0, "Switch consumers  safe")
	take(e.t, early, "1 2 3")
	testkit.WantLine(e.t, status, "A client has created a subscription on Geminga", "Switch consumers  not yet")
	e.migrate("finish --yes", 0, hasAll)
}

func movesOddNames(e *estate) {
	names := []string{"50%off", "a+b", "a b", "a%2Fb", "ä?#"}
	for _, local := range names {
		e.old.do("PUT %s/partitions 2", e.path(local))
		e.old.do("PUT %s/subscription/billing", e.path(local))
		// No message has this schema, so no replicator brings it.
		e.old.send(client.ProducerOptions{Topic: e.topic(local), Schema: &client.Schema{Type: pulsarpb.Schema_String}})
		e.old.publish(e.topic(local+"-partition-1"), "m")
	}
	e.migrate("plan", 0)
	e.migrate("copy", 0)
	for _, local := range names {
		if s, err := e.fresh.admin.Schema(e.t.Context(), e.name(local), adminclient.NewestVersion); s.Type != "STRING" {
			e.t.Errorf("the schema of %s: %+v, %v", local, s, err)
		}
	}
	e.migrate("finish --yes", 0, "Compared 5 messages")
	e.fresh.consume(e.topic("50%off"), "m")
}

func outlastsARateLimit(e *estate) {
	var requests atomic.Int32
	proxy := httputil.NewSingleHostReverseProxy(testkit.Must[*url.URL](e.t)(url.Parse(e.from)))
	limiter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n := requests.Add(1); n%25 == 0 || r.Method != http.MethodGet && n%2 == 0 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer limiter.Close()
	e.from = limiter.URL
	e.create("orders")
	e.old.publish(e.topic("orders"), "a")
	e.migrate("copy", 0)
	e.migrate("finish --yes", 0, hasAll)
}

func namesAnOpenTransaction(e *estate) {
	orders := e.topic("orders")
	e.create("orders")
	c := testkit.Must[pulsar.Client](e.t)(pulsar.NewClient(pulsar.ClientOptions{URL: e.old.URL, EnableTransaction: true,
		Logger: plog.DefaultNopLogger()}))
	defer c.Close()
	begin := func(payload string) pulsar.Transaction {
		p := testkit.Must[pulsar.Producer](e.t)(c.CreateProducer(pulsar.ProducerOptions{Topic: orders, DisableBatching: true}))
		defer p.Close()
		txn := testkit.Must[pulsar.Transaction](e.t)(c.NewTransaction(time.Hour))
		testkit.Must[pulsar.MessageID](e.t)(p.Send(e.t.Context(), &pulsar.ProducerMessage{Payload: []byte(payload), Transaction: txn}))
		return txn
	}
	testkit.AllSucceed(e.t, begin("committed").Commit(e.t.Context()))
	open := begin("open")
	e.old.publish(orders, "behind")
	id := open.GetTxnID()
	named := fmt.Sprintf("/orders: (%d,%d), opened ", id.MostSigBits, id.LeastSigBits)
	e.migrate("copy --patience 1s", 5, "A transaction is open on Pulsar", named, "with a timeout of 1h0m0s")
	e.migrate("plan", 0, "note: A transaction is open on Pulsar", named)
	e.migrate("finish --yes", 6, named)

	testkit.AllSucceed(e.t, open.Commit(e.t.Context()), begin("aborted").Abort(e.t.Context()))
	if out := e.migrate("copy", 0, "Switch consumers  safe"); strings.Contains(out, "gap") {
		e.t.Error(out)
	}
	e.migrate("finish --yes", 0, hasAll)
	e.fresh.consume(orders, "committed open behind")
}

// noPolicyRefusesOldMessages sets the policies after the messages that they forbid, and gives Geminga a topic with its own.
func noPolicyRefusesOldMessages(e *estate) {
	for _, local := range []string{"plain", "delayed", "typed", "ended", "known"} {
		e.create(local)
	}
	e.old.publish(e.topic("plain"), "unencrypted "+strings.Repeat("x", 2000))
	e.old.send(client.ProducerOptions{Topic: e.topic("delayed")},
		&client.Outgoing{Payload: []byte("later"), DeliverAt: time.Now().Add(time.Hour)})
	e.old.publish(e.topic("typed"), "untyped")
	e.old.do(`PUT %s/schemaCompatibilityStrategy "ALWAYS_COMPATIBLE"`, e.path("typed"))
	for _, kind := range []pulsarpb.Schema_Type{pulsarpb.Schema_Int8, pulsarpb.Schema_String} {
		testkit.AwaitTrue(e.t, "the strategy is in force", func() bool {
			p, err := e.old.client().NewProducer(e.t.Context(), client.ProducerOptions{Topic: e.topic("typed"),
				Schema: &client.Schema{Type: kind}})
			return err == nil && p.Close(e.t.Context()) == nil
		})
		e.old.send(client.ProducerOptions{Topic: e.topic("typed"), Schema: &client.Schema{Type: kind}},
			&client.Outgoing{Payload: []byte("t")})
	}
	e.old.publish(e.topic("typed"), "untyped")
	e.old.publish(e.topic("ended"), "last")
	e.old.publish(e.topic("known"), strings.Repeat("x", 2000))
	e.old.do(`
		POST namespaces/%[1]s/encryptionRequired true
		POST namespaces/%[1]s/delayedDelivery {"active":true,"tickTime":1000,"maxDeliveryDelayInMillis":1000}
		POST namespaces/%[1]s/schemaValidationEnforced true
		POST namespaces/%[1]s/isAllowAutoUpdateSchema false
		POST namespaces/%[1]s/deduplication true
		POST persistent/%[1]s/plain/maxMessageSize 1000
		PUT persistent/%[1]s/typed/schemaCompatibilityStrategy "ALWAYS_INCOMPATIBLE"
		POST persistent/%[1]s/ended/terminate`, e.namespace)
	e.prepareGeminga()
	e.fresh.do(`
		PUT %[1]s
		POST %[1]s/retention {"retentionTimeInMinutes":5,"retentionSizeInMB":5}
		POST %[1]s/messageTTL?messageTTL=600
		POST %[1]s/maxMessageSize 1000`, e.path("known"))

	e.migrate("copy --patience 20s", 0, "Switch consumers  safe")
	e.fresh.has(fmt.Sprintf(`
		namespaces/%[1]s => "encryption_required":true
		persistent/%[1]s/known/messageTTL => 0
		persistent/%[1]s/known/retention => "retentionTimeInMinutes":-1`, e.namespace))
	e.migrate("finish --yes", 0, "Compared 9 messages: "+hasAll)
	e.fresh.has(fmt.Sprintf(`
		persistent/%[1]s/plain/maxMessageSize => 1000
		persistent/%[1]s/known/messageTTL => 600
		persistent/%[1]s/known/retention => "retentionTimeInMinutes":5`, e.namespace))
	e.fresh.consume(e.topic("plain"), "unencrypted 2000")
}

// prepareGeminga creates the namespace there before the move does.
func (e *estate) prepareGeminga() {
	_ = e.fresh.admin.CreateTenant(e.t.Context(), "acme", adminclient.Tenant{AllowedClusters: []string{"geminga"}}) // it may exist
	e.fresh.do(`PUT namespaces/%s {"retention_policies":{"retentionTimeInMinutes":-1,"retentionSizeInMB":-1}}`, e.namespace)
}

func namesLocalMessages(e *estate) {
	orders := e.topic("orders")
	e.create("orders")
	e.old.publish(orders, "a")
	e.old.send(client.ProducerOptions{Topic: orders}, &client.Outgoing{Payload: []byte("local"), ReplicateTo: []string{"__local__"}})
	e.migrate("copy", 0, "gap: Geminga lacks messages that their producer has kept from replication")
	e.migrate("finish --yes", 6, "/orders: the entry ")
	e.old.consume(orders, "a local")
	e.migrate("verify", 0, "note: Pulsar does not send messages that are for other clusters", hasAll)
	e.old.do(`POST namespaces/%s/retention {"retentionTimeInMinutes":60,"retentionSizeInMB":-1}`, e.namespace)
	e.migrate("verify", 6, "kept from replication")
	e.migrate("finish --yes --accept-gaps", 0, "warning: accepted gap: Geminga lacks messages")
}

func verifiesWhereReadersAreRefused(e *estate) {
	e.create("orders")
	e.old.publish(e.topic("orders"), "a b")
	e.old.do(`
		POST namespaces/%[1]s/subscriptionTypesEnabled ["Shared"]
		POST namespaces/%[1]s/maxSubscriptionsPerTopic 1
		POST persistent/%[1]s/orders/maxConsumers 1`, e.namespace)
	e.migrate("copy", 0)
	k := e.fresh.subscribe(e.topic("orders"))
	defer k.Close()
	e.migrate("verify", 0, "Compared 2 messages: "+hasAll)
	for _, s := range []side{e.old, e.fresh} {
		testkit.AwaitTrue(e.t, "the limits are back", func() bool {
			return s.get(e.path("orders")+"/maxConsumers") == "1" &&
				!strings.Contains(s.get(e.path("orders")+"/subscriptionTypesEnabled"), "Exclusive")
		})
	}
	e.migrate("finish --yes", 0, hasAll)
}

// ignoresMarkersOfReplication has a subscription that follows its consumer to Geminga and back.
func ignoresMarkersOfReplication(e *estate) {
	orders := e.topic("orders")
	o := pulsar.ConsumerOptions{Topic: orders, SubscriptionName: "billing", ReplicateSubscriptionState: true, AckWithResponse: true}
	k := testkit.Must[pulsar.Consumer](e.t)(testkit.NewClient(e.t, e.old.URL).Subscribe(o))
	e.migrate("copy", 0)
	e.old.publish(orders, "a b")
	take(e.t, k, "a b")
	testkit.AwaitTrue(e.t, "the subscription follows", func() bool {
		stats := e.fresh.get(e.path("orders") + "/stats")
		return strings.Contains(stats, `"msgInCounter":2`) && strings.Contains(stats, `"msgBacklog":0`)
	})
	e.old.publish(orders, "c")
	k.Close()
	e.migrate("copy", 0, "Switch consumers  safe")
	e.migrate("finish --yes", 0, "Compared 3 messages: "+hasAll)
	e.fresh.consume(orders, "c")
}

// comparesKafkasRecords has a producer that changes its protocol with its cluster.
func comparesKafkasRecords(e *estate) {
	e.old.do("PUT %[1]s/partitions 1\nPUT %[1]s/subscription/billing", e.path("orders"))
	e.old.publish(e.topic("orders"), "a")
	e.migrate("copy", 0)
	producer := testkit.Must[*kgo.Client](e.t)(kgo.NewClient(kgo.SeedBrokers(e.kafka), kgo.DefaultProduceTopic("orders")))
	records := []*kgo.Record{kgo.KeyStringRecord("k", "b"), kgo.StringRecord(strings.Repeat("x", 2000))}
	testkit.AllSucceed(e.t, producer.ProduceSync(testkit.Deadline(e.t, time.Minute), records...).FirstErr())
	producer.Close()
	testkit.AwaitTrue(e.t, "they return", func() bool {
		return strings.Contains(e.old.get(e.path("orders-partition-0")+"/stats"), `"msgInCounter":3`)
	})
	e.migrate("finish --yes", 0, "Compared 3 messages: "+hasAll)
}

// asksOnlyTopicsWithPolicies has policies that only the compacted view of Pulsar's events keeps, and one in the log behind it.
func asksOnlyTopicsWithPolicies(e *estate) {
	for _, local := range []string{"plain", "global", "a+b", "subscribed", "late"} {
		e.create(local)
	}
	e.old.do(`
		PUT persistent/%[1]s/parted/partitions 2
		POST persistent/%[1]s/parted/maxProducers 11
		POST persistent/%[1]s/global/maxProducers?isGlobal=true 12
		POST persistent/%[1]s/subscribed/billing/dispatchRate {"dispatchThrottlingRateInMsg":1400,"ratePeriodInSecond":1}
		POST %[2]s/maxProducers 13`, e.namespace, e.path("a+b"))
	if e.real {
		events := e.path("__change_events")
		e.old.do("PUT %s/compaction", events)
		testkit.AwaitTrue(e.t, "the events are compacted", func() bool {
			return strings.Contains(e.old.get(events+"/compaction"), "SUCCESS")
		})
		e.old.do("PUT %s/unload", events)
	}

	var asked atomic.Int32
	proxy := httputil.NewSingleHostReverseProxy(testkit.Must[*url.URL](e.t)(url.Parse(e.from)))
	counter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/plain/maxProducers") {
			asked.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	defer counter.Close()
	e.from = counter.URL

	e.migrate("copy", 0)
	e.fresh.has(fmt.Sprintf(`
		persistent/%[1]s/parted/maxProducers => 11
		persistent/%[1]s/global/maxProducers?isGlobal=true => 12
		persistent/%[1]s/subscribed/billing/dispatchRate => 1400
		%[2]s/maxProducers => 13`, e.namespace, e.path("a+b")))
	e.old.do("POST %s/maxProducers 15", e.path("late"))
	e.migrate("finish --yes", 0, hasAll)
	e.fresh.has(e.path("late") + "/maxProducers => 15")
	if e.real && asked.Load() > 0 {
		e.t.Errorf("a topic without policies is asked %d times for one", asked.Load())
	}
}
