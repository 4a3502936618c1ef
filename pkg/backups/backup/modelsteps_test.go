package backup_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/storetest"
)

const maxLiving = 3

func (w *world) step() {
	h := choose(w, w.living...)
	w.start(h)
	choose(w,
		w.write, w.write, w.write, w.write, w.write, w.deleteTopic, w.pause, w.pause, w.pauseWithFaults,
		w.backUp, w.backUp, w.backUp, w.prune, w.prune, w.restorePart, w.restoreElsewhere,
		w.takeSnapshot, w.rollBack, w.rollBackSoon, w.clone, w.cloneAndDelete, w.cloneAndSeparate, w.stop,
		w.takeOver, w.separate, w.adopt, w.release, w.move, w.damage, w.damage, w.repairAfterRollback, w.wantMessages,
	)(h)
}

func (w *world) write(h *history) {
	topic := choose(w, topicNames...)
	p := h.dial()
	defer hangUp(p)
	p.Producer(topic, 1, "p")
	for i := range 1 + w.random.IntN(5) {
		m := message{body: w.nextName("m")}
		m.ledger = ledger.ID(p.Publish(1, uint64(i), m.body).GetLedgerId())
		if m.ledger > ledger.MaxPackedID {
			w.t.Fatalf("%s gives out the ledger id %d", h.name, m.ledger)
		}
		h.topics[topic] = append(h.topics[topic], m)
		brokertest.Elapse(time.Millisecond)
	}
	w.note("%s: write to %s, which has %v", h.name, topic, h.topics[topic])
}

func (w *world) deleteTopic(h *history) {
	if len(h.topics) > 0 {
		topic := choose(w, slices.Sorted(maps.Keys(h.topics))...)
		w.note("%s: delete %s", h.name, topic)
		h.deleteTopic(topic)
		delete(h.topics, topic)
	}
}

// pause is long enough for offloading, and at times for the scheduled collection.
func (w *world) pause(*history) {
	d := choose(w, 2*check, 2*check, 70*time.Minute)
	w.note("pause for %v", d)
	brokertest.Elapse(d)
}

// pauseWithFaults lets requests fail, and begins a backup meanwhile. It spares the markers if there are clones, since a cluster
// that cannot reach the store is as good as stopped.
func (w *world) pauseWithFaults(h *history) {
	w.note("let the stores fail")
	alone := len(w.living) == 1
	for _, name := range storeNames {
		random := rand.New(rand.NewPCG(w.random.Uint64(), 0))
		faults := []storetest.Fault{storetest.Refuses, storetest.LosesAnswer, storetest.Forgets, storetest.Hangs}
		w.stores[name].SetFaults(func(_, key string) storetest.Fault {
			if random.IntN(8) > 0 || !alone && strings.HasPrefix(key, "clusters/") {
				return storetest.Works
			}
			return faults[random.IntN(len(faults))]
		})
	}
	w.noteBackup(h, h.try(backup.Request{Kind: backup.Take}))
	h.try(backup.Request{Kind: backup.Prune, OlderThanSeconds: 1})
	brokertest.Elapse(2 * check)
	for _, store := range w.stores {
		store.SetFaults(nil)
	}
	brokertest.Elapse(31 * time.Minute) // the requests that hang end
}

func (w *world) backUp(h *history) {
	w.noteBackup(h, w.run(h, backup.Request{Kind: backup.Take}, "incomplete"))
}

func (w *world) noteBackup(h *history, job backup.Job) {
	if job.Backup == nil {
		return
	}
	w.note("%s: the backup is %s", h.name, job.Backup.ID)
	w.backups = append(w.backups, &taken{job.Backup.ID, h.topics.clone()})
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, loss := range job.Missing {
		w.harmed[loss.Series] = true
	}
}

func (w *world) prune(h *history) {
	r := backup.Request{Kind: backup.Prune, OlderThanSeconds: choose[int64](w, 0, 1, 1200)}
	if len(w.backups) > 0 && w.random.IntN(3) == 0 {
		r.Backup = choose(w, w.backups...).id
	}
	job := h.try(r)
	w.note("%s: prune %+v: %.150s", h.name, r, job.Error)
	if job.Error != "" && job.Cause == "" && !strings.Contains(job.Error, "has run again") {
		w.t.Fatal(job.Error)
	}
}

// someBackup returns one of the last few that a cluster can see, with its store.
func (w *world) someBackup(h *history) (*taken, string) {
	first := len(w.backups) - 1 - w.random.IntN(3)
	for i := max(first, min(0, len(w.backups)-1)); i >= 0; i-- {
		for _, name := range slices.DeleteFunc(slices.Clone(storeNames), h.state().Left) {
			listing, err := h.Backups.List(w.t.Context(), name)
			h.must(err)
			for _, b := range listing.Backups {
				if b.ID == w.backups[i].id && !w.abandoned[name+"/"+b.Cluster] {
					return w.backups[i], name
				}
			}
		}
	}
	return nil, ""
}

func (w *world) restorePart(h *history) {
	b, store := w.someBackup(h)
	if b == nil || len(b.topics) == 0 {
		return
	}
	from, to := choose(w, slices.Sorted(maps.Keys(b.topics))...), orders+w.nextName("-restored")
	r := restoring(b.id, from, to)
	r.Store = store
	if job := w.run(h, r, "incomplete", "notFound"); job.Restored != nil {
		h.topics[to] = slices.Clone(b.topics[from])
	}
}

// restoreWhole returns a new cluster, or nil.
func (w *world) restoreWhole() *history {
	fresh := w.newCluster()
	b, store := w.someBackup(fresh)
	if b == nil {
		fresh.crash()
		return nil
	}
	verified := w.run(fresh, backup.Request{Kind: backup.Verify, Store: store, Backup: b.id}, "incomplete")
	r := restoring(b.id, "", "")
	r.Store = store
	w.welcome(fresh)
	restored := w.run(fresh, r, "incomplete")
	fresh.topics = b.topics.clone()
	if verified.Error == "" && restored.Error != "" {
		w.t.Fatalf("a backup that verifies is restored with %s", restored.Error)
	}
	w.wantMessages(fresh)
	if verified.Error == "" && !maps.EqualFunc(fresh.topics, b.topics, slices.Equal) {
		w.t.Fatalf("a backup that verifies has lost messages: %v of %v are left", fresh.topics, b.topics)
	}
	last, err := fresh.Stores.History.LastLedger(w.t.Context())
	fresh.must(err)
	for _, messages := range b.topics {
		if n := len(messages); last > ledger.MaxPackedID || n > 0 && last <= messages[n-1].ledger {
			w.t.Fatalf("after the restore of %v the last ledger id is %d", messages, last)
		}
	}
	return fresh
}

// drill restores a backup, and throws the cluster away.
func (w *world) drill() {
	if fresh := w.restoreWhole(); fresh != nil {
		w.bury(fresh)
	}
}

func (w *world) restoreElsewhere(h *history) {
	if w.restoreWhole() != nil && (len(w.living) > maxLiving || w.random.IntN(2) == 0) {
		w.note("%s: lose all disks", h.name)
		w.bury(h)
	}
}

func (w *world) takeSnapshot(h *history) {
	s := &history{site: h.snapshot(), name: w.nextName("snapshot"), topics: h.topics.clone()}
	w.note("%s: take %s", h.name, s.name)
	w.snapshots = append(w.snapshots, s)
}

// revive starts a copy of a snapshot. It counts as living when it has had the time to show itself.
func (w *world) revive(s *history, settle bool) *history {
	h := &history{site: s.snapshot(), name: w.nextName("copy"), topics: s.topics.clone()}
	files := s.onlyFiles || w.random.IntN(3) == 0
	w.note("start %s from %s; a copy of the files: %t", h.name, s.name, files)
	if files {
		h.newDirectory()
	}
	h.start()
	if settle {
		brokertest.Elapse(2 * time.Minute)
	}
	w.welcome(h)
	return h
}

func (w *world) rollBack(h *history) {
	if len(w.snapshots) > 0 {
		w.note("%s: end it", h.name)
		w.bury(h)
		w.revive(choose(w, w.snapshots...), true)
	}
}

// rollBackSoon makes two histories give the same ledger ids to other messages, and back both up.
func (w *world) rollBackSoon(h *history) {
	w.takeSnapshot(h)
	w.write(h)
	w.backUp(h)
	w.bury(h)
	h = w.revive(w.snapshots[len(w.snapshots)-1], true)
	if w.random.IntN(2) == 0 {
		w.takeOver(h)
	}
	w.write(h)
	w.backUp(h)
	w.drill()
}

func (w *world) clone(*history) {
	if len(w.snapshots) > 0 && len(w.living) < maxLiving {
		w.revive(choose(w, w.snapshots...), true)
	}
}

// cloneAndDelete gives the clone no time to learn of its original before it collects.
func (w *world) cloneAndDelete(h *history) {
	if len(w.living) >= maxLiving {
		return
	}
	w.takeSnapshot(h)
	clone := w.revive(w.snapshots[len(w.snapshots)-1], false)
	if w.random.IntN(2) == 0 {
		w.write(h)
		w.pause(h)
		w.write(clone)
	}
	w.deleteTopic(clone)
	w.prune(clone)
}

// cloneAndSeparate lets the original delete what only its clone still needs.
func (w *world) cloneAndSeparate(h *history) {
	if len(w.living) >= maxLiving {
		return
	}
	w.write(h)
	w.pause(h)
	w.takeSnapshot(h)
	w.separate(w.revive(w.snapshots[len(w.snapshots)-1], true))
	w.deleteTopic(h)
	w.prune(h)
}

// repairAfterRollback harms objects while two histories have other messages under the same ledger ids.
func (w *world) repairAfterRollback(h *history) {
	w.rollBackSoon(h)
	for range 3 {
		w.damage(h)
	}
	h = w.living[len(w.living)-1]
	w.wantMessages(h)
	w.drill()
}

func (w *world) stop(h *history) {
	if len(w.living) == 1 {
		return
	}
	brokertest.Elapse(2 * poll)
	w.note("%s: stop", h.name)
	h.crash()
	h.stopped = true
	for _, s := range w.snapshots {
		s.onlyFiles = true
	}
}

func (w *world) start(h *history) {
	if h.stopped {
		w.note("%s: start", h.name)
		h.site.start()
		h.stopped = false
	}
}

// sleeps reports that a living history with a cluster's id is stopped, and so could not object to a decision.
func (w *world) sleeps(id string) bool {
	return slices.ContainsFunc(w.living, func(h *history) bool { return h.stopped && h.state().ID == id })
}

func (w *world) takeOver(h *history) {
	if !w.sleeps(h.state().ID) {
		w.run(h, backup.Request{Kind: backup.TakeOver}, "conflict")
	}
}

func (w *world) separate(h *history) { w.run(h, backup.Request{Kind: backup.Separate}, "invalid") }

func (w *world) adopt(h *history) {
	clusters, err := tiering.ClustersIn(w.t.Context(), w.stores[choose(w, "main", "second")])
	h.must(err)
	if len(clusters) == 0 {
		return
	}
	if cluster := choose(w, clusters...); !w.sleeps(cluster) {
		w.run(h, backup.Request{Kind: choose(w, backup.Adopt, backup.Adopt, backup.Disown), Cluster: cluster},
			"conflict", "invalid", "notFound")
	}
}

// release is tried on running clusters, which must lose nothing by it.
func (w *world) release(h *history) {
	if holder := choose(w, w.living...); !holder.stopped {
		w.run(h, backup.Request{Kind: backup.Release, Holder: holder.state().ID}, "conflict", "notFound")
	}
}

func (w *world) move(h *history) {
	r := backup.Request{Kind: backup.Move, From: choose(w, "main", "second"), To: "spare", Lost: w.random.IntN(2) == 0}
	key := r.From + "/" + h.state().ID
	w.mu.Lock()
	before := w.abandoned[key]
	w.abandoned[key] = true
	w.mu.Unlock()
	job := h.try(r)
	w.note("%s: move %+v: %.150s", h.name, r, job.Error)
	if job.Error != "" && job.Cause == "" && len(job.Missing) == 0 {
		w.t.Fatal(job.Error)
	}
	w.wantExplained(job.Missing)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.abandoned[key] = before || h.state().Left(r.From)
}

func (w *world) damage(*history) {
	name := choose(w, storeNames...)
	keys := w.stores[name].Keys(archive.LedgersPrefix)
	if len(keys) == 0 {
		return
	}
	key := choose(w, keys...)
	w.note("harm %s in %s", key, name)
	w.mu.Lock()
	w.harmLocked(key)
	w.mu.Unlock()
	if w.random.IntN(2) == 0 {
		w.stores[name].Damage(key)
	} else {
		_ = w.stores[name].Delete(w.t.Context(), key)
	}
}
