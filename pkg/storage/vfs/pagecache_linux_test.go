package vfs

import (
	"path/filepath"
	"testing"
)

func TestPrefetchFillsThePageCacheUpToTheEndOfTheFile(t *testing.T) {
	const size = 2 << 20
	for _, extents := range [][]Extent{
		{{size / 2, 2 * size}},
		{{100_001, 117_000}, {500_000, 500_001}, {size - 20_000, size}},
	} {
		f, err := Disk{}.Create(filepath.Join(t.TempDir(), "file"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteDirect(Aligned(size), 0); err != nil {
			t.Fatal(err)
		}
		cache := f.(PageCache)
		if cache.Cached(100 * size) {
			t.Fatal("a byte far beyond the end of the file counts as cached")
		}
		if cache.Cached(extents[0].From) {
			t.Skip("this file system caches direct writes")
		}
		cache.Prefetch(extents...)
		for _, e := range extents {
			for at := e.From; at < min(e.To, size); at += 1000 {
				if !cache.Cached(at) {
					t.Fatalf("byte %d of %v is not cached", at, extents)
				}
			}
		}
		if cache.Cached(0) {
			t.Errorf("the start of the file is cached with %v", extents)
		}
	}
}
