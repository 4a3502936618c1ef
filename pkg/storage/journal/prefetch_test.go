package journal

import (
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

// The journal holds batches of 16 KiB of all partitions in turn. A consumer takes 64 of a partition at a time.
func TestWindowsArePrefetchedOnlyIfMuchOfThemIsRead(t *testing.T) {
	const batch, windows = 16 << 10, 2000
	for _, want := range []struct{ partitions, read, least, most int }{
		{1, 1, 1990, 2000}, {10, 10, 1990, 2000}, {100, 100, 1940, 2000}, {10, 3, 1900, 2000}, {10, 1, 0, 0}, {100, 1, 0, 0},
		{100, 10, 0, 800},
	} {
		var p prefetcher
		loads := 0
		for first := 0; first < windows*windowLen/batch; first += 64 * want.partitions {
			for i := range 64 * want.read {
				offset := int64(first+i/64+i%64*want.partitions) * batch
				p.before(window{1, offset - offset%windowLen}, batch, func() { loads++ })
			}
		}
		if loads < want.least || loads > want.most || len(p.known) > maxWindows {
			t.Errorf("%d windows were loaded and %d are remembered, want %+v", loads, len(p.known), want)
		}
	}
}

func TestALaterReaderDoesNotInheritTheCreditOfAnEarlierOne(t *testing.T) {
	for pause, want := range map[time.Duration]bool{time.Second: true, time.Minute: false} {
		bubble.Test(t, func(t *testing.T) {
			var p prefetcher
			for i := range int64(10) {
				p.before(window{1, i * windowLen}, windowLen, func() {})
			}
			<-time.After(pause)
			loaded := false
			p.before(window{2, 0}, 1, func() { loaded = true })
			if loaded != want {
				t.Errorf("after %v, the window is loaded: %v", pause, loaded)
			}
		})
	}
}
