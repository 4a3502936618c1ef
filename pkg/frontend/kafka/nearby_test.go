package kafka_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/broker"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/transactions/txn"
)

// twoRacks is the owner of all topics in rack a, and another broker in rack b. Clients without a login are superusers.
type twoRacks struct {
	owner, nearby *rig
	web           *httptest.Server // of the owner
	unreadable    atomic.Bool      // the nearby broker cannot read from the bookies
	refusesLinks  atomic.Bool
}

type failingReads struct {
	sharedlog.Bookies
	fail *atomic.Bool
}

func (b failingReads) Read(ref ledger.Ref, first, last ledger.EntryID, most ledger.Limits, done func([]ledger.Entry, error)) {
	if b.fail.Load() {
		go done(nil, ledger.ErrUnreadable)
		return
	}
	b.Bookies.Read(ref, first, last, most, done)
}

func startTwoRacks(t *testing.T, topics ...string) *twoRacks {
	z, bookies, members := &twoRacks{}, bookietest.New(bookietest.Options{}), &brokertest.FixedMembers{}
	z.web = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if z.refusesLinks.Load() {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		z.owner.kafka.ForREST().ServeRelay(w, r, auth.Identity{Role: "root"})
	}))
	t.Cleanup(z.web.Close)
	join := func(rack string, change func(*brokertest.Options)) *rig {
		r := &rig{t: t, bookies: bookies, kafka: kafka.New(kafka.Options{
			Listeners: []kafka.Listener{
				{Name: "PLAINTEXT", Address: "127.0.0.1:0", Advertised: "127.0.0.1:0"},
				{Name: "SASL_PLAINTEXT", Address: "127.0.0.1:0", Advertised: "127.0.0.1:0", SASL: true},
			},
			Namespace: defaultNamespace, ClusterID: func(context.Context) string { return "test" }, Peers: z.web.Client(),
			Topics: func(core *broker.Core) kafka.TopicAdmin { return admin.NewTopicAdmin(core, nil, false) },
		})}
		r.Broker = brokertest.StartOn(t, bookies, change, brokertest.OneBundle, func(o *brokertest.Options) {
			o.ID, o.Rack, o.Members, o.Others, o.Topic.Offsets = rack, rack, members, []broker.Frontend{r.kafka}, true
			o.Traffic, _ = traffic.NewMeter(rack, noop.NewMeterProvider())
			o.Authenticator, _ = auth.New(auth.Options{Providers: []auth.Provider{authtest.RoleAsToken{}}, AnonymousRole: "root"})
			o.Authorization = authz.Rules{Enabled: true, Superusers: []string{"root"}}
			o.Ledger.RetentionTime, o.Ledger.RetentionBytes = -1, -1
		})
		members.Set(append([]ownership.Member{r.Self()}, members.Brokers()...)...)
		return r
	}
	z.owner = join("a", func(o *brokertest.Options) { o.AdvertisedWebURL = z.web.URL })
	z.owner.dialWith(topics...)
	z.nearby = join("b", func(o *brokertest.Options) { o.Bookies = failingReads{o.Bookies, &z.unreadable} })
	for _, r := range []*rig{z.owner, z.nearby} {
		c := r.dial()
		brokertest.Eventually(t, "the brokers know each other", func() bool {
			return len(metadataOf(c, topics[0], false).Partitions[0].Replicas) == 2
		})
	}
	return z
}

func (z *twoRacks) relayedBytes() int64 {
	return z.nearby.Options.Traffic.Bytes(traffic.Relay, traffic.OtherRack)
}

func fetchInRack(rack string, offset int64, topics ...string) *kmsg.FetchRequest {
	req := fetchRequest(offset, topics...)
	req.Rack, req.MaxWaitMillis = rack, 30_000
	return req
}

// outcome shows what a client does with the answer for the first partition.
func outcome(t *testing.T, c *kafkatest.Client, req *kmsg.FetchRequest) string {
	t.Helper()
	switch p := kafkatest.Call[*kmsg.FetchResponse](c, req).Topics[0].Partitions[0]; {
	case p.ErrorCode != 0:
		return fmt.Sprint("error ", p.ErrorCode)
	case p.PreferredReadReplica >= 0:
		return fmt.Sprint("go to ", p.PreferredReadReplica, listed(t, p.RecordBatches))
	default:
		return fmt.Sprint("end ", p.HighWatermark, listed(t, p.RecordBatches))
	}
}

func TestAConsumerIsSentToTheBrokerInItsRack(t *testing.T) {
	z := startTwoRacks(t, "t")
	produce(z.owner.dial(), "t", batchOf("x", "y"))
	var racks []string
	for _, b := range kafkatest.Call[*kmsg.MetadataResponse](z.nearby.dial(), &kmsg.MetadataRequest{Version: 11}).Brokers {
		racks = append(racks, fmt.Sprint(b.NodeID, *b.Rack))
	}
	if !slices.Equal(racks, []string{"1a", "2b"}) {
		t.Errorf("Metadata shows the brokers %v", racks)
	}
	comesBack := z.owner.dial()
	for _, c := range []struct {
		name   string
		client *kafkatest.Client
		rack   string
		offset int64
		want   string
	}{
		{"from another rack", comesBack, "b", 0, "go to 2"},
		{"when it comes back at once", comesBack, "b", 0, "end 2 0=x 1=y"},
		{"from the owner's rack", z.owner.dial(), "a", 0, "end 2 0=x 1=y"},
		{"from a rack without a broker", z.owner.dial(), "c", 0, "end 2 0=x 1=y"},
		{"beyond the end", z.owner.dial(), "b", 3, "error 1"},
		{"at the nearby broker", z.nearby.dial(), "b", 0, "end 2 0=x 1=y"},
		{"there beyond the end", z.nearby.dial(), "b", 3, "go to 1"},
		{"there from another rack", z.nearby.dial(), "c", 0, "error 6"},
		{"there without a rack", z.nearby.dial(), "", 0, "error 6"},
	} {
		if got := outcome(t, c.client, fetchInRack(c.rack, c.offset, "t")); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	if n := z.relayedBytes(); n != 0 {
		t.Errorf("%d bytes of records have come from the owner", n)
	}
}

func TestANearbyBrokerFollowsTheEndAndSeeks(t *testing.T) {
	z := startTwoRacks(t, "t", "u")
	writer, c, req := z.owner.dial(), z.nearby.dial(), fetchInRack("b", 0, "t", "u")
	req.SessionEpoch = 0
	for i, topic := range []string{"u", "t", "t", "u"} {
		c.Send(req)
		at := produce(writer, topic, batchOf(fmt.Sprint("v", i))).BaseOffset
		resp, got := c.Receive(req).(*kmsg.FetchResponse), ""
		for _, answered := range resp.Topics {
			if records := listed(t, answered.Partitions[0].RecordBatches); records != "" {
				got += answered.Topic + records
			}
		}
		if want := fmt.Sprint(topic, " ", at, "=v", i); got != want {
			t.Fatalf("fetched %q, want %q", got, want)
		}
		req = fetchInRack("b", at+1, topic) // the other partition rests in the session
		req.SessionID, req.SessionEpoch = resp.SessionID, int32(i+1)
	}
	if got := outcome(t, c, fetchInRack("b", 0, "t")); got != "end 2 0=v1 1=v2" {
		t.Errorf("after a seek: %q", got)
	}
}

func TestANearbyBrokerHoldsBackOpenTransactionsAndMarksAbortedOnes(t *testing.T) {
	z := startTwoRacks(t, "t")
	z.owner.AnswerForCoordinators(func(q txn.Question) txn.Answer {
		return txn.Answer{State: txn.Open, ID: txn.ID{Least: uint64(q.Producer.ID)}}
	})
	writer, c, req := z.owner.dial(), z.nearby.dial(), fetchInRack("b", 0, "t")
	req.IsolationLevel = 1
	produce(writer, "t", batchOf("plain"))
	produce(writer, "t", transactional(7, 0, "open"))
	if got := outcome(t, c, req); got != "end 2 0=plain" {
		t.Fatalf("with an open transaction: %q", got)
	}
	req.Topics[0].Partitions[0].FetchOffset = 1
	c.Send(req)
	abort := txn.End{ID: txn.ID{Least: 7}, Producer: txn.Producer{Kafka: true, ID: 7}}
	brokertest.Steps(t, z.owner.Topics.EndTransaction(t.Context(), brokertest.Parse(t, partitionName), "", abort), nil)
	p := c.Receive(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if a := p.AbortedTransactions; len(a) != 1 || a[0].ProducerID != 7 || a[0].FirstOffset != 1 || p.LastStableOffset != 3 {
		t.Errorf("after the abort: %+v", p)
	}
}

func TestAConsumerGetsItsRecordsWhateverFailsNearby(t *testing.T) {
	z := startTwoRacks(t, "t")
	produce(z.owner.dial(), "t", batchOf("x"))
	z.refusesLinks.Store(true)
	c := z.nearby.dial()
	if got := outcome(t, c, fetchInRack("b", 0, "t")); got != "error 6" {
		t.Errorf("without a link: %q", got)
	}
	z.refusesLinks.Store(false)
	z.unreadable.Store(true)
	brokertest.Eventually(t, "the owner sends the bytes", func() bool {
		return outcome(t, c, fetchInRack("b", 0, "t")) == "end 1 0=x"
	})
	if n := z.relayedBytes(); n != int64(len(batchOf("x"))) {
		t.Errorf("%d bytes have come from the owner", n)
	}
	waiting := fetchInRack("b", 1, "t")
	c.Send(waiting)
	brokertest.Steps(t, z.owner.Close(t.Context()), nil)
	if p := c.Receive(waiting).(*kmsg.FetchResponse).Topics[0].Partitions[0]; p.ErrorCode != 6 {
		t.Errorf("after the owner has gone: %+v", p)
	}
}

// franz-go asks the same broker again after NOT_LEADER_OR_FOLLOWER, unless Metadata names another leader.
func TestAConsumerThatStaysIsSentToTheOwner(t *testing.T) {
	z := startTwoRacks(t, "t")
	produce(z.owner.dial(), "t", batchOf("x"))
	z.refusesLinks.Store(true)
	c := z.nearby.dial()
	var got []string
	for range 4 {
		got = append(got, outcome(t, c, fetchInRack("b", 0, "t")))
	}
	toOwner := fmt.Sprint("go to ", metadataOf(c, "t", false).Partitions[0].Leader, listed(t, nil))
	if want := []string{"error 6", "error 6", "error 6", toOwner}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestANearbyBrokerChecksPermissions(t *testing.T) {
	z := startTwoRacks(t, "t")
	produce(z.owner.dial(), "t", batchOf("x"))
	grant := func(actions ...string) {
		z.nearby.editNamespace(func(p *policy.Policies) { p.Permissions.Roles = policy.Map[[]string]{"reader": actions} })
	}
	c := z.nearby.dialAs("reader")
	for _, step := range []struct{ action, want string }{{"produce", "error 29"}, {"consume", "end 1 0=x"}, {"produce", "error 29"}} {
		grant(step.action)
		if got := outcome(t, c, fetchInRack("b", 0, "t")); got != step.want {
			t.Errorf("with the permission to %s: %q, want %q", step.action, got, step.want)
		}
	}
}

// The first 20 partitions fill the connection's budget, and the consumer then pauses them.
func TestPausedPartitionsDoNotStarveTheOthers(t *testing.T) {
	var topics []string
	for i := range 21 {
		topics = append(topics, fmt.Sprint("t", i))
	}
	z := startTwoRacks(t, topics...)
	writer, c := z.owner.dial(), z.nearby.dial()
	for _, topic := range topics {
		produce(writer, topic, batchOf(strings.Repeat("x", 900_000)))
	}
	all := fetchInRack("b", 0, topics[:20]...)
	all.MaxBytes = 1
	kafkatest.Call[*kmsg.FetchResponse](c, all)
	last := fetchInRack("b", 0, topics[20])
	last.MaxWaitMillis = 10
	brokertest.Eventually(t, "the last partition is served", func() bool { return strings.HasPrefix(outcome(t, c, last), "end 1 0=x") })
}
