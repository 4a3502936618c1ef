package migration

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geminga/integration/internal/testkit"
	"geminga/pkg/migration"
	"geminga/pkg/migration/pulsarmove"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
)

// rig is two Gemingas, of which "old" stands for Pulsar. A job reaches both through relays that watch it and can interrupt it.
type rig struct {
	t          *testing.T
	old, fresh side
	web        map[side]string
	oldRelay   string // its URL
	options    pulsarmove.Options

	mu      sync.Mutex
	writes  int
	seen    map[string]bool      // nil: no write interrupts
	stop    func()               // interrupts the run
	answers map[string]string    // by path, in place of those of old
	once    map[string]string    // the same, for one request
	before  func(request string) // a change
	read    func(request string) // the same of a GET

	// Without it old says that its topics have no policies, which saves most of a run's requests.
	topicPolicies atomic.Bool
}

func newRig(t *testing.T, oldSets ...string) *rig {
	t.Parallel()
	r := &rig{t: t, web: map[side]string{}, options: pulsarmove.Options{Pause: 20 * time.Millisecond, Patience: time.Minute}}
	r.old, r.options.Pulsar = r.start("old",
		append([]string{"defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0"}, oldSets...))
	r.fresh, r.options.Geminga = r.start("geminga", slices.Concat(eager, []string{"ttlDurationDefaultInSeconds=1"}))
	r.options.PulsarBrokers, r.options.GemingaBrokers = r.old.connect, r.fresh.connect
	r.old.do(`
		PUT tenants/acme {"adminRoles":["ops"],"allowedClusters":["old"]}
		PUT namespaces/acme/shop {}
		PUT persistent/acme/shop/orders
		PUT persistent/acme/shop/orders/subscription/billing`)
	return r
}

func (r *rig) start(name string, sets []string) (side, *adminclient.Client) {
	p, service := testkit.StartStandalone(r.t, append(sets, "clusterName="+name, "advertisedAddress=127.0.0.1")...)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: p.HTTP})
	proxy.Transport, proxy.ErrorLog = &http.Transport{MaxIdleConnsPerHost: 16}, log.New(io.Discard, "", 0)
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		request.Body = io.NopCloser(bytes.NewReader(body))
		switch answer, stop := r.watch(name, request, body); {
		case answer != "":
			io.WriteString(w, answer)
		case strings.HasSuffix(request.URL.Path, "/runtime") && !r.topicPolicies.Load():
			var settings map[string]string
			recorded := httptest.NewRecorder()
			proxy.ServeHTTP(recorded, request)
			if json.Unmarshal(recorded.Body.Bytes(), &settings) == nil {
				settings["topicLevelPoliciesEnabled"] = "false"
			}
			json.NewEncoder(w).Encode(settings)
		case stop != nil: // the change is made, and the job never hears of it
			proxy.ServeHTTP(httptest.NewRecorder(), request.WithContext(r.t.Context()))
			stop()
			w.WriteHeader(http.StatusBadGateway)
		default:
			proxy.ServeHTTP(w, request)
		}
	}))
	r.t.Cleanup(relay.Close)
	s := side{r.t, adminclient.New(adminclient.Options{URLs: []string{"http://" + p.HTTP}}), &client.Options{URL: service}}
	r.web[s] = "http://" + p.HTTP
	if name == "old" {
		r.oldRelay = relay.URL
	}
	return s, adminclient.New(adminclient.Options{URLs: []string{relay.URL}})
}

// stepOf finds what tells the steps of a job apart. Setting one policy is the same step as setting another.
var stepOf = regexp.MustCompile(`kind\\":\\"\w+|linked|closing|finished|cancelled|` +
	`/(clusters|tenants|configuration|namespaces|persistent|property|schema|partitions|subscription|acknowledgeReplicated|replication|allowedClusters)\b`)

func (r *rig) watch(cluster string, request *http.Request, body []byte) (answer string, stop func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	path := request.URL.Path
	if request.Method == http.MethodGet {
		if r.read != nil {
			r.read(cluster + " " + path)
		}
		if cluster == "old" {
			answer = cmp.Or(r.once[path], r.answers[path])
			delete(r.once, path)
		}
		return answer, nil
	}
	r.writes++
	var list struct{ AllowedClusters []string }
	isList := strings.HasSuffix(path, "/replication") || strings.HasSuffix(path, "/allowedClusters")
	if isList && request.Method == http.MethodPost {
		_ = json.Unmarshal(body, &list.AllowedClusters)
	} else if !strings.Contains(path, "/tenants/") || json.Unmarshal(body, &list) != nil {
		list.AllowedClusters = []string{cluster}
	}
	if !slices.Contains(list.AllowedClusters, cluster) {
		r.t.Errorf("%s gets a list without its own name: %s %s", cluster, path, body)
	}
	key := fmt.Sprint(cluster, " ", request.Method, " ", request.URL, " ", string(body))
	if r.before != nil {
		r.before(key)
	}
	if !*testkit.Full {
		key = fmt.Sprint(cluster, request.Method, stepOf.FindAllString(key, -1))
	}
	if r.seen == nil || r.seen[key] {
		return "", nil
	}
	r.seen[key] = true
	return "", r.stop
}

func (r *rig) locked(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *rig) job() *pulsarmove.Job {
	r.t.Helper()
	j := testkit.Must[*pulsarmove.Job](r.t)(pulsarmove.Open(r.t.Context(), r.options))
	r.t.Cleanup(j.Close)
	return j
}

// interrupted runs a command again and again, and ends each run at the first step that no earlier run has made; with -full, at
// each new request.
func (r *rig) interrupted(least int, command func(context.Context, *pulsarmove.Job) error) {
	r.t.Helper()
	r.locked(func() { r.seen = map[string]bool{} })
	defer r.locked(func() { r.seen = nil })
	for runs := 1; ; runs++ {
		ctx, stop := context.WithCancel(r.t.Context())
		r.locked(func() { r.stop = stop })
		err := command(ctx, r.job())
		stopped := ctx.Err() != nil
		stop()
		if stopped && runs < 500 {
			continue
		}
		if err != nil || runs < least {
			r.t.Fatalf("run %d: %v", runs, err)
		}
		return
	}
}

func copyAll(ctx context.Context, j *pulsarmove.Job) error {
	if _, err := j.Copy(ctx); err != nil {
		return err
	}
	_, err := j.Await(ctx, j.Update, func(s pulsarmove.Status) bool { return s.Total.Arrived })
	return err
}

func finish(ctx context.Context, j *pulsarmove.Job) error {
	_, err := j.Finish(ctx, false)
	return err
}

func cancel(ctx context.Context, j *pulsarmove.Job) error {
	_, err := j.Cancel(ctx, false)
	return err
}

func (r *rig) must(command func(context.Context, *pulsarmove.Job) error) {
	r.t.Helper()
	testkit.AllSucceed(r.t, command(r.t.Context(), r.job()))
}

func (r *rig) refuses(command func(context.Context, *pulsarmove.Job) error, want error, words string) {
	r.t.Helper()
	if err := command(r.t.Context(), r.job()); !errors.Is(err, want) || !strings.Contains(err.Error(), words) {
		r.t.Fatalf("%v, want %v with %q", err, want, words)
	}
}

// cli runs geminga against one side, and returns all that it prints.
func (r *rig) cli(s side, code int, args ...string) string {
	r.t.Helper()
	cmd := exec.CommandContext(testkit.Deadline(r.t, 3*time.Minute), filepath.Join(*testkit.BinDir, "geminga"),
		append(args, "--url", r.web[s])...)
	cmd.Env = []string{"HOME=" + r.t.TempDir()}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		r.t.Errorf("geminga %q: %v, want code %d\n%s", args, err, code, out)
	}
	return string(out)
}

func (r *rig) produce(s side, topic string, texts ...string) {
	r.t.Helper()
	r.cli(s, 0, append([]string{"produce", "acme/shop/" + topic, "--raw", "--batch", "1"}, texts...)...)
}

func (r *rig) consumes(s side, topic, subscription, want string) {
	r.t.Helper()
	got := strings.Fields(r.cli(s, 0, "consume", "acme/shop/"+topic, subscription, "--raw", "--drain"))
	slices.Sort(got)
	if strings.Join(got, " ") != want {
		r.t.Errorf("%s of %s gets %q, want %q", subscription, topic, got, want)
	}
}

// connect keeps a producer on a side until leave is called.
func (r *rig) connect(s side) (leave func()) {
	c := testkit.Must[*client.Client](r.t)(client.New(client.Options{URL: s.URL}))
	r.t.Cleanup(c.Close)
	testkit.Must[*client.Producer](r.t)(c.NewProducer(r.t.Context(), client.ProducerOptions{Topic: "persistent://acme/shop/orders"}))
	return func() {
		c.Close()
		testkit.AwaitTrue(r.t, "the producer has left", func() bool {
			return strings.Contains(s.get("persistent/acme/shop/orders/stats"), `"publishers":[]`)
		})
	}
}

func TestAMoveIsInterruptedAfterEachStep(t *testing.T) {
	r := newRig(t, "defaultRetentionTimeInMinutes=600", "defaultRetentionSizeInMB=-1")
	r.options.Only = []string{"acme"}
	r.old.do(`
		POST namespaces/acme/shop/backlogQuota {"limitSize":1000000,"policy":"producer_exception"}
		POST namespaces/acme/shop/allowedClusters ["old"]
		POST namespaces/acme/shop/dispatchRate {"dispatchThrottlingRateInMsg":5000}
		POST namespaces/acme/shop/permissions/checkout ["produce"]
		POST namespaces/acme/shop/permissions/subscription/billing ["accounts"]
		PUT namespaces/acme/shop/properties {"team":"shop"}
		PUT persistent/acme/shop/orders/subscription/a%%252Fb%%252Bc
		POST persistent/acme/shop/orders/messageTTL?messageTTL=3600
		POST persistent/acme/shop/orders/maxProducers?isGlobal=true 7
		POST persistent/acme/shop/orders/permissions/audit ["consume"]
		PUT persistent/acme/shop/kept/partitions 2
		PUT persistent/acme/shop/kept/schemaCompatibilityStrategy "ALWAYS_COMPATIBLE"
		POST schemas/acme/shop/kept/schema {"type":"INT32","schema":""}
		POST schemas/acme/shop/kept/schema {"type":"STRING","schema":""}
		DELETE persistent/acme/shop/kept/schemaCompatibilityStrategy`)
	r.produce(r.old, "orders", "1", "2", "3")
	r.produce(r.old, "kept", "a", "b", "c")
	r.old.do("POST persistent/acme/shop/orders/subscription/billing/skip/2")
	restored := r.old.remember("namespaces/acme/shop", "persistent/acme/shop/orders/messageTTL",
		"persistent/acme/shop/orders/replication")

	r.topicPolicies.Store(*testkit.Full)
	r.interrupted(20, copyAll)
	r.old.do(`POST persistent/acme/shop/orders/replication?isGlobal=true ["old"]`) // which takes the topic's link down
	testkit.AwaitTrue(t, "the replicator is gone", func() bool {
		return !strings.Contains(r.old.get("persistent/acme/shop/orders/stats"), `"outbound":true`)
	})
	r.topicPolicies.Store(true)
	if *testkit.Full {
		r.interrupted(5, copyAll)
	} else {
		r.must(copyAll)
	}
	r.old.has(`
		namespaces/acme/shop/backlogQuotaMap => "limitSize":-1
		persistent/acme/shop/orders/messageTTL => 0`)
	r.fresh.has(`
		persistent/acme/shop/orders/messageTTL?applied=true => 0
		persistent/acme/shop/orders/retention?applied=true => {"retentionSizeInMB":-1,"retentionTimeInMinutes":-1}
		persistent/acme/shop/orders/inactiveTopicPolicies?applied=true => "deleteWhileInactive":false`)
	r.produce(r.old, "orders", "4")
	r.produce(r.fresh, "orders", "5")
	r.must(copyAll)
	r.interrupted(8, finish)

	restored()
	r.fresh.has(`
		clusters => ["geminga"]
		tenants/acme => {"adminRoles":["ops"],"allowedClusters":["geminga"]}
		namespaces/acme/shop/replication => ["geminga"]
		namespaces/acme/shop/retention => "retentionTimeInMinutes":600
		namespaces/acme/shop/messageTTL => 0
		namespaces/acme/shop/backlogQuotaMap => "limitSize":1000000,
		namespaces/acme/shop/publishRate => null
		namespaces/acme/shop/dispatchRate => 5000
		namespaces/acme/shop/permissions/subscription => {"billing":["accounts"]}
		namespaces/acme/shop/properties => {"team":"shop"}
		persistent/acme/shop/orders/messageTTL => 3600
		persistent/acme/shop/orders/maxProducers?isGlobal=true => 7
		persistent/acme/shop/orders/permissions => {"audit":["consume"],"checkout":["produce"]}
		persistent/acme/shop/kept/schemaCompatibilityStrategy => null
		schemas/acme/shop/kept/schema/0 => INT32
		schemas/acme/shop/kept/schema => "type":"STRING","version":1`)
	if journal := r.fresh.get("namespaces/" + pulsarmove.JournalNamespace + "/properties"); strings.Count(journal, "kind") != 1 {
		t.Errorf("the journal has more than the state: %s", journal)
	}
	r.consumes(r.fresh, "orders", "billing", "3 4 5")
	r.consumes(r.fresh, "orders", "a/b+c", "1 2 3 4 5")
	r.consumes(r.fresh, "kept", "new", "a b c")
}

func TestFinishLeavesNothingBehind(t *testing.T) {
	r := newRig(t)
	r.refuses(finish, migration.ErrNoMove, "")
	r.must(copyAll)

	r.old.do(`
		PUT namespaces/acme/later {}
		PUT persistent/acme/shop/orders/subscription/audit
		PUT persistent/acme/shop/returns/partitions 2
		PUT persistent/acme/shop/returns/subscription/billing`)
	r.produce(r.old, "returns", "1", "2")
	r.refuses(finish, pulsarmove.ErrUnderWay, "A subscription is not on Geminga yet")
	r.refuses(finish, pulsarmove.ErrUnderWay, "not copied yet. Run copy. (acme/later)")
	r.must(copyAll)
	leave := r.connect(r.old)
	r.refuses(finish, pulsarmove.ErrUnderWay, "Producers are connected to Pulsar. (acme/shop/orders)")
	from := []string{"--from", r.web[r.old], "--pause", "5ms"}
	testkit.WantLine(t, r.cli(r.fresh, 0, append([]string{"migrate", "status", "--wait-for", "producers"}, from...)...),
		"[####################] 100%", "not while Pulsar has 1 producer")
	testkit.WantLine(t, r.cli(r.fresh, 0, append([]string{"migrate", "status", "-o", "json"}, from...)...), `"safeToFinish": false`)
	leave()

	// A producer comes in the last moment, when the link of its namespace is already down.
	var late sync.Once
	r.locked(func() {
		r.before = func(request string) {
			if strings.Contains(request, "geminga DELETE") && r.old.get("namespaces/acme/shop/replication") == `["old"]` {
				late.Do(func() { r.produce(r.old, "orders", "late") })
			}
		}
	})
	r.refuses(finish, pulsarmove.ErrUnderWay, "have changed on Pulsar")
	r.refuses(finish, pulsarmove.ErrUnderWay, "have changed on Pulsar")
	r.must(copyAll)
	testkit.WantLine(t, r.cli(r.fresh, 0, append([]string{"migrate", "finish", "--yes"}, from...)...),
		"Finished the move of 3 namespaces")
	testkit.WantLine(t, r.cli(r.fresh, 0, append([]string{"migrate", "copy"}, from...)...), "no namespace that is not moved already")
	r.consumes(r.fresh, "orders", "audit", "late")
	r.consumes(r.fresh, "returns", "billing", "1 2")
}

func TestGoingBackKeepsOtherClusters(t *testing.T) {
	r := newRig(t)
	r.options.Only = []string{"acme/shop"}
	r.old.do(`
		PUT clusters/west {}
		POST tenants/acme {"allowedClusters":["old","west"]}
		POST namespaces/acme/shop/replication ["west","old"]`)
	restored := r.old.remember("namespaces/acme/shop")
	r.produce(r.old, "orders", "1")
	r.must(copyAll)
	r.old.has(`namespaces/acme/shop/replication => ["geminga","old","west"]`)
	r.refuses(finish, pulsarmove.ErrUnderWay, "The cluster west stays in the list")
	r.produce(r.fresh, "orders", "2")
	leave := r.connect(r.fresh)
	r.refuses(cancel, pulsarmove.ErrUnderWay, "Clients are connected to Geminga")
	leave()
	r.interrupted(5, cancel)
	restored()
	r.consumes(r.old, "orders", "billing", "1 2")
	r.consumes(r.fresh, "orders", "billing", "1 2")
}

func TestPlanNamesWhatIsInTheWay(t *testing.T) {
	r := newRig(t)
	const orders = "/admin/v2/persistent/acme/shop/orders"
	r.old.do(`PUT namespaces/acme/shop/offloadThreshold 1000`)
	for _, c := range []struct{ path, answer, finding string }{
		{"", "", "note: The policy offloadThreshold is not copied"},
		{orders + "/internalStats", `{"lastConfirmedEntry":"1:1","ledgers":[{"offloaded":true}]}`, "note: Offloaded ledgers"},
		{
			orders + "/internalStats", `{"lastConfirmedEntry":"1:1","compactedLedger":{"entries":3}}`,
			"note: The keys that only compaction has kept",
		},
		{"/admin/v2/namespaces/acme/shop", `{"replication_clusters":["old"],"newest":7}`, "note: The policy newest has no effect"},
		{
			"/admin/v2/namespaces/acme/shop", `{"replication_clusters":["west"]}`,
			"note: A namespace whose replication clusters lack old is left out",
		},
		{
			"/admin/v2/namespaces/acme/shop", `{"replication_clusters":["old","geminga"]}`,
			"blocker: Pulsar replicates to Geminga already",
		},
		{orders + "/replication", `["west"]`, "blocker: A topic's replication clusters lack old"},
		{"/admin/v2/brokers/version", "4.0.3", "blocker: This Pulsar cannot send"},
		{"/admin/v2/brokers/configuration/runtime", `{"clusterName":"geminga"}`, `blocker: Both clusters are named "geminga"`},
	} {
		r.locked(func() { r.answers = map[string]string{c.path: c.answer} })
		r.topicPolicies.Store(strings.HasSuffix(c.path, "/replication"))
		plan := testkit.Must[pulsarmove.Plan](t)(r.job().Plan(t.Context()))
		if !slices.ContainsFunc(plan.Findings, func(f migration.Finding) bool {
			return strings.HasPrefix(fmt.Sprint(f.Level, ": ", f), c.finding)
		}) {
			t.Errorf("no %q among: %s", c.finding, plan.Findings)
		}
		if strings.HasPrefix(c.finding, "blocker") {
			r.refuses(copyAll, migration.ErrBlocked, "")
		}
	}
	r.locked(func() { r.answers = nil })
	r.options.ToGeminga.Needed = true
	r.refuses(copyAll, migration.ErrBlocked, "--link-to-geminga")
	r.options.ToGeminga.Needed, r.options.Only = false, []string{"acme/shp"}
	r.refuses(copyAll, pulsarmove.ErrNoSuch, "acme/shp")
	r.locked(func() {
		r.answers = map[string]string{
			"/admin/v3/functions/acme/shop": `["enrich"]`, "/admin/v3/functions/acme/shop/enrich": `{"runtime":"GO"}`,
			"/admin/v3/sinks/acme/shop": `["to-s3"]`, "/admin/v3/sinks/acme/shop/to-s3": `{"archive":"builtin://s3"}`,
		}
	})
	testkit.WantLine(t, r.cli(r.fresh, 0, "migrate", "plan", "--from", r.oldRelay), "(acme/shop/enrich, acme/shop/to-s3)",
		"--go ./function-acme_shop_enrich.bin\n", "sinks create --sink-config-file ./sink-acme_shop_to-s3.json\n")
	r.fresh.do("PUT persistent/acme/shop/orders/partitions 2")
	testkit.WantLine(t, r.cli(r.fresh, 6, "migrate", "plan", "--from", r.web[r.old]),
		"blocker: Geminga has a topic of the same name with other partitions")
	r.locked(func() {
		if r.writes > 0 {
			t.Errorf("%d changes", r.writes)
		}
	})

	// A list that loses Pulsar's name between the plan and the link is not written back.
	r.fresh.do("DELETE persistent/acme/shop/orders/partitions?force=true")
	r.options.Only = nil
	r.locked(func() { r.answers = map[string]string{"/admin/v2/namespaces/acme/shop/replication": `["west"]`} })
	if err := copyAll(t.Context(), r.job()); err == nil || !strings.Contains(err.Error(), "lacks the cluster's own name") {
		t.Error(err)
	}
}

// A broker that has not heard of replicationStartAt sends only what is new.
func TestABacklogThatIsNotSentIsAGap(t *testing.T) {
	r := newRig(t)
	r.produce(r.old, "orders", "1", "2")
	r.locked(func() {
		r.answers = map[string]string{
			"/admin/v2/brokers/configuration/runtime": `{"clusterName":"old","replicationStartAt":"earliest"}`,
		}
	})
	r.must(copyAll)
	if status := testkit.Must[pulsarmove.Status](t)(r.job().Status(t.Context())); status.Total.SwitchConsumers {
		t.Errorf("%+v", status)
	}
	r.refuses(finish, pulsarmove.ErrUnderWay, "Geminga lacks messages that Pulsar has. (acme/shop/orders: 2 entries from ")
	r.options.AcceptGaps = true
	r.must(finish)
}

// Pulsar reads the backlogs of one answer at different moments, between which a busy topic gets entries.
func TestABusyTopicIsNoGap(t *testing.T) {
	r := newRig(t)
	r.produce(r.old, "orders", "1", "2")
	r.must(copyAll)
	r.locked(func() {
		r.once = map[string]string{"/admin/v2/persistent/acme/shop/orders/stats": `{"replication":{"geminga":{"connected":true,"replicationBacklog":0}},
			"subscriptions":{"billing":{"isDurable":true,"msgBacklog":3}}}`}
		r.read = func(request string) {
			if request == "geminga /admin/v2/persistent/acme/shop/orders/stats" { // its entries have been counted
				r.read = nil
				r.produce(r.old, "orders", "3")
			}
		}
	})
	if status := testkit.Must[pulsarmove.Status](t)(r.job().Status(t.Context())); status.Total.Gaps {
		t.Error(status.Findings)
	}
}

func TestFollowCarriesWhatAppearsUntilTheMoveEnds(t *testing.T) {
	r := newRig(t)
	r.produce(r.old, "orders", "1", "2", "3")
	printed := make(chan string, 1)
	go func() {
		printed <- r.cli(r.fresh, 0, "migrate", "copy", "--follow", "--from", r.web[r.old], "--pause", "50ms")
	}()
	arrives := func(path, words string) {
		t.Helper()
		testkit.AwaitTrue(t, path+" has "+words, func() bool { return strings.Contains(r.fresh.get("persistent/acme/"+path), words) })
	}
	arrives("shop/orders/stats", `"msgBacklog":3`)
	r.old.do(`
		POST persistent/acme/shop/orders/subscription/billing/skip/2
		PUT persistent/acme/shop/returns/partitions 2
		PUT persistent/acme/shop/returns/subscription/audit
		PUT namespaces/acme/later {}
		PUT persistent/acme/later/notes
		PUT persistent/acme/later/notes/subscription/audit`)
	arrives("shop/orders/stats", `"msgBacklog":1`)
	arrives("shop/returns/subscriptions", "audit")
	arrives("later/notes/subscriptions", "audit")
	testkit.Must[pulsarmove.Status](t)(r.job().Await(t.Context(), r.job().Status, func(s pulsarmove.Status) bool {
		return s.Total.Finish
	}))
	r.must(finish)
	testkit.WantLine(t, <-printed, "The move has ended.")
	r.old.has(`namespaces/acme/later/replication => ["old"]`)
	r.consumes(r.fresh, "orders", "billing", "3")
}
