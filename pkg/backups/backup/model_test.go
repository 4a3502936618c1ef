package backup_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/offload"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/testkit/storetest"
)

// TestRandomHistories lets several clusters share object stores, while they are cloned, rolled back, lost and restored, and while
// objects are damaged. Its promises are:
//
//   - A backup that verifies restores exactly the messages of its moment.
//   - No object is deleted while a living history or a listed backup needs it.
//   - A cluster serves exactly its messages, except for ledgers that it names as lost and that the test has harmed.
//   - Ledger ids stay below 2^35, and grow with each restore.
//   - When one cluster is left and has deleted its topics and backups, the stores have no message.
//
// Its operator tells the truth about stopped clusters, and may lie about running ones. The steps are in modelsteps_test.go.
// testdata/mutations has faults that it must find.
func TestRandomHistories(t *testing.T) {
	for seed := range seeds.Each(10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, seed)
				defer w.printSteps()
				for range 30 {
					w.step()
				}
				w.finish()
			})
		})
	}
}

var (
	storeNames = []string{"main", "second", "spare"}
	topicNames = []string{orders, "persistent://public/default/salaries", "persistent://public/default/scratch"}
)

type world struct {
	t        *testing.T
	random   *rand.Rand
	stores   map[string]*storetest.Store
	settings func(*brokertest.Options)
	serial   int

	snapshots []*history
	backups   []*taken

	mu        sync.Mutex // guards what the brokers' deletions look at
	steps     []string
	living    []*history
	harmed    map[string]bool // the names of series that may be lost without a fault of a cluster
	abandoned map[string]bool // store/cluster, for those that have moved out
	manifests map[string]*manifest.Manifest
}

// history is a cluster, or a snapshot of one, with the messages that it must have.
type history struct {
	*site
	name    string
	topics  content
	stopped bool
	// onlyFiles forbids a copy of the whole disks of a snapshot, since its original has not run since. Nothing could tell the two apart.
	onlyFiles bool
}

type content map[string][]message

type message struct {
	body   string
	ledger ledger.ID
}

func (c content) clone() content {
	clone := content{}
	for topic, messages := range c {
		clone[topic] = slices.Clone(messages)
	}
	return clone
}

// taken is a backup with the messages of its moment.
type taken struct {
	id     string
	topics content
}

func newWorld(t *testing.T, seed int) *world {
	w := &world{
		t: t, random: rand.New(rand.NewPCG(uint64(seed), 62)), stores: map[string]*storetest.Store{},
		harmed: map[string]bool{}, abandoned: map[string]bool{}, manifests: map[string]*manifest.Manifest{},
	}
	var stores []tiering.Store
	for _, name := range storeNames {
		w.stores[name] = &storetest.Store{}
		stores = append(stores, tiering.Store{Name: name, Store: &guarded{w.stores[name], w, name}})
	}
	offloading := offload.Defaults{AfterBytes: choose[int64](w, offload.Never, 0, 0), AfterAge: offload.Never, Lag: choose(w, 0, 0, 3*check)}
	backups := backup.Options{Store: choose(w, "main", "second"), VerifyRate: choose[int64](w, 0, 1<<20), VerifyInterval: time.Hour}
	w.note("offload %+v; %+v", offloading, backups)
	w.settings = func(o *brokertest.Options) {
		o.Tiering.Stores, o.Tiering.Offload, o.Backup = stores, offloading, backups
	}
	w.welcome(w.newCluster())
	return w
}

func choose[T any](w *world, all ...T) T { return all[w.random.IntN(len(all))] }

func (w *world) note(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps = append(w.steps, time.Now().Format("15:04:05 ")+fmt.Sprintf(format, args...))
}

func (w *world) printSteps() {
	if w.t.Failed() {
		w.t.Log("the steps:\n" + strings.Join(w.steps, "\n"))
	}
}

func (w *world) nextName(prefix string) string {
	w.serial++
	return fmt.Sprint(prefix, w.serial)
}

func (w *world) newCluster() *history {
	name := w.nextName("cluster")
	return &history{site: newSite(w.t, name, nil, w.settings), name: name, topics: content{}}
}

func (w *world) welcome(h *history) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.living = append(w.living, h)
}

// bury ends a history for good.
func (w *world) bury(h *history) {
	if !h.stopped {
		h.crash()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.living = slices.DeleteFunc(w.living, func(other *history) bool { return other == h })
}

func (h *history) state() *tiering.State {
	st := &tiering.State{ID: string(h.bookies.Item(metadata.UUIDKey).Value)}
	_ = json.Unmarshal(h.bookies.Item(metadata.BackupPrefix+"stores").Value, st)
	return st
}

// guarded is a store that looks at each deletion.
type guarded struct {
	*storetest.Store
	world *world
	name  string
}

func (g *guarded) Delete(ctx context.Context, keys ...string) error {
	if slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, archive.LedgersPrefix) }) {
		g.world.checkDeletion(ctx, g, keys)
	}
	return g.Store.Delete(ctx, keys...)
}

func (w *world) checkDeletion(ctx context.Context, g *guarded, keys []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	needed := w.neededByBackups(ctx, g)
	for _, h := range w.living {
		all := cut.Metadata{}
		for _, item := range h.bookies.Items("/") {
			all[item.Key] = item
		}
		lists, _ := all.Lists(metadata.TopicsPrefix)
		for key, list := range lists {
			for l := range manifest.LedgersOf(list) {
				l.Copy = h.state().Resolve(l.Copy)
				if !l.OnBookies() && l.Copy.Store == g.name {
					needed[archive.SeriesOf(&l).Prefix()] = key + " of " + h.name
				}
			}
		}
	}
	for _, key := range keys {
		prefix := key[:strings.LastIndex(key, "/")+1]
		if by, isNeeded := needed[prefix]; isNeeded {
			w.t.Errorf("%s is deleted in %s, although %s needs it", key, g.name, by)
		}
		w.harmLocked(key) // a snapshot may need it
	}
}

func (w *world) neededByBackups(ctx context.Context, g *guarded) map[string]string {
	needed := map[string]string{}
	for _, key := range g.Keys("backups/") {
		names := strings.Split(strings.TrimSuffix(key, ".json"), "/")
		if !strings.HasSuffix(key, ".json") || w.abandoned[g.name+"/"+names[1]] {
			continue
		}
		summary := &manifest.Summary{Cluster: names[1], ID: names[2]}
		if w.manifests[g.name+key] == nil && manifest.ReadSummary(ctx, g.Store, summary) == nil {
			if m, err := manifest.Read(ctx, g.Store, summary); err == nil {
				w.manifests[g.name+key] = m
			}
		}
		if m := w.manifests[g.name+key]; m != nil {
			for _, l := range m.Ledgers() {
				needed[archive.SeriesOf(&l).Prefix()] = key
			}
		}
	}
	return needed
}

func (w *world) harmLocked(key string) {
	if names := strings.Split(key, "/"); len(names) == 5 {
		w.harmed[names[3]] = true
	}
}

// wantExplained fails for a loss that the test has not caused.
func (w *world) wantExplained(losses []manifest.Loss) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, loss := range losses {
		if !w.harmed[loss.Series] {
			w.t.Fatalf("nothing has harmed the series of %+v", loss)
		}
	}
}

// run is for a job that may end with one of some causes.
func (w *world) run(h *history, r backup.Request, causes ...string) backup.Job {
	w.t.Helper()
	job := h.try(r)
	w.note("%s: %s %s%s%s%s: %.150s", h.name, r.Kind, r.Backup, r.Only, r.Cluster, r.From, job.Error)
	if job.Error != "" && !slices.Contains(causes, job.Cause) {
		w.t.Fatalf("%s of %s: %s", r.Kind, h.name, job.Error)
	}
	w.wantExplained(job.Missing)
	return job
}

// wantMessages accepts the losses of a cluster, and then reads all its topics.
func (w *world) wantMessages(h *history) {
	w.t.Helper()
	var lost []string
	for _, loss := range w.run(h, backup.Request{Kind: backup.Repair, All: true}, "incomplete").Missing {
		if loss.Live {
			lost = append(lost, loss.Series)
			h.topics[loss.Name] = slices.DeleteFunc(h.topics[loss.Name], func(m message) bool { return m.ledger == loss.Ledger })
		}
	}
	if len(lost) > 0 {
		w.run(h, backup.Request{Kind: backup.AcceptLoss, Series: lost})
	}
	for _, topic := range slices.Sorted(maps.Keys(h.topics)) {
		var want []string
		for _, m := range h.topics[topic] {
			want = append(want, m.body)
		}
		h.wantOf(topic, "reader", want)
	}
}

func (w *world) finish() {
	for _, h := range w.living {
		w.start(h)
		w.wantMessages(h)
	}
	for range 3 {
		w.drill()
	}
	last := w.living[0]
	for _, h := range slices.Clone(w.living[1:]) {
		w.bury(h)
	}
	w.run(last, backup.Request{Kind: backup.TakeOver})
	for topic := range last.topics {
		last.deleteTopic(topic)
	}
	inUse := slices.DeleteFunc(slices.Clone(storeNames), last.state().Left)
	for _, name := range inUse {
		clusters, err := tiering.ClustersIn(w.t.Context(), w.stores[name])
		last.must(err)
		for _, cluster := range clusters {
			if cluster != last.state().ID {
				w.run(last, backup.Request{Kind: backup.Adopt, Cluster: cluster})
			}
		}
	}
	for _, name := range inUse {
		listing, err := last.Backups.List(w.t.Context(), name)
		last.must(err)
		if len(listing.Backups) > 0 {
			w.run(last, backup.Request{Kind: backup.Prune, OlderThanSeconds: 1})
		}
		for _, b := range listing.Backups {
			w.run(last, backup.Request{Kind: backup.Prune, Store: name, Backup: b.ID}, "notFound")
		}
	}
	w.run(last, backup.Request{Kind: backup.Take}) // it ends a note of an unfinished one
	w.run(last, backup.Request{Kind: backup.Prune})
	for _, name := range inUse {
		if left := slices.Concat(w.stores[name].Keys(archive.LedgersPrefix), w.stores[name].Keys("holds/")); len(left) > 0 {
			w.t.Errorf("%s still has %q", name, left)
		}
	}
}
