package bookie

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
)

// journalFiles lists the journal of a bookie.
func (c *cluster) journalFiles(id string) (dir string, names []string) {
	c.t.Helper()
	dir = filepath.Join(c.nodes[id].data, "journal")
	names, err := c.nodes[id].disk.List(dir)
	if err != nil {
		c.t.Fatal(err)
	}
	return dir, names
}

// tearEnd makes the last page of the journal of a bookie unreadable, as if power had been lost while it was written.
func (c *cluster) tearEnd(id string) {
	c.t.Helper()
	b := c.nodes[id]
	dir, names := c.journalFiles(id)
	c.removeFiles(id, dir, ".sum")
	used := func(name string) int64 {
		f, err := b.disk.Open(filepath.Join(dir, name))
		if err != nil {
			c.t.Fatal(err)
		}
		size, _ := f.Size()
		all := make([]byte, size)
		_, _ = f.ReadAt(all, 0)
		return int64(len(bytes.TrimRight(all, "\x00")))
	}
	slices.Reverse(names)
	newest := names[slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, ".seg") && used(name) > 0 })]
	page := (used(newest) - 1) / 4096 * 4096
	b.fs.FailIf(func(op simdisk.Op) bool { return op.Touches(newest, page, page+4096) }, vfs.ErrUnreadable)
}

// A loss of power may leave a sector that cannot be read where the journal ends, and nobody can tell what was there. The bookie
// starts when its groups can do without it, and has all from them again; it does not as long as they may need what is here.
func TestUnreadableEndOfTheJournal(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		victim, others := c.follower()
		c.fill(1, 7, 20)
		c.holds(victim, 1, 7, 20)
		c.stop(victim)
		c.tearEnd(victim)
		c.stop(others[0])
		if _, err := Open(t.Context(), c.options(c.nodes[victim], c.listen(c.nodes[victim].addr))); !errors.Is(err, vfs.ErrUnreadable) {
			t.Fatalf("started though it may be needed: %v", err)
		}
		c.startReady(others[0])
		c.eventually("it starts", func() bool { // whoever leads when it asks may not be ready yet
			b, err := Open(context.Background(), c.options(c.nodes[victim], c.listen(c.nodes[victim].addr)))
			c.nodes[victim].Bookie = b
			return err == nil
		})
		c.ready(victim)
		c.holds(victim, 1, 7, 20)
		if err := c.nodes[victim].journal.Group(1).Damaged(); errors.Is(err, journal.ErrCorrupt) {
			t.Error(err)
		}
	})
}

// A bookie whose journal is gone, while its identity is still there, does not begin another one: its replicas would vote
// again in terms in which they have voted, and count for entries that they do not have.
func TestLostJournalIsNotBegunAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		b := c.nodes["a"]
		c.create(7)
		c.restartFresh("a") // with the journal it starts again
		c.stop("a")

		c.removeFiles("a", "/data/journal", "")
		for range 2 { // the refusal leaves nothing behind that would pass for a journal
			l := c.listen(b.addr)
			_, err := Open(context.Background(), c.options(b, l))
			if !errors.Is(err, fault.ErrDamaged) || !strings.Contains(err.Error(), "new id") {
				t.Errorf("without its journal: %v", err)
			}
		}
	})
}

// cutEnd takes away what the journal of a bookie that does not run had written last, as a broken disk or file system may.
func (c *cluster) cutEnd(id string) {
	c.t.Helper()
	b := c.nodes[id]
	dir, names := c.journalFiles(id)
	newest := ""
	for _, name := range names {
		if strings.HasSuffix(name, ".sum") { // it says that the segment was in use
			newest = strings.TrimSuffix(name, ".sum") + ".seg"
		}
	}
	f, err := b.disk.Open(filepath.Join(dir, newest))
	if err == nil {
		err = f.Truncate(512)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// A bookie whose journal has lost something once does not know of which groups, and gets from others what it may have had of
// them. It has had nothing of a group that is created later: where most replicas come to such bookies, there would be nobody to
// ask, ever.
func TestGroupsAreCreatedAfterDamage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.LedgerGroupsPerBookie = 1 })
		for _, id := range []string{"a", "b", "c"} {
			c.stop(id)
			c.cutEnd(id)
			c.start(id, nil)
			c.eventually("it has all its replicas again", func() bool {
				all := c.nodes[id].groups.All()
				return len(all) == 3 && c.nodes[id].journal.Group(77).Damaged() != nil
			})
			for g := range ledger.GroupID(3) {
				c.leader(g + 1)
			}
		}
		c.join("d")
		c.leader(4)
	})
}

// removeFiles removes the files of a directory that end with a suffix.
func (c *cluster) removeFiles(id, dir, suffix string) {
	c.t.Helper()
	disk := c.nodes[id].disk
	names, err := disk.List(dir)
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			err = errors.Join(err, disk.Remove(filepath.Join(dir, name)))
		}
	}
	if err != nil {
		c.t.Fatal(err)
	}
}
