package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/testkit"
)

var offloadsSoon = []string{
	"retentionCheckIntervalInSeconds=1", "brokerClosedTopicsSweepIntervalSeconds=1",
	"managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "managedLedgerOffloadDeletionLagMs=0",
}

func (b broker) dataDir() string { return b.proc.Args[slices.Index(b.proc.Args, "--data")+1] }

// restartWith stops the standalone, lets between change its files, and starts it with further settings.
func (b broker) restartWith(between func(), sets ...string) {
	b.t.Helper()
	testkit.AllSucceed(b.t, b.proc.Term(time.Minute))
	between()
	for _, set := range sets {
		b.proc.Args = append(b.proc.Args, "--set", set)
	}
	testkit.AllSucceed(b.t, b.proc.Start())
	testkit.AllSucceed(b.t, b.proc.WaitReady(testkit.Deadline(b.t, time.Minute)))
}

func replaceDir(t *testing.T, dir, with string) {
	testkit.AllSucceed(t, os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(with)))
}

// offload sends numbers as a ledger of their own, and waits until only the store has them.
func (b broker) offload(topic string, from, to int) {
	b.t.Helper()
	b.run(0, numbers(from, to), "produce", topic)
	b.ok("topics", "unload", topic)
	b.awaitShown("…\nStored …: 0 B on the bookies, … in an object store\n…", "topics", "show", topic)
}

// shownBy returns the output of a command that must end with a code.
func (u user) shownBy(code int, args ...string) string {
	u.t.Helper()
	out, _ := u.run(code, "", args...)
	return out
}

func (u user) wantProblem(words string) {
	u.t.Helper()
	for _, command := range []string{"cluster status", "stores list", "doctor"} {
		if out := u.shownBy(7, strings.Fields(command)...); !strings.Contains(out, words) {
			u.t.Errorf("%s does not say %q:\n%s", command, words, out)
		}
	}
}

func TestABackupAfterARollbackHasNoMessageOfTheLostHistory(t *testing.T) {
	t.Parallel()
	objects, saved := t.TempDir(), filepath.Join(t.TempDir(), "saved")
	b := startWithStore(t, objects)
	b.restartWith(func() { replaceDir(t, saved, b.dataDir()) })
	b.ok("subscriptions", "create", "salaries", "s")
	b.run(0, "secret0\nsecret1\n", "produce", "salaries")
	lost := decoded[backup](b.user, "backup").ID
	b.restartWith(func() { replaceDir(t, b.dataDir(), saved) })
	b.ok("subscriptions", "create", "orders", "s")
	b.run(0, "order0\norder1\norder2\n", "produce", "orders")
	id := decoded[backup](b.user, "backup").ID
	b.shows("…\n"+lost+" … (another history of it)\n"+id+" … (this one)", "backup", "list")

	elsewhere := startWithStore(t, objects)
	elsewhere.ok("backup", "verify", id)
	elsewhere.ok("restore", id)
	elsewhere.prints("order0\norder1\norder2\n", "consume", "orders", "s", "--drain")

	b.wantProblem("history has forked")
	b.fails(6, "geminga stores take-over", "backup", "prune")
	b.ok("stores", "take-over", "--yes")
	b.ok("cluster", "status")
}

func TestACloneDeletesNothingUntilItSeparates(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	original, clone := startWithStore(t, objects, offloadsSoon...), startWithStore(t, t.TempDir())
	original.ok("subscriptions", "create", "old", "s")
	original.offload("old", 1, 5)
	original.restartWith(func() {
		clone.restartWith(func() { replaceDir(t, clone.dataDir(), original.dataDir()) }, "objectStores=local=file://"+objects)
		clone.ok("topics", "delete", "old", "--yes")
		clone.fails(6, "copy of its data directories", "backup", "prune")
	})
	original.ok("subscriptions", "create", "new", "s")
	original.offload("new", 1, 5)
	clone.ok("produce", "scratch", "x")
	clone.ok("topics", "delete", "scratch", "--yes")
	clone.fails(6, "history has forked", "backup", "prune")
	// A refused prune writes nothing. The clone's first marker comes with its first poll of the store, two seconds after its start.
	testkit.AwaitTrue(t, "the original to see the clone", func() bool { return original.command("cluster", "status").Run() != nil })
	original.wantProblem("history has forked")
	clone.ok("stores", "separate")
	for _, b := range []broker{clone, original} {
		b.ok("backup", "prune")
		b.ok("cluster", "status")
	}
	original.prints(numbers(1, 5), "consume", "old", "s", "--drain")
	original.prints(numbers(1, 5), "consume", "new", "s", "--drain")
}

func TestALostObjectIsNamedAndEverythingElseComesBack(t *testing.T) {
	t.Parallel()
	const topic = "persistent://public/default/events"
	objects := t.TempDir()
	b := startWithStore(t, objects, offloadsSoon...)
	b.ok("subscriptions", "create", "events", "s")
	b.offload("events", 1, 5)
	testkit.AllSucceed(t, os.Remove(ledgerObjects(t, objects)[0]))
	b.run(0, numbers(6, 9), "produce", "events")
	b.ok("subscriptions", "create", "orders", "s")
	b.run(0, numbers(1, 3), "produce", "orders")
	testkit.WantLine(t, b.shownBy(7, "backup"), topic)
	b.wantProblem("bjects of " + topic + " are damaged or missing")

	restored := startWithStore(t, objects)
	id := decoded[backupList](restored.user, "backup", "list").Backups[0].ID
	testkit.WantLine(t, restored.shownBy(7, "restore", id), topic)
	restored.prints(numbers(1, 3), "consume", "orders", "s", "--drain")
	restored.fails(2, "add --yes", "stores", "accept-loss")
	restored.shows("Nothing is known to be lost there. …", "stores", "accept-loss", "orders", "--yes")
	restored.shows("Dropped 1 ledger.", "stores", "accept-loss", "events", "--yes")
	restored.prints(numbers(6, 9), "consume", "events", "s", "--drain")
	restored.ok("backup")
	restored.ok("cluster", "status")
}

func TestARestoredClusterAdoptsItsSourceAndMovesAway(t *testing.T) {
	t.Parallel()
	old, fresh := t.TempDir(), t.TempDir()
	source := startWithStore(t, old)
	source.ok("subscriptions", "create", "orders", "s")
	source.run(0, numbers(1, 5), "produce", "orders")
	id := decoded[backup](source.user, "backup").ID
	uuid := decoded[backupList](source.user, "backup", "list").Cluster
	source.proc.Kill()

	b := startWithStore(t, old)
	testkit.WantLine(t, b.ok("restore", id), "geminga stores adopt "+uuid)
	testkit.WantLine(t, b.ok("stores", "list"), "geminga stores adopt "+uuid)
	b.ok("stores", "adopt", uuid, "--yes")
	b.fails(2, "Add it to objectStores", "stores", "move", "local", "new", "--yes")
	b.restartWith(func() {}, "objectStores=local=file://"+old+",new=file://"+fresh)
	b.shows("Moved the store local to new: copied … and 1 backup.\nThe cluster does not need local any more. …",
		"stores", "move", "local", "new", "--yes")
	b.restartWith(func() { testkit.AllSucceed(t, os.RemoveAll(old)) }, "objectStores=new=file://"+fresh)
	b.ok("cluster", "status")
	b.ok("backup", "verify", id)
	b.prints(numbers(1, 5), "consume", "orders", "s", "--drain")

	testkit.AllSucceed(t, os.Rename(fresh, fresh+".away"))
	b.wantProblem("does not work")
	testkit.AllSucceed(t, os.Rename(fresh+".away", fresh))
}
