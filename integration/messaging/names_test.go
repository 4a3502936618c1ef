package messaging

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// namesInPaths: a name in a path means what it means to Pulsar 4.2.4. Each case goes through both brokers, one of
// which redirects.
func namesInPaths(t *testing.T, c *harness.Cluster) {
	client := testkit.NewClient(t, c.URLs[0])
	for i, broker := range c.Brokers {
		t.Run("topics", func(t *testing.T) { topicsInPaths(t, client, broker) })
		t.Run("subscriptions", func(t *testing.T) { subscriptionsInPaths(t, client, broker) })
		t.Run("counts", func(t *testing.T) { countsAndSlashes(t, client, broker, fmt.Sprint("public/counts-", i)) })
	}
	t.Run("lookups", func(t *testing.T) { lookupsOfEncodedNames(t, c) })
}

func subscribeAndLeave(t *testing.T, client pulsar.Client, topic, subscription string) {
	t.Helper()
	testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{Topic: topic, SubscriptionName: subscription})).Close()
}

// wantDeleted deletes by a path, and wants exactly the one name to leave the list.
func wantDeleted(t *testing.T, broker *harness.Proc, list, path, name string) {
	t.Helper()
	before := testkit.AdminList(t, broker, list)
	testkit.MustAdmin(t, broker, "DELETE", path, "")
	after := testkit.AdminList(t, broker, list)
	gone := slices.DeleteFunc(before, func(s string) bool { return slices.Contains(after, s) })
	if !slices.Equal(gone, []string{name}) {
		t.Fatalf("DELETE %s removed %q, want %q", path, gone, name)
	}
}

// topicSpellings are decoded once, as a form's values are.
var topicSpellings = map[string]string{
	"x+y": "x y", "x%20y": "x y", "x%2By": "x+y", "x%252By": "x%2By", "x%2520y": "x%20y",
	"a%25b": "a%b", "100%25": "100%", "a%252Fb": "a%2Fb", "%C3%A9": "é", "a%3Fb": "a?b",
}

func topicsInPaths(t *testing.T, client pulsar.Client, broker *harness.Proc) {
	const prefix, path, list = "persistent://public/paths/", "persistent/public/paths/", "namespaces/public/paths/topics"
	for _, name := range topicSpellings {
		subscribeAndLeave(t, client, prefix+name, "s")
	}
	for spelling, name := range topicSpellings {
		wantDeleted(t, broker, list, path+spelling+"?force=true", prefix+name)

		// A broker passes the names of partitions on to their owners.
		testkit.MustAdmin(t, broker, "PUT", path+spelling+"/partitions", "1")
		subscribeAndLeave(t, client, prefix+name, "s")
		wantDeleted(t, broker, list, path+spelling+"/partitions?force=true", prefix+name+"-partition-0")

		testkit.MustAdmin(t, broker, "PUT", path+spelling, "")
		if got := testkit.AdminList(t, broker, list); !slices.Contains(got, prefix+name) {
			t.Fatalf("PUT %s did not create %q: %q", spelling, name, got)
		}
	}
}

// subscriptionsInPaths: their names are decoded twice, since the admin clients encode them twice.
func subscriptionsInPaths(t *testing.T, client pulsar.Client, broker *harness.Proc) {
	const topic, path = "persistent://public/default/subscribed", "persistent/public/default/subscribed"
	spellings := map[string]string{
		"x+y": "x y", "x%2By": "x y", "x%20y": "x y", "x%2520y": "x y", "x%252By": "x+y",
		"a%2525b": "a%b", "a%2Fb": "a/b", "a%252Fb": "a/b",
	}
	for _, name := range spellings {
		subscribeAndLeave(t, client, topic, name)
	}
	for spelling, name := range spellings {
		wantDeleted(t, broker, path+"/subscriptions", path+"/subscription/"+spelling, name)
		testkit.MustAdmin(t, broker, "PUT", path+"/subscription/"+spelling, "")
		if got := testkit.AdminList(t, broker, path+"/subscriptions"); !slices.Contains(got, name) {
			t.Fatalf("PUT %s did not create %q: %q", spelling, name, got)
		}
	}
}

func countsAndSlashes(t *testing.T, client pulsar.Client, broker *harness.Proc, namespace string) {
	path := "persistent/" + namespace + "/"
	testkit.MustAdmin(t, broker, "PUT", "namespaces/"+namespace+"/", "")
	for i, method := range []string{"PUT", "POST"} {
		testkit.MustAdmin(t, broker, method, path+"t/partitions/", fmt.Sprintf(`"%d"`, 3+i))
		if got := testkit.Must[[]string](t)(client.TopicPartitions("persistent://" + namespace + "/t")); len(got) != 3+i {
			t.Errorf("after %s: %q, want %d partitions", method, got, 3+i)
		}
	}
	const noNumber, tooFew = http.StatusPreconditionFailed, http.StatusNotAcceptable // Pulsar says 400 to the first
	for body, want := range map[string]int{`"x"`: noNumber, `[3]`: noNumber, ``: noNumber, `0`: tooFew, `-1`: tooFew} {
		status, answer := testkit.AdminCall(testkit.Deadline(t, time.Minute), broker, "PUT", path+"bad/partitions", body)
		if status != want {
			t.Errorf("a count of %#q: %d %s, want %d", body, status, answer, want)
		}
	}
	testkit.MustAdmin(t, broker, "PUT", path+"x%2By/", "")
	wantDeleted(t, broker, path, path+"x%2By/", "persistent://"+namespace+"/x+y")
}

// lookupsOfEncodedNames: the broker that a lookup names is the one that serves the topic. A wrongly decoded name
// has the same owner half of the time, hence several names.
func lookupsOfEncodedNames(t *testing.T, c *harness.Cluster) {
	ctx := testkit.Deadline(t, time.Minute)
	for i := range 16 {
		path := fmt.Sprintf("persistent/public/default/look%%20up%%2B%d", i)
		testkit.MustAdmin(t, c.Brokers[0], "PUT", path, "")
		req := testkit.Must[*http.Request](t)(http.NewRequestWithContext(ctx, "GET",
			"http://"+c.Brokers[0].HTTP+"/admin/v2/"+path+"/stats", http.NoBody))
		resp := testkit.Must[*http.Response](t)(http.DefaultClient.Do(req))
		resp.Body.Close()
		owner := resp.Request.URL.Host
		for _, spelling := range []string{path, strings.ReplaceAll(path, "%20", "+")} { // as C++ does, as Java does
			_, answer := testkit.Ask(ctx, t, "GET", c.Brokers[i%2].HTTP, "/lookup/v2/topic/"+spelling)
			if !strings.Contains(answer, owner) {
				t.Errorf("lookup of %s: %s, but %s serves it", spelling, answer, owner)
			}
		}
	}
}
