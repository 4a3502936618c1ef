package journal

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/testkit/simdisk"
)

// TestPassingFaultSweep has the n-th operation of a kind find no room, or no descriptor, for every n. The call at hand may be
// refused; the journal goes on.
func TestPassingFaultSweep(t *testing.T) {
	t.Parallel()
	faults := map[error][]simdisk.OpKind{
		vfs.ErrNoSpace: {
			simdisk.OpCreate, simdisk.OpRename, simdisk.OpSyncDir, simdisk.OpPreallocate, simdisk.OpWrite,
			simdisk.OpTruncate, simdisk.OpRemove,
		},
		vfs.ErrTooManyOpen: {simdisk.OpCreate, simdisk.OpOpen, simdisk.OpSyncDir},
	}
	for fault, kinds := range faults {
		for _, kind := range kinds {
			t.Run(fmt.Sprint(fault, kind), func(t *testing.T) {
				for n, hit := int64(1), true; hit; n += int64(seeds.Step()) {
					mem := simdisk.NewMem()
					inject := simdisk.NewInject(mem)
					j := mustOpen(t, testOptions(inject))
					rule := inject.FailIf(simdisk.Nth(n, simdisk.Kinds(kind)), fault)
					w := newWorkload()
					for w.step < sweepSteps {
						err := w.run(j, 1)
						if err != nil && !errors.Is(err, fault) {
							t.Fatalf("%d: %v", n, err)
						}
						if err != nil {
							w.step--
						}
						if j.Err() != nil {
							t.Fatalf("%d: %v", n, j.Err())
						}
					}
					w.check(t, j)
					known := j.Segments()
					mustClose(t, j)
					names, err := mem.List(testDir)
					must(t, err)
					for _, name := range names { // else its space would be nobody's until the next start
						if strings.HasSuffix(name, spareSuffix) && !slices.Contains(j.segs.spares, filepath.Join(testDir, name)) {
							t.Fatalf("%d: %s is forgotten", n, name)
						}
						if number, ok := parseName(name, segmentSuffix); ok && number <= known[len(known)-1] && !slices.Contains(known, number) {
							t.Fatalf("%d: %s is forgotten", n, name)
						}
					}
					select {
					case <-rule.Reached():
					default:
						hit = false
					}
					j = mustOpen(t, testOptions(mem))
					w.check(t, j)
					mustClose(t, j)
				}
			})
		}
	}
}
