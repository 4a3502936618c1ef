package model

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/offload"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/storetest"
)

// No rule of the model knows of the object store: offloading, backups and restores must take nothing from any reader.

func (w *world) newBookies() {
	w.serial++
	w.bookies = bookietest.New(bookietest.Options{Groups: 1})
	w.t.Cleanup(w.bookies.Close)
	w.bookies.Transact(metadata.Txn{}.Then(metadata.Put(metadata.UUIDKey, fmt.Append(nil, "cluster-", w.serial))))
}

func (w *world) chooseOffloading() {
	w.offloading = offload.Defaults{
		AfterBytes: pick[int64](w, offload.Never, 0, 0, 300), AfterAge: pick(w, offload.Never, 5*time.Hour), Lag: pick(w, 0, 0, time.Hour),
	}
	w.note("offload after %d bytes or %v, with a lag of %v", w.offloading.AfterBytes, w.offloading.AfterAge, w.offloading.Lag)
}

func (w *world) tiering() tiering.Options {
	return tiering.Options{Stores: []tiering.Store{{Name: "memory", Store: &w.objects}}, Offload: w.offloading, Poll: time.Minute}
}

func (w *world) runJob(r backup.Request) backup.Result {
	w.t.Helper()
	job, err := w.broker.Backups.Start(w.ctx(), r)
	for err == nil && job.Running {
		w.sleep(100 * time.Millisecond)
		job, err = w.broker.Backups.Job(w.ctx(), job.ID)
	}
	w.must(err)
	if job.Error != "" {
		w.t.Fatalf("%s: %s", r.Kind, job.Error)
	}
	return job.Result
}

func (w *world) takeBackup() (id string) {
	w.note("take a backup")
	defer w.ApplyRules()
	return w.runJob(backup.Request{Kind: backup.Take}).Backup.ID
}

// loseAllDisks restores a backup that has everything, so readers are owed the same afterwards. Open transactions are aborted.
func (w *world) loseAllDisks() {
	var id string
	if w.kafka != nil && w.oneIn(2) {
		id = w.getAheadOfBackup(pick(w, w.Topics...))
	} else {
		id = w.takeBackup()
	}
	w.note("lose all disks, and restore %s", id)
	w.client.Kill()
	ctx, cancel := context.WithTimeout(w.ctx(), time.Minute)
	defer cancel()
	_ = w.broker.Close(ctx)
	w.abortAll()
	w.newBookies()
	w.start(w.kafka != nil)
	w.runJob(backup.Request{Kind: backup.Verify, Backup: id})
	w.runJob(backup.Request{Kind: backup.Restore, Backup: id})
	w.pause(time.Second)
}

// getAheadOfBackup returns a backup that lacks some records, which a reader that stores its own offsets may have got. Nobody is
// owed those afterwards, and their offsets stay taken.
func (w *world) getAheadOfBackup(t *Topic) (id string) {
	c := w.dialKafka()
	for _, p := range t.Partitions {
		w.openPartition(c, p) // older messages get their offsets before the backup
	}
	hangUp(c.Conn)
	id = w.takeBackup()
	var saved []int
	for _, p := range t.Partitions {
		saved = append(saved, len(p.Records))
		w.produceByKafka(p, nil, nil)
	}
	for _, r := range t.Readers {
		if r.Kind == OwnOffsets {
			w.readByKafka(t, r)
		}
	}
	for i, p := range t.Partitions {
		p.Records = p.Records[:saved[i]]
		for _, r := range t.Readers {
			r.Places[i].Next = min(r.Places[i].Next, saved[i])
		}
	}
	return id
}

// breakWithFaultyStore is a break in which a third of the requests to the store go wrong.
func (w *world) breakWithFaultyStore() {
	w.note("let the store fail")
	random := rand.New(rand.NewPCG(w.random.Uint64(), 0))
	faults := []storetest.Fault{storetest.Refuses, storetest.LosesAnswer, storetest.WrongBytes, storetest.Forgets, storetest.Hangs}
	w.objects.SetFaults(func(string, string) storetest.Fault {
		if random.IntN(3) > 0 {
			return storetest.Works
		}
		return faults[random.IntN(len(faults))]
	})
	w.takeBreak()
	w.objects.SetFaults(nil)
	w.pause(time.Hour) // the requests that hang end
}

// produceWithoutStore has a new broker open every partition while the store is down.
func (w *world) produceWithoutStore() {
	w.takeBreak()
	w.note("let the store refuse everything")
	w.objects.Always(storetest.Refuses)
	w.restart(w.oneIn(2), w.kafka != nil)
	for _, t := range w.Topics {
		for _, p := range t.Partitions {
			w.produce(p, nil)
		}
	}
	if w.Scalable != nil {
		w.splitOrMerge()
		w.produceByPulsar(pick(w, w.activeSegments()...), nil, nil)
	}
	w.objects.SetFaults(nil)
}

func (w *world) stepWithStore() {
	switch w.random.IntN(6) {
	case 0:
		w.takeBackup()
	case 1:
		w.breakWithFaultyStore()
	case 2, 3:
		w.produceWithoutStore()
	default:
		w.loseAllDisks()
	}
}
