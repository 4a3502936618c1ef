package sharedbuf

import (
	"testing"

	"geminga/pkg/sys/invariant"
)

func TestSizes(t *testing.T) {
	for size := 0; size < 4<<20; size += 1 + size/7 {
		b := Get(size)
		if n := len(b.Bytes()); n < size || n > max(128, size+size/4) {
			t.Errorf("%d bytes for %d", n, size)
		}
		b.Release()
	}
}

func TestBytesLastUntilTheLastRelease(t *testing.T) {
	b := Get(1000)
	b.Bytes()[0] = 1
	b.Retain()
	b.Release()
	if other := Get(1000); other == b || b.Bytes()[0] != 1 {
		t.Fatal("a buffer with a reference was given up")
	}
	b.Release()
	defer func() {
		if _, ok := recover().(invariant.Violation); !ok {
			t.Error("a buffer without references was retained")
		}
	}()
	b.Retain()
}
