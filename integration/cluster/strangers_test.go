package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// settingsOf returns the name=value with which a process is started, for some names.
func settingsOf(p *harness.Proc, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(p.Args), func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return !slices.Contains(names, name)
	})
}

func launch(t *testing.T, p *harness.Proc) *harness.Proc {
	t.Helper()
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.Tail(30))
		}
		p.Kill()
	})
	return p
}

func launchReady(ctx context.Context, t *testing.T, p *harness.Proc) *harness.Proc {
	t.Helper()
	if err := launch(t, p).WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	return p
}

func sendOne(ctx context.Context, t *testing.T, client pulsar.Client, topic string) {
	t.Helper()
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: topic}))
	defer producer.Close()
	testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte(topic)}))
}

func pageOf[T any](t *testing.T, p *harness.Proc, path string) (page T) {
	t.Helper()
	resp := testkit.Must[*http.Response](t)(http.Get("http://" + p.HTTP + path))
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&page); err != nil {
		t.Fatalf("%s of %s: %s, %v", path, p.Name, resp.Status, err)
	}
	return page
}

func storedTopics(t *testing.T, p *harness.Proc) []string {
	t.Helper()
	return pageOf[[]string](t, p, "/admin/v2/persistent/public/default")
}

// A broker of one cluster ends, and one of another cluster with the same names gets its address. After a kill, the first
// cluster believes for some seconds that its member is still there.
func TestStrangerAtABrokersAddress(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"stopped", "killed"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			ctx := testkit.Deadline(t, time.Minute)
			ours, theirs := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 2}), testkit.StartCluster(t,
				harness.Options{Bookies: 1})
			kept, gone := ours.Brokers[0], ours.Brokers[1]
			testkit.PageShows(ctx, t, kept, "/admin/v2/brokers", http.StatusOK, `","`)
			stranger := testkit.Must[*harness.Proc](t)(
				theirs.NewBroker(settingsOf(gone, "brokerServicePort", "webServicePort", "gossipPort")...))
			stranger.HTTP = gone.HTTP
			if end == "killed" {
				gone.Kill()
			} else if err := gone.Term(time.Minute); err != nil {
				t.Fatal(err)
			}
			launchReady(ctx, t, stranger)
			client := testkit.NewClient(t, ours.URLs[0])
			publish := func(round string) {
				for i := range 12 {
					sendOne(ctx, t, client, fmt.Sprintf("%s-%d", round, i))
				}
				if lost := storedTopics(t, stranger); len(lost) > 0 {
					t.Fatalf("the other cluster has stored %v", lost)
				}
			}
			publish("at-once")
			for !strings.Contains(stranger.Tail(1000)+kept.Tail(1000)+ours.Bookies[0].Tail(1000), "refused gossip about a") {
				if len(pageOf[[]string](t, stranger, "/admin/v2/brokers")) > 1 || ctx.Err() != nil {
					publish("merged")
					t.Fatal("nobody has refused the other cluster's gossip")
				}
				time.Sleep(100 * time.Millisecond)
			}
			publish("later")
			if n := len(storedTopics(t, kept)); n != 24 {
				t.Errorf("%d of 24 topics are stored", n)
			}
			if brokers := pageOf[[]string](t, stranger, "/admin/v2/brokers"); len(brokers) != 1 {
				t.Errorf("the other cluster has the brokers %v", brokers)
			}
		})
	}
}

// One address in metadataStoreUrl leads to a bookie of another cluster with the same names.
func TestStrangerAmongTheBookies(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, time.Minute)
	ours, theirs := testkit.StartCluster(t, harness.Options{Bookies: 3}), testkit.StartCluster(t,
		harness.Options{Bookies: 1, Brokers: 1})
	seeds := "metadataStoreUrl=bookied:" + theirs.Services()[0] + ","
	b := launchReady(ctx, t, testkit.Must[*harness.Proc](t)(ours.NewBroker(seeds+strings.Join(ours.Services(), ","))))
	sendOne(ctx, t, testkit.NewClient(t, ours.URLs[0]), "ours")
	if lost := storedTopics(t, theirs.Brokers[0]); len(lost) > 0 {
		t.Fatalf("the other cluster has stored %v", lost)
	}
	testkit.WaitLog(ctx, t, b, "ignoring a bookie of another cluster")
	testkit.WaitLog(ctx, t, theirs.Bookies[0], "refused a call of another cluster")

	undecided := launch(t, testkit.Must[*harness.Proc](t)(ours.NewBroker(seeds+ours.Services()[0])))
	testkit.WaitLog(ctx, t, undecided, "as many bookies are of one cluster")
}

// A bookie of another cluster with the same names takes the port of a stopped one. Its id is new to our cluster.
func TestStrangerAtABookiesAddress(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, time.Minute)
	ours, theirs := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 1}), testkit.StartCluster(t,
		harness.Options{Bookies: 1})
	gone, stranger := ours.Bookies[2], testkit.Must[*harness.Proc](t)(theirs.NewBookie("bookie-4"))
	launchReady(ctx, t, stranger).Kill()
	for _, set := range settingsOf(gone, "bookiePort", "gossipPort") {
		stranger.Args = append(stranger.Args, "--set", set)
	}
	gone.Kill()
	launch(t, stranger)
	sendOne(ctx, t, testkit.NewClient(t, ours.URLs[0]), "ours")
	testkit.WaitLog(ctx, t, stranger, `error="wrong cluster: bookie`)
	testkit.WaitLog(ctx, t, ours.Brokers[0], "ignoring a bookie of another cluster")
}

func TestBookiesAreWipedUnderABroker(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 1})
	bookie, broker := c.Bookies[0], c.Brokers[0]
	sendOne(ctx, t, testkit.NewClient(t, c.URLs[0]), "before")
	bookie.Kill()
	if err := c.Wipe(bookie.Name); err != nil {
		t.Fatal(err)
	}
	launchReady(ctx, t, bookie)
	testkit.SaysNotReady(ctx, t, broker, "wiped and created anew, restart this broker")
	broker.Kill()
	launchReady(ctx, t, broker)
	sendOne(ctx, t, testkit.NewClient(t, c.URLs[0]), "after")
	if topics := storedTopics(t, broker); len(topics) != 1 {
		t.Errorf("the new cluster has %v", topics)
	}
}

// The UUID outlasts a full stop, and a bookie that has lost or damaged its copy learns it again.
func TestClusterKeepsItsUUID(t *testing.T) {
	t.Parallel()
	ctx, dir := testkit.Deadline(t, time.Minute), testkit.WorkDir(t)
	c := testkit.StartCluster(t, harness.Options{Dir: dir, Bookies: 1, Brokers: 1})
	type status struct{ ClusterUUID string }
	before := pageOf[status](t, c.Brokers[0], "/status")
	if before.ClusterUUID == "" {
		t.Fatal("the cluster has no UUID")
	}
	c.Kill()
	damaged := "AAAAAAAAAAAAAAAA\n" + before.ClusterUUID + "\n"
	if err := os.WriteFile(filepath.Join(dir, "bookie-1", "cluster-uuid"), []byte(damaged), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	if after := pageOf[status](t, c.Brokers[0], "/status"); after != before {
		t.Errorf("the UUID was %v, and is %v", before, after)
	}
	testkit.WaitLog(ctx, t, launchReady(ctx, t, testkit.Must[*harness.Proc](t)(c.NewBookie("later"))), "uuid="+before.ClusterUUID)
}

// All addresses of metadataStoreUrl are out of date, and gossipJoin leads to the bookies.
func TestBrokerFindsItsBookiesThroughGossip(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 1})
	stale := "metadataStoreUrl=bookied:" + testkit.Must[string](t)(harness.FreeAddr())
	launchReady(ctx, t, testkit.Must[*harness.Proc](t)(c.NewBroker(stale, "bookieClusterId=harness")))
	sendOne(ctx, t, testkit.NewClient(t, c.URLs[0]), "found")
}
