package storagetest

import (
	"context"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"go.uber.org/goleak"

	"geminga/pkg/sys/jobs"
)

// Patience is how long a test waits for an event.
const Patience = 60 * time.Second

// Eventually waits until cond holds.
func Eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if jobs.While(ctx, 5*time.Millisecond, func() bool { return !cond() }) != nil {
		t.Fatalf("did not come true: %s", what)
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

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
