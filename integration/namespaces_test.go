package integration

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

	"geminga/integration/harness"
	"geminga/integration/workload"
)

// TestNamespaces administers two brokers with curl and with the Go admin client.
func TestNamespaces(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harness.Options{Bookies: 1, Brokers: 2, BrokerSets: []string{
		"brokerDeduplicationEnabled=true", "allowAutoNamespaceCreation=false", "forceDeleteNamespaceAllowed=true", "forceDeleteTenantAllowed=true",
		"clusterName=geminga", // as in compose.yaml
	}})
	awaitBrokers(t, c)
	admin := must[pulsaradmin.Client](t)(pulsaradmin.NewClient(&pulsaradmin.Config{WebServiceURL: "http://" + c.Brokers[0].HTTP}))
	t.Run("first session", func(t *testing.T) { firstSession(t, c.Brokers[1]) })
	t.Run("life of a tenant", func(t *testing.T) { lifeOfATenant(t, c, admin) })
	t.Run("splits under load", func(t *testing.T) { splitsUnderLoad(t, c, admin) })
}

func awaitBrokers(t *testing.T, c *harness.Cluster) {
	ctx := deadline(t, time.Minute)
	for _, p := range c.Brokers {
		for len(adminList(t, p, "brokers")) < len(c.Brokers) {
			allSucceed(t, ctx.Err())
			wait(ctx, 20*time.Millisecond)
		}
	}
}

func allSucceed(t *testing.T, errs ...error) {
	t.Helper()
	for i, err := range errs {
		if err != nil {
			t.Fatalf("call %d: %v", i+1, err)
		}
	}
}

// firstSession runs the script of docs/admin.md, which must print what its #> lines say.
func firstSession(t *testing.T, broker *harness.Proc) {
	_, script, _ := strings.Cut(string(must[[]byte](t)(os.ReadFile("../docs/admin.md"))), "\n## A first session\n")
	_, script, _ = strings.Cut(script, "```sh\n")
	script, _, _ = strings.Cut(script, "```")
	var want string
	for line := range strings.Lines(script) {
		if printed, ok := strings.CutPrefix(line, "#> "); ok {
			want += printed
		}
	}
	cmd := exec.CommandContext(deadline(t, time.Minute), "sh", "-c", script)
	cmd.Env = append(os.Environ(), "ADMIN=http://"+broker.HTTP, "no_proxy=*")
	if got, err := cmd.CombinedOutput(); err != nil || want == "" || string(got) != want {
		t.Errorf("%v; it printed\n%s\ninstead of\n%s", err, got, want)
	}
}

func moveBundle(t *testing.T, asked, to *harness.Proc, bundle string) {
	t.Helper()
	if code, body := adminCall(t.Context(), asked, "PUT", "namespaces/"+bundle+"/unload?destinationBroker="+to.HTTP, ""); code != 204 {
		t.Fatalf("moving %s: %d %s", bundle, code, body)
	}
}

func lifeOfATenant(t *testing.T, c *harness.Cluster, admin pulsaradmin.Client) {
	const partitions = 8
	ns, topic := *must[*utils.NameSpaceName](t)(utils.GetNamespaceName("t/n")), *must[*utils.TopicName](t)(utils.GetTopicName("t/n/p"))
	namespaces, client := admin.Namespaces(), newClient(t, c.ServiceURL())
	allSucceed(t, admin.Tenants().Create(utils.TenantData{Name: "t", AllowedClusters: []string{"geminga"}}),
		namespaces.CreateNsWithNumBundles("t/n", 2), namespaces.CreateNsWithPolices("t/defaults", *utils.NewDefaultPolicies()))
	allSucceed(t, namespaces.CreateNsWithPolices("t/copy", *must[*utils.Policies](t)(namespaces.GetPolicies("t/n"))))
	for i, bundle := range []string{"t/n/0x00000000_0x80000000", "t/n/0x80000000_0xffffffff"} {
		moveBundle(t, c.Brokers[0], c.Brokers[i], bundle)
		if owned, err := admin.Brokers().GetOwnedNamespaces("geminga", c.Brokers[i].HTTP); !owned[bundle].IsActive {
			t.Errorf("%s is not among %v, %v", bundle, owned, err)
		}
	}
	allSucceed(t, admin.Topics().Create(topic, partitions),
		admin.Subscriptions().Create(topic, "a", utils.Earliest), admin.Subscriptions().Create(topic, "b", utils.Earliest))
	if partitioned, plain, err := admin.Topics().List(ns); !slices.Equal(partitioned, []string{topic.String()}) || len(plain) != partitions {
		t.Errorf("%q, %q, %v", partitioned, plain, err)
	}
	producer := must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: topic.String(), DisableBatching: true}))
	for range partitions {
		must[pulsar.MessageID](t)(producer.Send(t.Context(), &pulsar.ProducerMessage{Payload: []byte("x")}))
	}
	leaves := func(err error, want string) {
		t.Helper()
		backlogs := map[string]int64{}
		for name, s := range must[utils.PartitionedTopicStats](t)(admin.Topics().GetPartitionedStats(topic, false)).Subscriptions {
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

	must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: "t/copy/connected"}))
	if code, body := adminCall(t.Context(), c.Brokers[1], "DELETE", "tenants/t?force=true", ""); code != 204 {
		t.Errorf("%d %s", code, body)
	}
	if topics, err := namespaces.GetTopics("t/n"); err == nil || slices.Contains(adminList(t, c.Brokers[0], "tenants"), "t") {
		t.Errorf("the tenant is left, with %q", topics)
	}
}

// splitsUnderLoad splits the bundle of a busy topic and moves it to the broker that still has the old boundaries. A consumer
// gets every message, and each is stored once, in order.
func splitsUnderLoad(t *testing.T, c *harness.Cluster, admin pulsaradmin.Client) {
	const ns = "public/split"
	ctx, client, topic := deadline(t, 3*time.Minute), newClient(t, c.ServiceURL()), *must[*utils.TopicName](t)(utils.GetTopicName(ns + "/t"))
	allSucceed(t, admin.Namespaces().CreateNsWithNumBundles(ns, 1))
	consumer := must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{Topic: topic.String(), SubscriptionName: "s"}))
	seen := workload.NewSeen()
	go func() {
		for m, err := consumer.Receive(ctx); err == nil; m, err = consumer.Receive(ctx) {
			seen.Message(m)
			consumer.Ack(m)
		}
	}()
	s := startStream(ctx, t, client, topic.String(), false)
	bundle := func() string { return must[string](t)(admin.Topics().GetBundleRange(topic)) }
	rounds := sizes(4, 24)
	for round := range rounds {
		s.progress(ctx, t, 500, "before a split")
		allSucceed(t, admin.Namespaces().SplitNamespaceBundle(ns, bundle(), round%4 >= 2))
		s.progress(ctx, t, 500, "after a split")
		moveBundle(t, c.Brokers[1], c.Brokers[round%2], ns+"/"+bundle())
		if owner := must[*harness.Proc](t)(c.OwnerOf(ctx, topic.String())); owner != c.Brokers[round%2] {
			t.Errorf("round %d: the topic is at %s", round, owner.Name)
		}
	}
	allSucceed(t, admin.Namespaces().Unload(ns))
	s.progress(ctx, t, 500, "after unloading")
	s.stop()
	verify(ctx, t, client, s.log)
	rules := workload.Rules{Ordered: true, Duplicates: true}
	for s.log.Check(seen, rules) != nil && ctx.Err() == nil {
		wait(ctx, 50*time.Millisecond)
	}
	allSucceed(t, s.log.Check(seen, rules))
	if n := must[*utils.Policies](t)(admin.Namespaces().GetPolicies(ns)).Bundles.NumBundles; n != rounds+1 {
		t.Errorf("%d bundles after %d splits", n, rounds)
	}
}
