package admin

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsaradmin"
	"github.com/apache/pulsar-client-go/pulsaradmin/pkg/utils"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/workload"
)

// TestNamespaces administers two brokers with curl and with the Go admin client.
func TestNamespaces(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 2, BrokerSets: []string{
		"brokerDeduplicationEnabled=true", "allowAutoNamespaceCreation=false", "forceDeleteNamespaceAllowed=true",
		"forceDeleteTenantAllowed=true",
		"clusterName=geminga", // as in compose.yaml
	}})
	testkit.AwaitBrokers(t, c)
	admin := testkit.Must[pulsaradmin.Client](t)(pulsaradmin.NewClient(&pulsaradmin.Config{
		WebServiceURL: "http://" + c.Brokers[0].HTTP,
	}))
	t.Run("first session", func(t *testing.T) { firstSession(t, c.Brokers[1]) })
	t.Run("life of a tenant", func(t *testing.T) { lifeOfATenant(t, c, admin) })
	t.Run("splits under load", func(t *testing.T) { splitsUnderLoad(t, c, admin) })
}

// firstSession runs the script of docs/reference/admin.md, which must print what its #> lines say.
func firstSession(t *testing.T, broker *harness.Proc) {
	_, script, _ := strings.Cut(string(testkit.Must[[]byte](t)(os.ReadFile("../../docs/reference/admin.md"))),
		"\n## A first session\n")
	_, script, _ = strings.Cut(script, "```sh\n")
	script, _, _ = strings.Cut(script, "```")
	var want string
	for line := range strings.Lines(script) {
		if printed, ok := strings.CutPrefix(line, "#> "); ok {
			want += printed
		}
	}
	cmd := exec.CommandContext(testkit.Deadline(t, time.Minute), "sh", "-c", script)
	cmd.Env = append(os.Environ(), "ADMIN=http://"+broker.HTTP, "no_proxy=*")
	if got, err := cmd.CombinedOutput(); err != nil || want == "" || string(got) != want {
		t.Errorf("%v; it printed\n%s\ninstead of\n%s", err, got, want)
	}
}

func lifeOfATenant(t *testing.T, c *harness.Cluster, admin pulsaradmin.Client) {
	const partitions = 8
	ns, topic := *testkit.Must[*utils.NameSpaceName](t)(utils.GetNamespaceName("t/n")),
		*testkit.Must[*utils.TopicName](t)(utils.GetTopicName("t/n/p"))
	namespaces, client := admin.Namespaces(), testkit.NewClient(t, c.ServiceURL())
	testkit.AllSucceed(t, admin.Tenants().Create(utils.TenantData{Name: "t", AllowedClusters: []string{"geminga"}}),
		namespaces.CreateNsWithNumBundles("t/n", 2), namespaces.CreateNsWithPolices("t/defaults", *utils.NewDefaultPolicies()))
	testkit.AllSucceed(t, namespaces.CreateNsWithPolices("t/copy", *testkit.Must[*utils.Policies](t)(namespaces.GetPolicies("t/n"))))
	for i, bundle := range []string{"t/n/0x00000000_0x80000000", "t/n/0x80000000_0xffffffff"} {
		testkit.MoveBundle(t, c.Brokers[0], c.Brokers[i], bundle)
		if owned, err := admin.Brokers().GetOwnedNamespaces("geminga", c.Brokers[i].HTTP); !owned[bundle].IsActive {
			t.Errorf("%s is not among %v, %v", bundle, owned, err)
		}
	}
	testkit.AllSucceed(t, admin.Topics().Create(topic, partitions),
		admin.Subscriptions().Create(topic, "a", utils.Earliest), admin.Subscriptions().Create(topic, "b", utils.Earliest))
	if partitioned, plain, err := admin.Topics().List(ns); !slices.Equal(partitioned, []string{topic.String()}) ||
		len(plain) != partitions {
		t.Errorf("%q, %q, %v", partitioned, plain, err)
	}
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{
		Topic: topic.String(), DisableBatching: true,
	}))
	for range partitions {
		testkit.Must[pulsar.MessageID](t)(producer.Send(t.Context(), &pulsar.ProducerMessage{Payload: []byte("x")}))
	}
	leaves := func(err error, want string) {
		t.Helper()
		backlogs := map[string]int64{}
		for name, s := range testkit.Must[utils.PartitionedTopicStats](t)(admin.Topics().GetPartitionedStats(topic, false)).
			Subscriptions {
			backlogs[name] = s.MsgBacklog
		}
		if err != nil || fmt.Sprint(backlogs) != want {
			t.Errorf("%v instead of %s, %v", backlogs, want, err)
		}
	}
	leaves(namespaces.ClearNamespaceBacklogForSubscription(ns, "a"), "map[a:0 b:8]")
	leaves(namespaces.UnsubscribeNamespace(ns, "a"), "map[b:8]")
	leaves(namespaces.ClearNamespaceBundleBacklog(ns, "0x80000000_0xffffffff"), "map[b:4]")
	leaves(namespaces.ClearNamespaceBacklog(ns), "map[b:0]")

	testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: "t/copy/connected"}))
	if code, body := testkit.AdminCall(t.Context(), c.Brokers[1], "DELETE", "tenants/t?force=true", ""); code != 204 {
		t.Errorf("%d %s", code, body)
	}
	if topics, err := namespaces.GetTopics("t/n"); err == nil ||
		slices.Contains(testkit.AdminList(t, c.Brokers[0], "tenants"), "t") {
		t.Errorf("the tenant is left, with %q", topics)
	}
}

// splitsUnderLoad splits the bundle of a busy topic and moves it to the broker that still has the old boundaries. A consumer
// gets every message, and each is stored once, in order.
func splitsUnderLoad(t *testing.T, c *harness.Cluster, admin pulsaradmin.Client) {
	const ns = "public/split"
	ctx, client, topic := testkit.Deadline(t, 3*time.Minute), testkit.NewClient(t,
		c.ServiceURL()), *testkit.Must[*utils.TopicName](t)(utils.GetTopicName(ns + "/t"))
	testkit.AllSucceed(t, admin.Namespaces().CreateNsWithNumBundles(ns, 1))
	consumer := testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{
		Topic: topic.String(), SubscriptionName: "s",
	}))
	seen := workload.NewSeen()
	go func() {
		for m, err := consumer.Receive(ctx); err == nil; m, err = consumer.Receive(ctx) {
			seen.Message(m)
			consumer.Ack(m)
		}
	}()
	s := testkit.StartStream(ctx, t, client, topic.String(), false)
	bundle := func() string { return testkit.Must[string](t)(admin.Topics().GetBundleRange(topic)) }
	rounds := testkit.Sizes(4, 24)
	for round := range rounds {
		s.Progress(ctx, t, 500, "before a split")
		testkit.AllSucceed(t, admin.Namespaces().SplitNamespaceBundle(ns, bundle(), round%4 >= 2))
		s.Progress(ctx, t, 500, "after a split")
		testkit.MoveBundle(t, c.Brokers[1], c.Brokers[round%2], ns+"/"+bundle())
		if owner := testkit.Must[*harness.Proc](t)(c.OwnerOf(ctx, topic.String())); owner != c.Brokers[round%2] {
			t.Errorf("round %d: the topic is at %s", round, owner.Name)
		}
	}
	testkit.AllSucceed(t, admin.Namespaces().Unload(ns))
	s.Progress(ctx, t, 500, "after unloading")
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
	rules := workload.Rules{Ordered: true, Duplicates: true}
	for s.Log.Check(seen, rules) != nil && ctx.Err() == nil {
		testkit.Wait(ctx, 50*time.Millisecond)
	}
	testkit.AllSucceed(t, s.Log.Check(seen, rules))
	if n := testkit.Must[*utils.Policies](t)(admin.Namespaces().GetPolicies(ns)).Bundles.NumBundles; n != rounds+1 {
		t.Errorf("%d bundles after %d splits", n, rounds)
	}
}
