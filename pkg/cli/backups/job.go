package backups

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

const (
	firstPoll = 20 * time.Millisecond
	lastPoll  = 500 * time.Millisecond
	// patience is how long a job is waited for while no broker answers.
	patience = time.Minute
)

// runJob starts a job, and waits for its end.
func runJob(ctx context.Context, c session.Call, r adminclient.BackupRequest) (adminclient.BackupResult, error) {
	job, err := c.Admin.StartBackupJob(ctx, r)
	if err != nil {
		return adminclient.BackupResult{}, err
	}
	var shown atomic.Pointer[string]
	shown.Store(new(describe(&job)))
	defer c.Err.Progress(func() string { return *shown.Load() })()
	for wait, answered := firstPoll, time.Now(); job.Running; wait = min(2*wait, lastPoll) {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return adminclient.BackupResult{}, session.Fail(session.Interrupted, ctx.Err(), "The job keeps running on the brokers.")
		}
		switch now, err := c.Admin.BackupJob(ctx, job.ID); {
		case err == nil:
			job, answered = now, time.Now()
			shown.Store(new(describe(&job)))
		case session.CodeOf(err) != session.Unreachable || time.Since(answered) > patience:
			return adminclient.BackupResult{}, err
		}
	}
	return job.BackupResult, errorOf(&r, &job)
}

func describe(job *adminclient.BackupJob) string {
	switch {
	case job.InBytes && job.Total >= job.Done && job.Total > 0:
		return fmt.Sprintf("%s %s %s of %s", terminal.Bar(job.Done, job.Total), job.Step, units.RoughSize(job.Done),
			units.RoughSize(job.Total))
	case job.InBytes: // the size of a ledger that is still open is not known before it is read
		return job.Step + " " + units.RoughSize(job.Done)
	case job.Total > 0:
		return terminal.Bar(job.Done, job.Total) + " " + job.Step
	}
	return job.Step
}

func errorOf(r *adminclient.BackupRequest, job *adminclient.BackupJob) error {
	if job.Error == "" {
		return nil
	}
	err := errors.New(job.Error)
	switch job.Cause {
	case "notFound":
		if r.Kind == "move" || r.Kind == "adopt" {
			return session.Fail(session.NotFound, err, "geminga stores list shows the stores, and the clusters whose objects this one reads.")
		}
		return session.Fail(session.NotFound, err, "geminga backup list shows the backups.")
	case "inTheWay":
		if r.Only != "" {
			return session.Fail(session.Conflict, err,
				"Nothing was changed. Restore under another name with --as, skip existing topics with --skip-existing, or "+
					"delete them first.")
		}
		return session.Fail(session.Conflict, err, "Nothing was changed. A whole backup needs an empty cluster. "+
			"Restore a part with --tenant, --namespace or --topic, and add --as or --skip-existing.")
	case "invalid":
		return session.Invalid(err)
	case "conflict":
		return session.Fail(session.Conflict, err, "")
	case "repaired":
		return session.Fail(session.Failed, err, "Find out what has changed the objects. geminga stores repair --all reads all others.")
	case "incomplete":
		return session.Fail(session.Unhealthy, incompleteError{err}, "If you can put those objects back, run geminga stores repair "+
			"afterwards. Otherwise see \"Damaged objects\" or \"Replacing a lost store\" in docs/operating/object-stores.md.")
	}
	return err
}

// incompleteError ends a job that has done everything except what its result names as missing.
type incompleteError struct{ error }

func isIncomplete(err error) bool { return errors.As(err, &incompleteError{}) }
