//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing/synctest"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/ledger"
)

// The rule on space, for a cluster at rest: stats and limits report what the bookies hold, and neither a bookie nor the store keeps a
// message that no topic has. The month adds that the policies bound it. The size of a compacted ledger is not compared.

var (
	reachedAudit     = newPath("space: a ledger has the size that its topic reports")
	reachedOffloaded = newPath("space: a ledger is only in the object store")
	reachedEmpty     = newPath("space: nothing is left of deleted topics")
)

// messageText is in every value that streams and teams send.
var messageText = regexp.MustCompile(`client-\d+/\d+ |(red|blue|green|amber)\d{5}`)

// heldLedger is one as a bookie's disk has it.
type heldLedger struct {
	ledger.State
	sample string // from a message in it; empty if it has none, as that of a cursor
}

// ledgersOnDisk reads a copy of a running bookie's disk.
func (d *daemon) ledgersOnDisk(ctx context.Context) (map[int64]heldLedger, error) {
	synctest.Wait()
	metadata := filepath.Join(d.cluster.dir, "copy")
	defer os.RemoveAll(metadata)
	must(os.CopyFS(metadata, os.DirFS(filepath.Join(d.data, "metadata"))))
	d.mu.Lock()
	disk := d.disk.Crash(0)
	d.mu.Unlock()
	dir, err := offline.Open(ctx, offline.Options{DataDir: d.data, MetadataDir: metadata, FS: disk})
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	all, _, err := dir.Ledgers(ctx)
	held := map[int64]heldLedger{}
	for _, l := range all {
		var sample string
		if l.Last >= 0 {
			_, dumpErr := dir.Dump(ctx, offline.DumpRange{Ledger: l.ID, Last: min(l.Last, 2)}, func(e *offline.DumpedEntry) error {
				sample = max(sample, string(messageText.Find(e.Payload)))
				return e.Err
			})
			err = errors.Join(err, dumpErr)
		}
		held[int64(l.ID)] = heldLedger{l.State, sample}
	}
	return held, err
}

// auditor checks the rule. Each check is repeated until it holds, since trimming and measuring go on in the background.
type auditor struct{ *actor }

func (a auditor) client() *adminclient.Client {
	return a.rest(pick(a.actor, a.brokers()...), superuser)
}

func (a auditor) topics() (all []adminclient.Topic) {
	a.retry(func(ctx context.Context) error {
		list, err := a.client().TopicSummaries(ctx, adminclient.Filter{Fresh: true})
		all = nil
		for _, t := range list.Items {
			name, scalable, bad := naming.ParseAnyName(t.Name)
			a.must(bad)
			if scalable {
				name.Domain = naming.Scalable
			}
			if name.Tenant != "pulsar" {
				all = append(all, adminclient.Topic{Name: name, Partitions: t.Partitions})
			}
		}
		return err
	})
	return all
}

// storageBytes returns what the lists of topics show, which open none.
func (a auditor) storageBytes(ctx context.Context, ns naming.NamespaceName) (byTopic map[string]int64, sum int64, _ error) {
	list, err := a.client().TopicSummaries(ctx, adminclient.Filter{Namespace: ns.String(), Fresh: true})
	byTopic = map[string]int64{}
	for _, t := range list.Items {
		byTopic[t.Name] = t.StorageBytes
		sum += t.StorageBytes
		if t.Incomplete {
			err = fmt.Errorf("the size of %s is not known", t.Name)
		}
	}
	return byTopic, sum, err
}

func (a auditor) compareLimit(ns naming.NamespaceName) {
	defer a.begin("compare what the limit of %s counts with its topics", ns.Tenant)()
	defer a.limit(ns.Tenant, policy.StoredBytes, policy.MaxLimit)()
	a.retry(func(ctx context.Context) error {
		status, err := a.client().TenantLimits(ctx, ns.Tenant)
		if err != nil {
			return err
		}
		_, sum, err := a.storageBytes(ctx, ns)
		if counted := status.Use[policy.StoredBytes]; err == nil && counted != sum {
			return fmt.Errorf("the limit counts %d bytes, and the topics have %d", counted, sum)
		}
		return err
	})
}

type listedLedger struct {
	LedgerID, Entries, Size int64
	Offloaded               bool
}

// ledgersOf opens a partition, and returns its ledgers, the compacted one, and the size that its stats show.
func (a auditor) ledgersOf(ctx context.Context, name naming.TopicName) (_ []listedLedger, compacted, size int64, _ error) {
	var stats struct {
		TotalSize, CurrentLedgerSize, CurrentLedgerEntries int64
		Ledgers                                            []listedLedger
		CompactedLedger                                    listedLedger
	}
	err := a.client().Do(ctx, http.MethodGet, adminclient.TopicPath(name)+"/internalStats", nil, &stats)
	if adminclient.IsNotFound(err) { // it has been deleted as inactive
		return nil, -1, 0, nil
	}
	if n := len(stats.Ledgers); n > 0 && stats.Ledgers[n-1].Entries == 0 {
		stats.Ledgers[n-1].Entries, stats.Ledgers[n-1].Size = stats.CurrentLedgerEntries, stats.CurrentLedgerSize
	}
	return stats.Ledgers, stats.CompactedLedger.LedgerID, stats.TotalSize, err
}

// compareLedgers looks at the disk of one bookie. With three of them, each has every ledger.
func (a auditor) compareLedgers() {
	bookie, topics := pick(a.actor, a.bookies()...), a.topics()
	defer a.begin("compare the topics' ledgers with the disk of %s", bookie.name)()
	a.retry(func(ctx context.Context) error {
		held, err := bookie.ledgersOnDisk(ctx)
		for _, t := range topics {
			if err == nil {
				err = a.compareTopic(ctx, t, held)
			}
		}
		if err != nil {
			return err
		}
		for id, l := range held {
			// An orphan has never been listed, and has only what was in flight when its broker died (decision 022).
			if l.sample != "" && l.Closed {
				return fmt.Errorf("%s keeps the ledger %d with %q, which no topic has: %+v", bookie.name, id, l.sample, l.State)
			}
		}
		return nil
	})
}

// compareTopic removes the topic's ledgers from held.
func (a auditor) compareTopic(ctx context.Context, t adminclient.Topic, held map[int64]heldLedger) error {
	shown, _, err := a.storageBytes(ctx, t.Name.NamespaceName())
	if err != nil {
		return err
	}
	var sum int64
	for _, name := range a.partsOf(t) {
		ledgers, compacted, size, err := a.ledgersOf(ctx, name)
		if err != nil {
			return err
		}
		sum += size
		for _, l := range ledgers {
			size -= l.Size
			switch onDisk, found := held[l.LedgerID]; {
			case !found && l.Offloaded:
				a.reach(reachedOffloaded)
			case l.Entries == 0:
			case int64(onDisk.Last)+1 != l.Entries || onDisk.Bytes < l.Size || onDisk.Summed == onDisk.Last && onDisk.Bytes != l.Size:
				return fmt.Errorf("%s lists %+v, and the bookie has %+v", name.Local, l, onDisk)
			default:
				a.reach(reachedAudit)
			}
			delete(held, l.LedgerID)
		}
		delete(held, compacted)
		if size != 0 {
			return fmt.Errorf("the size of %s differs from that of its ledgers by %d: %+v", name.Local, size, ledgers)
		}
	}
	if size := shown[t.Name.String()]; size != sum {
		return fmt.Errorf("the list of topics shows %d bytes for %s, and its ledgers have %d", size, t.Name.Local, sum)
	}
	return nil
}

// deleteEverything leaves no message on a bookie or in the store.
func (a auditor) deleteEverything() {
	for _, t := range a.topics() {
		end := a.begin("delete %s", t.Name)
		if t.Name.Domain == naming.Scalable {
			a.request(http.MethodDelete, adminclient.ScalablePath(t.Name)+"?force=true", nil, http.StatusNotFound)
		} else {
			a.administer(func(ctx context.Context, c *adminclient.Client) error { return c.DeleteTopic(ctx, t, true) }, http.StatusNotFound)
		}
		end()
	}
	for _, b := range a.backups() {
		a.runJob(adminclient.BackupRequest{Kind: "prune", Backup: b.ID}, "")
	}
	a.compareLedgers()
	defer a.begin("wait until the store has no message")()
	a.retry(func(ctx context.Context) error {
		for _, key := range a.objects.Keys("") {
			if body, err := a.objects.Get(ctx, key, 0, 0); err == nil && messageText.Match(sure(io.ReadAll(body))) {
				return fmt.Errorf("the store keeps %s", key)
			}
		}
		return nil
	})
	a.reach(reachedEmpty)
}

func (a auditor) backups() (all []adminclient.Backup) {
	a.administer(func(ctx context.Context, c *adminclient.Client) error {
		list, err := c.Backups(ctx, "")
		all = list.Backups
		return err
	})
	return all
}
