package replication

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/realpulsar"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/wan"
	"geminga/pkg/topics/topicstats"
)

var (
	pulsars  = flag.String("pulsar", "", "versions of Pulsar to replicate with, separated by commas; none skips TestWithPulsar")
	faultFor = flag.Duration("replication.for", 0, "how long TestThreeClustersUnderFaults runs; 0 skips it")
	entries  = flag.Int("replication.entries", 0, "entries in each round of TestRateAndCPU; 0 skips it")
)

// region is a cluster of either kind, as the others and the test reach it.
type region struct {
	t      *testing.T
	name   string
	broker *harness.Proc // for admin REST
	url    string
	client pulsar.Client
	link   *wan.Link // in front of a standalone's port
	record string    // what the others register; default: broker and link
}

func newRegion(t *testing.T, name string, p *harness.Proc, url string) *region {
	r := &region{
		t: t, name: name, broker: p, url: url, client: testkit.NewClient(t, url),
		link: newLink(t, strings.TrimPrefix(url, "pulsar://")),
	}
	r.record = fmt.Sprintf(`{"serviceUrl":"http://%s","brokerServiceUrl":"pulsar://%s"}`, p.HTTP, r.link.Address)
	return r
}

func newLink(t *testing.T, target string) *wan.Link {
	link := testkit.Must[*wan.Link](t)(wan.Listen(freeAddr(t), target))
	t.Cleanup(link.Close)
	return link
}

func freeAddr(t *testing.T) string { return testkit.Must[string](t)(harness.FreeAddr()) }

func startGeminga(t *testing.T, name string, sets ...string) *region {
	p, url := testkit.StartStandalone(t, append(sets, "clusterName="+name, "replicatedSubscriptionsSnapshotFrequencyMillis=100")...)
	return newRegion(t, name, p, url)
}

func startPulsar(t *testing.T, name, version string) *region {
	p, url, err := realpulsar.Start(testkit.Deadline(t, 10*time.Minute), realpulsar.Options{
		Version: version, Cache: *testkit.BinDir, Dir: testkit.WorkDir(t), Sets: []string{
			"clusterName=" + name, "replicatedSubscriptionsSnapshotFrequencyMillis=100",
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Log(p.Tail(20))
		}
	})
	return newRegion(t, name, p, url)
}

// in returns the region for a subtest.
func (r *region) in(t *testing.T) *region {
	other := *r
	other.t = t
	return &other
}

func (r *region) isPulsar() bool { return strings.HasPrefix(r.broker.Name, "pulsar") }

// wipe sets a standalone up anew, under its name and at its addresses.
func (r *region) wipe() {
	r.t.Helper()
	r.broker.Kill()
	for _, data := range []string{"standalone", "metadata", "bookkeeper"} {
		testkit.AllSucceed(r.t, os.RemoveAll(filepath.Join(filepath.Dir(r.broker.Log), data)))
	}
	ctx := testkit.Deadline(r.t, 5*time.Minute)
	if r.isPulsar() {
		testkit.AllSucceed(r.t, r.broker.Start(), realpulsar.WaitReady(ctx, r.broker))
	} else {
		testkit.Restart(ctx, r.t, r.broker)
	}
	r.client = testkit.NewClient(r.t, r.url)
}

func (r *region) must(method, path, body string) string {
	r.t.Helper()
	return testkit.MustAdmin(r.t, r.broker, method, path, body)
}

func namesOf(all []*region) string {
	var names []string
	for _, r := range all {
		names = append(names, r.name)
	}
	list, _ := json.Marshal(names)
	return string(list)
}

// introduce registers the regions with each other, and creates the tenant acme.
func introduce(all ...*region) {
	for _, r := range all {
		r.meet(all)
	}
}

func (r *region) meet(all []*region) {
	for _, other := range all {
		if other != r {
			r.must("PUT", "clusters/"+other.name, other.record)
		}
	}
	tenant := `{"allowedClusters":` + namesOf(all) + `}`
	r.create("tenants/acme", tenant)
	r.must("POST", "tenants/acme", tenant)
}

// create may come after another region's replicator, for which a standalone creates tenants and namespaces.
func (r *region) create(path, body string) {
	r.t.Helper()
	status, text := testkit.AdminCall(r.t.Context(), r.broker, "PUT", path, body)
	if status >= 300 && status != http.StatusConflict {
		r.t.Fatalf("PUT %s: %d %s", path, status, text)
	}
}

// share creates a namespace of acme that keeps its messages, and has the regions replicate it.
func share(namespace string, deduplication bool, all ...*region) {
	for _, r := range all {
		r.must("PUT", "namespaces/acme/"+namespace, fmt.Sprintf(
			`{"replication_clusters":[%q],"deduplicationEnabled":%t,"retention_policies":{"retentionTimeInMinutes":-1,"retentionSizeInMB":-1}}`,
			r.name, deduplication))
	}
	for _, r := range all {
		r.must("POST", "namespaces/acme/"+namespace+"/replication", namesOf(all))
	}
}

func restPath(topicName string) string { return strings.Replace(topicName, "://", "/", 1) }

// stats has what both kinds of broker show. It is empty while the topic is missing or moves.
type stats struct {
	MsgInCounter  int64
	StorageSize   int64
	Replication   map[string]*topicstats.Replicator
	Subscriptions map[string]struct{ MsgBacklog int64 }
}

func (r *region) stats(topicName string) (st stats) {
	_, text := testkit.AdminCall(testkit.Deadline(r.t, 10*time.Second), r.broker, "GET", restPath(topicName)+"/stats", "")
	_ = json.Unmarshal([]byte(text), &st)
	return st
}

func (r *region) await(topicName, what string, ok func(stats) bool) {
	r.t.Helper()
	for ctx := testkit.Deadline(r.t, 2*time.Minute); !ok(r.stats(topicName)); testkit.Wait(ctx, 20*time.Millisecond) {
		if ctx.Err() != nil {
			text, _ := json.Marshal(r.stats(topicName))
			r.t.Fatalf("%s in %s: waited in vain for %s: %s", topicName, r.name, what, text)
		}
	}
}

// awaitSent waits until no region has a backlog for another.
func awaitSent(topicName string, all ...*region) {
	for _, r := range all {
		for _, to := range all {
			if to != r {
				r.await(topicName, "no backlog for "+to.name, func(st stats) bool {
					return st.Replication[to.name] != nil && st.Replication[to.name].ReplicationBacklog == 0
				})
			}
		}
	}
}

func (r *region) awaitBlocked(topicName string, to *region, words string) {
	r.t.Helper()
	r.await(topicName, words, func(st stats) bool {
		return strings.Contains(cmp.Or(st.Replication[to.name], &topicstats.Replicator{}).WhyIdle, words)
	})
}

func (r *region) producer(o pulsar.ProducerOptions) pulsar.Producer {
	r.t.Helper()
	o.SendTimeout = -1
	p := testkit.Must[pulsar.Producer](r.t)(r.client.CreateProducer(o))
	r.t.Cleanup(p.Close)
	return p
}

func (r *region) publish(topicName string, payloads ...string) {
	r.t.Helper()
	p := r.producer(pulsar.ProducerOptions{Topic: topicName, DisableBatching: true})
	defer p.Close()
	for _, payload := range payloads {
		testkit.Must[pulsar.MessageID](r.t)(p.Send(testkit.Deadline(r.t, time.Minute),
			&pulsar.ProducerMessage{Payload: []byte(payload)}))
	}
}

// receive subscribes, acknowledges the next n messages, and leaves.
func (r *region) receive(o pulsar.ConsumerOptions, n int) (all []pulsar.Message) {
	r.t.Helper()
	o.SubscriptionInitialPosition, o.AckWithResponse = pulsar.SubscriptionPositionEarliest, true
	k := testkit.Must[pulsar.Consumer](r.t)(r.client.Subscribe(o))
	defer k.Close()
	for ctx := testkit.Deadline(r.t, time.Minute); len(all) < n; {
		m, err := k.Receive(ctx)
		if err != nil {
			r.t.Fatalf("%s in %s: %d of %d messages: %v", o.Topic, r.name, len(all), n, err)
		}
		testkit.AllSucceed(r.t, k.Ack(m))
		all = append(all, m)
	}
	return all
}

func textOf(messages []pulsar.Message) string {
	var payloads []string
	for _, m := range messages {
		payloads = append(payloads, string(m.Payload()))
	}
	return strings.Join(payloads, " ")
}

func unmarshal(text string, into any) bool { return json.Unmarshal([]byte(text), into) == nil }
