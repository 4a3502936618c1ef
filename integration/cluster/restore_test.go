package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
)

// savedBank is a backup, with what it must have and what it may have.
type savedBank struct {
	backup, earlierBackup string
	transfers             []transfer
	commits               map[string]int
	audits                int
	orders                orderRange
}

// TestBankAcrossRestores has one bank work on while its cluster loses all disks again and again. Only the object store stays.
func TestBankAcrossRestores(t *testing.T) {
	t.Parallel()
	store := "objectStores=vault=file://" + testkit.WorkDir(t)
	var saved *savedBank
	for round := 0; round <= *testkit.Restores && !t.Failed(); round++ {
		t.Run(fmt.Sprint("cluster ", round), func(t *testing.T) {
			ctx := testkit.Deadline(t, 5*time.Minute)
			b, c := newBankOn(ctx, t, round, store)
			if saved == nil {
				b.open(ctx)
			} else {
				b.restore(ctx, saved, saved.backup)
				if len(b.findings) > 0 {
					t.Fatal(strings.Join(b.findings, "\n"))
				}
				b.forgetLostTransfers()
				b.startTellers(ctx)
			}
			saved = b.workAndSave(ctx, c, round)
		})
	}
	if t.Failed() {
		return
	}
	t.Run("control: an earlier backup", func(t *testing.T) {
		ctx := testkit.Deadline(t, 5*time.Minute)
		b, _ := newBankOn(ctx, t, 1, store)
		b.restore(ctx, saved, saved.earlierBackup)
		if !slices.ContainsFunc(b.findings, func(f string) bool { return strings.Contains(f, "misses transfer") }) {
			t.Errorf("the findings are %q", b.findings)
		}
	})
}

// newBankOn starts an empty cluster, or in odd rounds a standalone, for which it returns no cluster. Two of three offload.
func newBankOn(ctx context.Context, t *testing.T, round int, store string) (*bank, *harness.Cluster) {
	b := &bank{t: t, name: "bank"}
	settings := func() []string {
		seed, sets := bankSettings(t)
		b.seeds = append(b.seeds, seed)
		return append(sets, store, "backupIntervalSeconds=2", "objectStoreCollectIntervalSeconds=3", "retentionCheckIntervalInSeconds=1",
			"managedLedgerMaxEntriesPerLedger=100", "managedLedgerMinLedgerRolloverTimeMinutes=0", "managedLedgerOffloadDeletionLagMs=0",
			fmt.Sprint("managedLedgerOffloadAutoTriggerSizeThresholdBytes=", []int{0, 0, -1}[round%3]))
	}
	if round%2 == 1 {
		b.broker, b.url = testkit.StartStandalone(t, settings()...)
		return b, nil
	}
	c := testkit.StartCluster(t, harness.Options{Bookies: 3})
	for range 2 {
		p := testkit.Must[*harness.Proc](t)(c.NewBroker(settings()...))
		c.Brokers = append(c.Brokers, p)
		testkit.Restart(ctx, t, p)
	}
	testkit.AwaitBrokers(t, c)
	b.url, b.broker = "pulsar://"+strings.ReplaceAll(strings.Join(c.URLs, ","), "pulsar://", ""), c.Brokers[0]
	return b, c
}

func (b *bank) job(ctx context.Context, kind, backup string) string {
	b.t.Helper()
	began := time.Now()
	done, err := testkit.BackupJob(ctx, b.broker, adminclient.BackupRequest{Kind: kind, Backup: backup})
	testkit.AllSucceed(b.t, err)
	b.t.Logf("%s %s: %v", kind, done.Backup.ID, testkit.Round(time.Since(began)))
	return done.Backup.ID
}

// workAndSave takes the last backup while the tellers are at work. In the campaign a broker is killed before some.
func (b *bank) workAndSave(ctx context.Context, c *harness.Cluster, round int) *savedBank {
	b.awaitCommits(ctx, 5)
	saved := &savedBank{earlierBackup: b.job(ctx, "backup", "")}
	if round > 0 && round%4 == 0 {
		c.Brokers[1].Kill()
		testkit.Restart(ctx, b.t, c.Brokers[1])
	}
	testkit.Wait(ctx, time.Duration(testkit.Sizes(1, 5))*time.Second)
	b.awaitCommits(ctx, 5)
	var before []transfer
	b.locked(func() { before, saved.orders = slices.Clone(b.transfers), b.orders })
	saved.backup = b.job(ctx, "backup", "")
	b.awaitCommits(ctx, 1)
	b.close()
	b.working.Wait()
	b.locked(func() {
		saved.transfers, saved.commits, saved.audits = slices.Clone(b.transfers), maps.Clone(b.commits), b.audits
		saved.orders.next = b.orders.next
		if len(b.findings) > 0 {
			b.t.Error(strings.Join(b.findings, "\n"))
		}
	})
	for i := range saved.transfers {
		if t := &saved.transfers[i]; t.outcome == committed && (i >= len(before) || before[i].outcome != committed) {
			t.outcome = uncertain
		}
	}
	b.t.Logf("%d transfers so far; commits: %v", len(saved.transfers)-1, saved.commits)
	return saved
}

// restore brings a backup back, and audits it against the saved books.
func (b *bank) restore(ctx context.Context, saved *savedBank, backup string) {
	b.job(ctx, "restore", backup)
	b.books = &books{transfers: slices.Clone(saved.transfers), commits: maps.Clone(saved.commits), audits: saved.audits}
	b.orders, b.close = saved.orders, func() {}
	b.connect(ctx)
	b.settle(ctx)
}

// forgetLostTransfers decides the uncertain ones by what the restored cluster has. One that it lacks must never appear.
func (b *bank) forgetLostTransfers() {
	b.locked(func() {
		for i := range b.transfers {
			b.transfers[i].outcome = underWay
			if len(b.auditors[0].legs[i]) > 0 {
				b.transfers[i].outcome = committed
			}
		}
		b.orders.first, b.orders.stored, b.ordersTaken = b.orders.next, b.orders.next, b.orders.next
	})
}
