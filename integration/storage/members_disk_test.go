package storage

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// TestMembersDisksFull fills the disk of the bookie that leads the metadata, to the last byte: the others go on, with messages
// and with new topics. Then it fills the disks of all three: none dies, none takes entries, and the full ones start again when
// they are killed. When there is room everything goes on by itself, and every message with a receipt is read once, in order.
func TestMembersDisksFull(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 5*time.Minute)
	dir := testkit.WorkDir(t)
	disk := func(id string) string { return filepath.Join(dir, id) }
	for i := range 3 {
		testkit.MountSmall(t, disk(fmt.Sprintf("bookie-%d", i+1)), "512m")
	}
	c := testkit.StartCluster(t, harness.Options{
		Dir: dir, Bookies: 3, Brokers: 1, BookieSets: []string{"minFreeSpaceMB=32", "journalMaxSizeMB=16"},
		BrokerSets: []string{"brokerDeduplicationEnabled=true"},
	})
	client := testkit.NewClient(t, c.URLs[0])
	s := testkit.StartStream(ctx, t, client, testkit.TopicName(t), false)
	s.Progress(ctx, t, 500, "before a disk is full")
	newTopic := func(name string) {
		t.Helper()
		producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: testkit.TopicName(t) + name}))
		defer producer.Close()
		testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte(name)}))
	}

	lead := testkit.Must[string](t)(harness.MetadataLeader(ctx, c.Bookies))
	at := slices.IndexFunc(c.Bookies, func(p *harness.Proc) bool { return p.Name == lead })
	filler := func(p *harness.Proc) string { return filepath.Join(disk(p.Name), "somebody-elses") }
	testkit.FillDisk(t, filler(c.Bookies[at]))
	testkit.AwaitReadOnly(ctx, t, c.Bookies[at])
	t.Logf("the disk of %s, which leads the metadata, is full; publishing after %v", lead,
		s.Progress(ctx, t, 2000, "one disk is full"))
	newTopic("-one")

	for _, p := range c.Bookies {
		if p != c.Bookies[at] {
			testkit.FillDisk(t, filler(p))
		}
		testkit.AwaitReadOnly(ctx, t, p)
	}
	t.Log("all disks are full; killing the bookies")
	for _, p := range c.Bookies {
		p.Kill()
	}
	// The first may have used up its reserve and missed entries. It says so then, and cannot fetch them before it has room.
	if err := c.Bookies[at].Start(); err != nil {
		t.Fatal(err)
	}
	testkit.StartOnFullDisks(ctx, t, slices.Delete(slices.Clone(c.Bookies), at, at+1))
	testkit.SaysNotReady(ctx, t, c.Bookies[at], "is nearly full")
	for _, p := range c.Bookies {
		testkit.AwaitReadOnly(ctx, t, p)
	}
	for _, p := range c.Bookies {
		if err := os.Remove(filler(p)); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("publishing again %v after there was room", s.Progress(ctx, t, 500, "there is room again"))
	newTopic("-all")
	for _, p := range c.Bookies {
		testkit.WaitStatus(ctx, t, p.HTTP, http.StatusOK)
	}
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
}
