package storage

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// TestDamageNobodyCanRepairIsSaid turns a bit of a stored message where there is one bookie only. The process runs, says what
// is lost on its readiness endpoint, also after another start, and does not say so before. When the loss is accepted the topic
// goes on with what was before.
func TestDamageNobodyCanRepairIsSaid(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 2*time.Minute)
	dir := testkit.WorkDir(t)
	c := testkit.StartCluster(t, harness.Options{Dir: dir, Bookies: 1, Brokers: 1})
	client := testkit.NewClient(t, c.URLs[0])
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{
		Topic: testkit.TopicName(t), DisableBatching: true,
	}))
	for i := range 50 {
		testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{
			Payload: fmt.Appendf(nil, "message %d of many", i),
		}))
	}
	testkit.WaitStatus(ctx, t, c.Bookies[0].HTTP, http.StatusOK)
	c.Bookies[0].Kill()
	flipIn(t, filepath.Join(dir, "bookie-1"), "message 20 of many")
	for range 2 {
		if err := c.Bookies[0].Start(); err != nil {
			t.Fatal(err)
		}
		waitSaid(ctx, t, c.Bookies[0].HTTP, `"entries"`, "group 1 cannot be opened: there is no other replica")
		if err := c.Bookies[0].Term(20 * time.Second); err != nil {
			t.Fatal(err)
		}
	}
	c.Brokers[0].Kill() // it remembers where the topic ended
	out := testkit.Must[[]byte](t)(c.Inspect(ctx, "bookie-1", "salvage", "--group", "1", "--accept-loss"))
	if err := c.Bookies[0].Start(); err != nil {
		t.Fatal(err)
	}
	testkit.WaitStatus(ctx, t, c.Bookies[0].HTTP, http.StatusOK)
	if err := c.Brokers[0].Start(); err != nil {
		t.Fatal(err)
	}
	testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("goes on")}))
	reader := testkit.Must[pulsar.Reader](t)(client.CreateReader(pulsar.ReaderOptions{
		Topic: producer.Topic(), StartMessageID: pulsar.EarliestMessageID(),
	}))
	defer reader.Close()
	for i := range 21 {
		want := fmt.Sprintf("message %d of many", i)
		if i == 20 {
			want = "goes on"
		}
		if got := testkit.Must[pulsar.Message](t)(reader.Next(ctx)); string(got.Payload()) != want {
			t.Fatalf("message %d is %q\n%s", i, got.Payload(), out)
		}
	}
}

// flipIn turns a bit of some bytes in the journal below a directory, which have to be there.
func flipIn(t *testing.T, dir, what string) {
	t.Helper()
	found := 0
	err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".seg" {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		at := bytes.Index(b, []byte(what))
		if at < 0 {
			return nil
		}
		found++
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = f.WriteAt([]byte{b[at] ^ 1}, int64(at))
		return err
	})
	if err != nil || found == 0 {
		t.Fatalf("%q is in %d files: %v", what, found, err)
	}
}

// waitSaid polls the readiness endpoint until it says no, with all of some words.
func waitSaid(ctx context.Context, t *testing.T, addr string, words ...string) {
	t.Helper()
	t.Log(testkit.WaitReadyz(ctx, t, addr, fmt.Sprintf("503 with %q", words), func(status int, body string) bool {
		missing := func(word string) bool { return !strings.Contains(body, word) }
		return status == http.StatusServiceUnavailable && !slices.ContainsFunc(words, missing)
	}))
}
