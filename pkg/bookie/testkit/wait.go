package testkit

import (
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"go.uber.org/goleak"

	"geminga/pkg/vfs"
)

// Patience is how long a test waits for an event.
const Patience = 60 * time.Second

// Eventually waits until cond holds.
func Eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	deadline := time.After(Patience)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !cond() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("did not come true: %s", what)
		}
	}
}

// Logger discards, unless BOOKIE_TEST_LOG names a level of slog.
func Logger(t testing.TB) *slog.Logger {
	w := io.Discard
	if os.Getenv("BOOKIE_TEST_LOG") != "" {
		w = os.Stderr
	}
	level, _ := strconv.Atoi(os.Getenv("BOOKIE_TEST_LOG"))
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.Level(level)})).With("test", t.Name())
}

// FlipByte damages a file.
func FlipByte(t *testing.T, f vfs.File, at int64, bit byte) {
	t.Helper()
	var b [1]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= bit
	if _, err := f.WriteAt(b[:], at); err != nil {
		t.Fatal(err)
	}
}

// WantSlice fails the test unless the slices are equal.
func WantSlice(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("%s: %q, want %q", what, got, want)
	}
}

// Main runs the tests of a package and fails if they leave a goroutine, other than one whose future raft dropped when it stopped.
func Main(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*deferError).Error"))
}
