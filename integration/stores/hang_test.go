//go:build unix

package stores

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
)

// A FIFO in the place of each object makes reads hang, as on a hard NFS mount whose server is gone.
func TestADirectoryThatHangsDoesNotBlockTheShutdown(t *testing.T) {
	ctx, dir := testkit.Deadline(t, 2*time.Minute), testkit.WorkDir(t)
	broker, _ := testkit.StartStandalone(t, "objectStores=vault=file://"+dir)
	testkit.Must[adminclient.BackupResult](t)(testkit.BackupJob(ctx, broker, adminclient.BackupRequest{Kind: "backup"}))
	fifos := testkit.Must[[]string](t)(filepath.Glob(filepath.Join(dir, "*", "*", "*")))
	for _, path := range fifos {
		testkit.AllSucceed(t, os.RemoveAll(path), syscall.Mkfifo(path, 0o600))
	}
	go func() { _, _ = testkit.BackupJob(ctx, broker, adminclient.BackupRequest{Kind: "backup"}) }() // it ends with the broker
	testkit.AwaitTrue(t, "a read of the store", func() bool {
		for _, path := range fifos {
			if writer, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0); err == nil { // it fails without a reader
				t.Cleanup(func() { _ = writer.Close() })
				return true
			}
		}
		return false
	})
	testkit.AllSucceed(t, broker.Term(15*time.Second)) // less than the deadline of a request
}
