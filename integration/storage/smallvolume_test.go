package storage

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// With its default settings, a bookie fits into a small volume, is named before it is full, and recovers when its data is deleted.
func TestBookieOnASmallVolume(t *testing.T) {
	t.Parallel()
	ctx, dir := testkit.Deadline(t, 2*time.Minute), testkit.WorkDir(t)
	testkit.MountSmall(t, filepath.Join(dir, "bookie-1"), "200m")
	c := testkit.StartCluster(t, harness.Options{Dir: dir, Bookies: 1, Brokers: 1})
	geminga := func(input string, args ...string) (string, error) {
		cmd := exec.CommandContext(ctx, filepath.Join(*testkit.BinDir, "geminga"), append(args, "--url=http://"+c.Brokers[0].HTTP)...)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	must := func(input string, args ...string) {
		t.Helper()
		if out, err := geminga(input, args...); err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
	}
	shows := func(pattern string) {
		t.Helper()
		wait, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		for tick := time.Tick(200 * time.Millisecond); ; <-tick {
			if out, _ := geminga("", "cluster", "status"); regexp.MustCompile(pattern).MatchString(out) {
				return
			} else if wait.Err() != nil {
				t.Fatalf("the status lacks %s:\n%s", pattern, out)
			}
		}
	}
	megabytes := func(n int) string { return strings.Repeat(strings.Repeat("x", 50_000)+"\n", 20*n) }

	must("", "produce", "t", "first")
	must("", "consume", "t", "keeps", "--count=1")
	must(megabytes(105), "produce", "t")
	shows(`(?s)bookie-1 +writable [^\n]* 10\d\.\d MiB .*Warning: bookie bookie-1 has only \d+ MiB`)
	if _, err := geminga(megabytes(100), "produce", "t", "--timeout=1s"); err == nil {
		t.Fatal("the volume took more than its size")
	}
	shows(`bookie-1 +read-only`)
	must("", "topics", "delete", "t", "--force", "--yes")
	shows(`bookie-1 +writable`)
	must("", "produce", "u", "again")
}
