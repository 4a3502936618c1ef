package storage

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// hangSyncs makes every sync of a process hang until the returned function is called.
func hangSyncs(ctx context.Context, t *testing.T, p *harness.Proc) (release func()) {
	t.Helper()
	const syncs = "fsync,fdatasync"
	strace := exec.CommandContext(ctx, "strace", "-f", "-o", os.DevNull, "-p", strconv.Itoa(p.PID()), "-e", "trace="+syncs, "-e",
		"inject="+syncs+":delay_enter=60s")
	notes := bufio.NewReader(testkit.Must[io.ReadCloser](t)(strace.StderrPipe()))
	if err := strace.Start(); err != nil {
		t.Skipf("cannot delay system calls: %v", err)
	}
	release = func() {
		_ = strace.Process.Kill()
		_ = strace.Wait()
	}
	t.Cleanup(release)
	if line, _ := notes.ReadString('\n'); !strings.Contains(line, "attached") {
		t.Skipf("cannot delay system calls: %s", line)
	}
	go func() { _, _ = io.Copy(io.Discard, notes) }()
	return release
}

// Where no other bookie can take over, a hung disk costs a pause, in the journal and in the metadata's log.
func TestHungDiskCostsAPause(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) (*harness.Proc, string){
		"standalone": func(t *testing.T) (*harness.Proc, string) {
			return testkit.StartStandalone(t, "brokerDeduplicationEnabled=true")
		},
		"single bookie": func(t *testing.T) (*harness.Proc, string) {
			c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 1, BrokerSets: []string{"brokerDeduplicationEnabled=true"}})
			return c.Bookies[0], c.URLs[0]
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := testkit.Deadline(t, time.Minute)
			p, url := start(t)
			client := testkit.NewClient(t, url)
			s := testkit.StartStream(ctx, t, client, testkit.TopicName(t), false)
			s.Progress(ctx, t, 100, "before the disk hangs")
			release := hangSyncs(ctx, t, p)
			created := make(chan error, 1)
			go func() {
				_, err := client.CreateProducer(pulsar.ProducerOptions{Topic: "meanwhile"})
				created <- err
			}()
			testkit.WaitLog(ctx, t, p, "the disk has not answered for journalWriteTimeoutSeconds")
			testkit.WaitLog(ctx, t, p, "the disk of the metadata log does not answer")
			release()
			s.Progress(ctx, t, 100, "the disk answers again")
			if err := <-created; err != nil {
				t.Errorf("a producer of a new topic: %v", err)
			}
			s.Stop()
			testkit.Verify(ctx, t, client, s.Log)
		})
	}
}

func TestHungDiskEndsOneOfThreeBookies(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 1, BrokerSets: []string{"brokerDeduplicationEnabled=true"}})
	client := testkit.NewClient(t, c.URLs[0])
	s := testkit.StartStream(ctx, t, client, testkit.TopicName(t), false)
	s.Progress(ctx, t, 100, "before the disk hangs")
	hung := c.Bookies[0]
	release := hangSyncs(ctx, t, hung)
	testkit.WaitLog(ctx, t, hung, "bookie failed")
	release()
	if code := testkit.Must[int](t)(hung.Exited(ctx)); code == 0 || !strings.Contains(hung.Tail(2), "journalWriteTimeoutSeconds") {
		t.Errorf("exit code %d: %s", code, hung.Tail(2))
	}
	s.Progress(ctx, t, 100, "without that bookie")
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
}
