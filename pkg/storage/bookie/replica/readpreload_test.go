package replica

import (
	"fmt"
	"path"
	"strings"
	"sync"
	"testing"

	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
)

const pageLen = 4096

type page struct {
	file   string
	number int64
}

type diskUse struct{ waits, bytes, looks int }

// cachingFS gives the journal's files a page cache without read-ahead, and counts what that asks of the disk.
type cachingFS struct {
	vfs.FS
	mu    sync.Mutex
	pages map[page]bool
	used  diskUse
}

type cachingFile struct {
	vfs.File
	fs   *cachingFS
	name string
}

func (c *cachingFS) Open(name string) (vfs.File, error) {
	f, err := c.FS.Open(name)
	if err != nil || path.Ext(name) != ".seg" {
		return f, err
	}
	return cachingFile{f, c, name}, nil
}

// takeUse returns what was used since the last call.
func (c *cachingFS) takeUse(evict bool) (used diskUse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if evict {
		clear(c.pages)
	}
	used, c.used = c.used, diskUse{}
	return used
}

func (f cachingFile) ReadAt(b []byte, off int64) (int, error) {
	f.Prefetch(vfs.Extent{From: off, To: off + int64(len(b))})
	return f.File.ReadAt(b, off)
}

func (f cachingFile) Cached(off int64) bool {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.fs.used.looks++
	return f.fs.pages[page{f.name, off / pageLen}]
}

func (f cachingFile) Prefetch(extents ...vfs.Extent) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	before := len(f.fs.pages)
	for _, e := range extents {
		for number := e.From / pageLen; number*pageLen < e.To; number++ {
			f.fs.pages[page{f.name, number}] = true
		}
	}
	if loaded := len(f.fs.pages) - before; loaded > 0 {
		f.fs.used.waits++
		f.fs.used.bytes += loaded * pageLen
	}
}

func TestAColdLedgerIsReadInFewRequestsAndWithoutTheOthers(t *testing.T) {
	const entries = 128
	for name, c := range map[string]struct{ size, between int }{
		"batches among others": {16 << 10, 64 << 10}, "small entries among others": {100, 32 << 10}, "small entries alone": {3000, 1},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			disk := &cachingFS{pages: map[page]bool{}}
			s := newSolo(t, func(o *settings.Options) { disk.FS, o.FS = o.FS, disk })
			s.create(7)
			s.create(8)
			var want []string
			for i := range ledger.EntryID(entries) {
				want = append(want, fmt.Sprint(i, strings.Repeat("x", c.size)))
				s.propose(storagetest.Append(7, 1, i, want[i]))
				s.propose(storagetest.Append(8, 1, i, strings.Repeat("y", c.between)))
			}
			s.restart()
			disk.takeUse(true)
			s.serves(7, want)
			if cold := disk.takeUse(false); cold.waits == 0 || cold.waits > entries/8 || cold.bytes > entries*(c.size+2*pageLen) {
				t.Errorf("the first reading has used %+v", cold)
			}
			s.serves(7, want)
			if warm := disk.takeUse(false); warm.looks > entries/16 {
				t.Errorf("the second reading has used %+v", warm)
			}
		})
	}
}
