package serving_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

// logFile returns a logger, and a function that counts a text in what has been logged.
func logFile(t *testing.T) (*slog.Logger, func(string) int) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	brokertest.Steps(t, err, nil)
	t.Cleanup(func() { _ = file.Close() })
	return slog.New(slog.NewTextHandler(file, nil)), func(text string) int {
		all, err := os.ReadFile(file.Name())
		brokertest.Steps(t, err, nil)
		return strings.Count(string(all), text)
	}
}

func blockExecutor(release chan struct{}) { <-release }

func TestStuckTopicsAreReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log, count := logFile(t)
		cluster := bookietest.New(bookietest.Options{})
		t.Cleanup(cluster.Close)
		s := brokertest.StartOn(t, cluster, brokertest.InBubble, brokertest.OneBundle, func(o *brokertest.Options) { o.Logger = log })
		name := brokertest.Parse(t, brokertest.Name(1))
		b, err := s.Services().Lookups.Acquire(t.Context(), name)
		brokertest.Steps(t, err, nil)
		open := func(done func(error)) { s.Topics.Open(name, b, func(_ *serving.Loaded, err error) { done(err) }) }
		stuck := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if n, warnings := s.Topics.Stuck.Count(), s.Topics.Stuck.Warnings(); n != want || len(warnings) != want {
				t.Errorf("%s: %d topics are stuck, with the warnings %q", when, n, warnings)
			}
		}
		hang := func(step string, work func(done func(error))) {
			release, result := make(chan struct{}), make(chan error, 1)
			s.Topics.TopicPool.For(name.String()).PostFunc(func() { blockExecutor(release) })
			work(func(err error) { result <- err })
			time.Sleep(119 * time.Second)
			stuck("shortly before the limit of "+step, 0)
			time.Sleep(5 * time.Minute)
			stuck(step, 1)
			if n := count(`msg="topic is stuck" topic=` + name.String() + " step=" + step); n != 1 {
				t.Errorf("%s is logged %d times", step, n)
			}
			close(release)
			brokertest.Steps(t, <-result, nil)
			stuck("after "+step, 0)
		}
		hang(`"opening`, open)
		hang("closing", func(done func(error)) { s.Topics.Unload(s.Topics.Serving(name.String()), done) })
		hang(`"being deleted`, func(done func(error)) { s.Topics.ForceDelete(name, b, done) })
		if stacks, ends := count("serving_test.blockExecutor"), count("no longer stuck"); stacks != 1 || ends != 3 {
			t.Errorf("the log has the stack of the blocked executor %d times, and %d recoveries", stacks, ends)
		}
		brokertest.Steps(t, jobs.AwaitErr(t.Context(), "open", open), nil)
		time.Sleep(5 * time.Minute)
		stuck("with a topic that serves", 0)
	})
}

func TestLoggedStacksAreBounded(t *testing.T) {
	log, count := logFile(t)
	serving.LogStacks(log, "900 common\n\n5 usual\n\n1 rare\n\n", 15)
	if count("rare") != 1 || count("usual") != 1 || count("common") != 0 || count(`left out" count=1`) != 1 {
		t.Error("the rare stacks are not kept, or the rest is not counted")
	}
}
