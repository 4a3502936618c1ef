package scale

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
)

// TestAdminOfManyTopics prints what an operator's requests cost when one broker has many topics open, each with a subscription.
func TestAdminOfManyTopics(t *testing.T) {
	const workers, ns = 32, "/admin/v2/namespaces/public/default"
	n := *testkit.ManyTopics
	if n == 0 {
		t.Skip("make measure WHAT=topics runs it")
	}
	http.DefaultTransport.(*http.Transport).MaxIdleConnsPerHost = workers
	ctx, broker := testkit.Deadline(t, 10*time.Minute), testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 1}).Brokers[0]
	row := func(what string, do func() (bytes int)) {
		began := time.Now()
		bytes := do()
		fmt.Printf("| %s | %d | %d | %d |\n", what, time.Since(began).Milliseconds(), bytes>>10,
			testkit.Must[int64](t)(torture.RSS(broker.PID()))>>20)
	}
	call := func(method, path, body string) (string, error) {
		code, answer := testkit.AdminCall(ctx, broker, method, strings.TrimPrefix(path, "/admin/v2/"), body)
		if code/100 != 2 {
			return "", fmt.Errorf("%s %s: %d %s", method, path, code, answer)
		}
		return answer, nil
	}
	each := func(method, below string) int {
		var bytes atomic.Int64
		testkit.InParallel(t, workers, func(worker int) (err error) {
			for i := worker; i < n && err == nil; i += workers {
				var answer string
				answer, err = call(method, fmt.Sprint("persistent/public/default/topic-", i, below), "")
				bytes.Add(int64(len(answer)))
			}
			return err
		})
		return int(bytes.Load())
	}
	once := func(method, path string, topics int) {
		row("`"+method+" "+path+"`", func() int {
			code, answer := testkit.Ask(ctx, t, method, broker.HTTP, path)
			if named := strings.Count(answer, "/topic-"); code/100 != 2 || named < topics {
				t.Errorf("%s %s: %d with %d topics: %.300s", method, path, code, named, answer)
			}
			return len(answer)
		})
	}
	fmt.Printf("| %d topics | ms | answer, KiB | broker's RSS after it, MiB |\n|---|---|---|---|\n", n)
	once("GET", "/readyz", 0)
	row(fmt.Sprint("create them, ", workers, " at a time"), func() int { return each("PUT", "/subscription/s") })
	once("GET", ns+"/topics", n)
	once("GET", "/admin/v2/brokers", 0)
	once("GET", "/admin/v2/brokers/standalone/"+broker.HTTP+"/ownedNamespaces", 0)
	once("GET", "/admin/v2/broker-stats/topics", n)
	row(fmt.Sprint("`stats` of each, ", workers, " at a time"), func() int { return each("GET", "/stats") })
	once("GET", "/admin/geminga/v1/topics?sort=backlog&fresh=true", min(n, 100))
	once("GET", "/admin/geminga/v1/topics?sort=backlog&search=topic-", min(n, 100))
	idle := cpuShare(t, broker, func() {})
	polled := cpuShare(t, broker, func() {
		for _, path := range []string{"overview", "topics?sort=backlog", "subscriptions?state=stuck&limit=5"} {
			if code, answer := testkit.Ask(ctx, t, "GET", broker.HTTP, "/admin/geminga/v1/"+path); code != http.StatusOK {
				t.Errorf("%s: %d %s", path, code, answer)
			}
		}
	})
	t.Logf("share of a core: %.2f %% idle, %.2f %% while the overview, the topics and the stuck subscriptions are polled",
		idle, polled)
	once("GET", "/metrics", 1)
	row("set a backlog quota, and see it in the stats of 100 topics", func() int {
		testkit.Must[string](t)(call("POST", ns+"/backlogQuota", `{"limitSize":123456789,"policy":"producer_exception"}`))
		for i, patience := 0, testkit.Deadline(t, time.Minute); i < 100; {
			testkit.AllSucceed(t, patience.Err())
			if strings.Contains(testkit.Must[string](t)(call("GET", fmt.Sprint("persistent/public/default/topic-", i*n/100, "/stats"),
				"")), ":123456789") {
				i++
			}
		}
		return 0
	})
	once("POST", ns+"/clearBacklog", 0)
	once("PUT", ns+"/unload", 0)
	once("GET", "/admin/geminga/v1/topics?sort=storageBytes&fresh=true", min(n, 100))
}

// cpuShare calls poll every two seconds for a minute, and returns the percent of a core that the broker uses meanwhile.
func cpuShare(t *testing.T, broker *harness.Proc, poll func()) float64 {
	began, before := time.Now(), testkit.Must[harness.Usage](t)(harness.UsageOf(broker.PID()))
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()
	for range 30 {
		poll()
		<-tick.C
	}
	return 100 * testkit.Must[harness.Usage](t)(harness.UsageOf(broker.PID())).Minus(before).
		CPU.Seconds() / time.Since(began).Seconds()
}
