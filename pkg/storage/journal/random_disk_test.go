package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/simdisk"
)

// flaky is a disk on which files cannot be opened, made, named or removed now and then, while w.faults says so: nobody looks at
// the journal then.
func (w *random) flaky() vfs.FS {
	rng := rand.New(rand.NewPCG(w.rng.Uint64(), 1)) // under the lock of the rules
	often := 1 + w.rng.IntN(10)
	rule := func(kinds ...simdisk.OpKind) func(simdisk.Op) bool {
		match := simdisk.Kinds(kinds...)
		return func(op simdisk.Op) bool { return w.faults.Load() && match(op) && rng.IntN(4*often) == 0 }
	}
	inject := simdisk.NewInject(w.mem)
	inject.FailIf(rule(simdisk.OpOpen, simdisk.OpCreate, simdisk.OpSyncDir), vfs.ErrTooManyOpen)
	inject.FailIf(rule(simdisk.OpCreate, simdisk.OpRename, simdisk.OpPreallocate), vfs.ErrNoSpace)
	inject.FailIf(rule(simdisk.OpRemove, simdisk.OpRename, simdisk.OpSyncDir, simdisk.OpSize, simdisk.OpTruncate, simdisk.OpClose),
		nil)
	return inject
}

// faulty says whether an error is one that a bad disk explains. A file exists already if it could not be removed after another
// fault.
func (w *random) faulty(err error) bool {
	return w.bad && (errors.Is(err, ErrNoSpace) || errors.Is(err, vfs.ErrNoSpace) ||
		errors.Is(err, vfs.ErrTooManyOpen) || errors.Is(err, simdisk.ErrInjected) || errors.Is(err, fs.ErrExist))
}

// TestRandomKills has processes die while power stays. Then all is there that was written, also without Options.SyncData, which
// each start sets anew.
func TestRandomKills(t *testing.T) {
	t.Parallel()
	for seed := range runs(60) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			w := newRandom(t, seed)
			w.killed = true
			w.run()
		})
	}
}

// asSeen returns a copy of what a disk and the page cache hold.
func asSeen(t *testing.T, mem *simdisk.Mem) *simdisk.Mem {
	t.Helper()
	names, err := mem.List(testDir)
	must(t, err)
	for _, name := range names {
		f, err := mem.Open(filepath.Join(testDir, name))
		if errors.Is(err, fs.ErrNotExist) { // the preparer goes on meanwhile
			continue
		}
		must(t, err)
		must(t, f.SyncData())
		must(t, f.Close())
	}
	must(t, mem.SyncDir(testDir))
	return mem.Crash(0)
}
