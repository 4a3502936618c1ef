//go:build synctests

package simulation

import (
	"context"
	"errors"
	"strings"
	"time"

	"geminga/pkg/model"
	"geminga/pkg/remote/adminclient"
)

var (
	reachedBackup       = newPath("backups: take one")
	reachedBackupInPain = newPath("backups: a job is repeated because of a fault")
	reachedUndo         = newPath("backups: restore a topic that has been deleted")
	reachedLoss         = newPath("backups: restore a cluster that has lost all disks")
)

// runJob repeats a job until it has ended well. If the answer to an attempt is lost, the next may end with the error done.
func (a *actor) runJob(request adminclient.BackupRequest, done string) (job adminclient.BackupJob) {
	defer a.begin("run the job %s %s %s", request.Kind, request.Backup, request.Only)()
	attempts := 0
	repeated := a.retry(func(context.Context) (err error) {
		attempts++
		c, ctx := a.rest(pick(a, a.brokers()...), superuser), context.Background()
		job, err = c.StartBackupJob(ctx, request)
		for err == nil && job.Running {
			time.Sleep(time.Second)
			job, err = c.BackupJob(ctx, job.ID)
		}
		if err != nil || job.Error == "" || attempts > 1 && done != "" && strings.Contains(job.Error, done) {
			return err
		}
		return errors.New(job.Error)
	})
	if repeated {
		a.reach(reachedBackupInPain)
		a.awaitQuiet()
	}
	if job.MissingLedgers > 0 || job.Backup != nil && job.Backup.MissingLedgers > 0 {
		a.Fatalf("the job reports a loss: %+v", job)
	}
	return job
}

func (a *actor) takeBackup() (id string) {
	id = a.runJob(adminclient.BackupRequest{Kind: "backup"}, "").Backup.ID
	a.reach(reachedBackup)
	return id
}

// undoDeletion takes nothing from any reader, except that groups get their offsets back only from the command line.
func (w *team) undoDeletion(p *model.Partition) {
	t := p.Topic
	w.endTransactions()
	w.awaitQuiet() // an acknowledgement that a cut holds back is not in the backup
	id := w.takeBackup()
	w.deleteTopic(t)
	w.runJob(adminclient.BackupRequest{Kind: "restore", Backup: id, Only: t.Name.String()}, "exist")
	for _, r := range t.Readers {
		if r.Kind == model.Group || r.Kind == model.Assigned || r.Kind == model.Table {
			for i := range r.Places {
				r.Places[i] = &model.Place{Held: map[*model.Record]bool{}, Offset: -1}
			}
		}
	}
	delete(w.tables, t) // a topic that is restored on its own gets a new table
	w.reach(reachedUndo)
}

// loseAllDisks restores a backup that has everything into a new cluster, so readers are owed the same afterwards.
func (s *run) loseAllDisks(a *actor) {
	id := a.takeBackup()
	a.runJob(adminclient.BackupRequest{Kind: "verify", Backup: id}, "")
	a.note("lose all disks")
	s.change(func() { s.conditions.faults++ })
	for _, d := range s.daemons() {
		d.powerOff(0)
	}
	for _, d := range s.daemons() {
		<-d.last().ended
	}
	s.newDisks()
	s.startAll()
	s.change(func() { s.conditions.faults-- })
	s.awaitReady(a)
	a.runJob(adminclient.BackupRequest{Kind: "restore", Backup: id}, "")
	a.awaitQuiet()
	a.reach(reachedLoss)
}
