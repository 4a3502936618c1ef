package testkit

import (
	"context"
	"errors"
	"time"

	"geminga/integration/internal/harness"
	"geminga/pkg/remote/adminclient"
)

// BackupJob has a broker take, restore or prune backups, and waits for the result.
func BackupJob(ctx context.Context, broker *harness.Proc, r adminclient.BackupRequest) (adminclient.BackupResult, error) {
	admin := adminclient.New(adminclient.Options{URLs: []string{"http://" + broker.HTTP}})
	job, err := admin.StartBackupJob(ctx, r)
	for err == nil && job.Running {
		Wait(ctx, 20*time.Millisecond)
		job, err = admin.BackupJob(ctx, job.ID)
	}
	if err == nil && job.Error != "" {
		err = errors.New(job.Error)
	}
	return job.BackupResult, err
}
