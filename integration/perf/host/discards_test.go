package host

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestDiscardedSectors(t *testing.T) {
	file := t.TempDir() + "/stat"
	if err := os.WriteFile(file, []byte("  1  2 3 4 5 6 7 8 9 10 11 12 13   6144 15 16 17\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := Disk(file).DiscardedMiB(); got != 3 {
		t.Error(got)
	}
}

func TestSettleOutlastsDiscardsUpToALimit(t *testing.T) {
	for busy, want := range map[time.Duration]time.Duration{0: 0, 2 * time.Second: 2 * time.Second, time.Hour: 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			settle(t.Context(), func() float64 { return 7 + 1000*min(time.Since(start), busy).Seconds() })
			if got := time.Since(start); got < want || got > want+300*time.Millisecond {
				t.Errorf("busy for %v: waited %v", busy, got)
			}
		})
	}
}
