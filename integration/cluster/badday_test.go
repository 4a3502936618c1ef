package cluster

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
	"geminga/rpc/pulsarpb"
)

func TestPortTaken(t *testing.T) {
	l := testkit.Must[net.Listener](t)(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	p, _, err := harness.NewStandalone(harness.Options{
		Bin: *testkit.BinDir, Dir: testkit.WorkDir(t), BrokerSets: []string{fmt.Sprint("brokerServicePort=", port)},
	})
	if err != nil {
		t.Fatal(err)
	}
	testkit.WantLine(t, testkit.Exits(t, p), fmt.Sprint(port), "address already in use", "choose another port")
}

func TestUnknownSettingIsNamed(t *testing.T) {
	p, _, err := harness.NewStandalone(harness.Options{
		Bin: *testkit.BinDir, Dir: testkit.WorkDir(t), BrokerSets: []string{"brokerServicePrt=1"},
	})
	if err != nil {
		t.Fatal(err)
	}
	testkit.WantLine(t, testkit.Exits(t, p), "unknown name brokerServicePrt")
}

func TestBookieRefusesForeignAndUnpreparedData(t *testing.T) {
	c, err := harness.NewCluster(harness.Options{Bin: *testkit.BinDir, Dir: testkit.WorkDir(t), Bookies: 1})
	if err != nil {
		t.Fatal(err)
	}
	b := c.Bookies[0]
	data := b.Args[3]

	again := exec.Command(b.Args[0], "init", "--data", data, "--id", "bookie-1", "--cluster-id", "other", "--members",
		"bookie-1=127.0.0.1:1")
	out, err := again.CombinedOutput()
	if err == nil {
		t.Errorf("init over existing state succeeded: %s", out)
	}
	testkit.WantLine(t, string(out), data)

	b.Args[3] = filepath.Join(t.TempDir(), "empty")
	testkit.WantLine(t, testkit.Exits(t, b), "init")
	b.Args[3] = data

	if err := b.Start(); err != nil {
		t.Fatal(err)
	}
	defer b.Kill()
	if err := b.WaitReady(testkit.Deadline(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	second := &harness.Proc{Name: "second", Args: append([]string{}, b.Args...), Log: b.Log + "2"}
	testkit.WantLine(t, testkit.Exits(t, second), data)
}

func TestBrokerOfAnotherCluster(t *testing.T) {
	c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 0})
	p, err := c.NewBroker("clusterName=standalone", "bookieClusterId=another")
	if err != nil {
		t.Fatal(err)
	}
	testkit.WantLine(t, testkit.Exits(t, p), "another", "cluster")
}

func TestNoQuorumIsNotReadyAndHeals(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 2*time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 1})
	c.Bookies[0].Kill()
	c.Bookies[1].Kill()
	testkit.WaitStatus(ctx, t, c.Brokers[0].HTTP, http.StatusServiceUnavailable)
	testkit.Restart(ctx, t, c.Bookies[0])
	testkit.WaitStatus(ctx, t, c.Brokers[0].HTTP, http.StatusOK)
	testkit.RoundTrip(ctx, t, testkit.NewClient(t, c.URLs[0]), testkit.TopicName(t))
}

// TestTermLosesNothing stops a standalone server with SIGTERM while messages flow; it ends within 10 s, and whatever
// had a receipt is there after the next start.
func TestTermLosesNothing(t *testing.T) {
	ctx := testkit.Deadline(t, 2*time.Minute)
	p, url := testkit.StartStandalone(t, "brokerDeduplicationEnabled=true")
	client := testkit.NewClient(t, url)
	s := testkit.StartStream(ctx, t, client, testkit.TopicName(t), false)
	s.Progress(ctx, t, 2000, "before SIGTERM")
	start := time.Now()
	if err := p.Term(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	t.Logf("ended %v after SIGTERM", time.Since(start))
	testkit.Restart(ctx, t, p)
	s.Progress(ctx, t, 500, "after the restart")
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
}

// TestFullDiskAtStart needs the right to mount a file system.
func TestFullDiskAtStart(t *testing.T) {
	for size, words := range map[string][]string{
		"64m":  {"the volume is too small", "needs"},
		"256m": {"no space left on device", "free space"},
	} {
		small := testkit.SmallDisk(t, size)
		p, _, err := harness.NewStandalone(harness.Options{Bin: *testkit.BinDir, Dir: small})
		if err != nil {
			t.Fatal(err)
		}
		testkit.FillDisk(t, filepath.Join(small, testkit.Filler))
		p.Log = filepath.Join(testkit.WorkDir(t), "log")
		testkit.WantLine(t, testkit.Exits(t, p), words...)
	}
}

// TestDiskFilledByOthers fills the disk of the bookies to the last byte while messages flow, twice, and kills everything in
// between: nobody dies of it, what was published can be read, everything starts again on the full disk, and publishing goes
// on by itself when there is room.
func TestDiskFilledByOthers(t *testing.T) {
	t.Parallel()
	small, logs := testkit.SmallDisk(t, "320m"), testkit.WorkDir(t)
	ctx := testkit.Deadline(t, 4*time.Minute)
	c, err := harness.NewCluster(harness.Options{
		Bin: *testkit.BinDir, Dir: small, Bookies: 1, Brokers: 1, BookieSets: []string{"minFreeSpaceMB=32", "journalMaxSizeMB=16"},
		BrokerSets: []string{"brokerDeduplicationEnabled=true"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range c.All() {
		p.Log = filepath.Join(logs, p.Name+".log")
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs(60))
		}
		c.Kill()
		for _, p := range c.All() {
			testkit.CheckSound(t, p)
		}
	})
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	client := testkit.NewClient(t, c.URLs[0])
	s := testkit.StartStream(ctx, t, client, testkit.TopicName(t), false)
	s.Progress(ctx, t, 500, "before the disk is full")

	filler := filepath.Join(small, "somebody-elses")
	for round := range 2 {
		testkit.FillDisk(t, filler)
		testkit.PageShows(ctx, t, c.Brokers[0], "/readyz?exclude=writes", http.StatusOK, `"ready":true`)
		testkit.SaysNotReady(ctx, t, c.Brokers[0], "cannot create a ledger.*disk nearly full")
		testkit.AwaitReadOnly(ctx, t, c.Bookies[0])
		reader := testkit.Must[pulsar.Reader](t)(testkit.NewClient(t, c.URLs[0]).CreateReader(pulsar.ReaderOptions{
			Topic: s.Log.Topic, StartMessageID: pulsar.EarliestMessageID(),
		}))
		for range 200 {
			testkit.Must[pulsar.Message](t)(reader.Next(ctx))
		}
		reader.Close()
		if round == 0 {
			t.Log("killing everything on the full disk")
			c.Kill()
			testkit.StartOnFullDisks(ctx, t, c.All())
			testkit.AwaitReadOnly(ctx, t, c.Bookies[0])
		}
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
		t.Logf("publishing again %v after there was room", s.Progress(ctx, t, 500, "there is room again"))
	}
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
}

// Clients that take all connections there are leave descriptors for the rest of the broker: it is healthy, makes topics and
// serves those who are there; and who leaves makes room.
func TestClientsLeaveDescriptors(t *testing.T) {
	const files, clients = 600, 700
	p, url, err := harness.NewStandalone(harness.Options{Bin: *testkit.BinDir, Dir: testkit.WorkDir(t)})
	if err != nil {
		t.Fatal(err)
	}
	p.Args = append([]string{"sh", "-c", fmt.Sprintf(`ulimit -n %d; exec "$0" "$@"`, files)}, p.Args...)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	if err := p.WaitReady(testkit.Deadline(t, 30*time.Second)); err != nil {
		t.Fatal(err)
	}
	addr := strings.TrimPrefix(url, "pulsar://")
	var served []*torture.Client
	defer func() {
		for _, c := range served {
			_ = c.Close()
		}
	}()
	refused := 0
	for range clients {
		c, err := torture.Join(addr, "")
		if err != nil {
			refused++
			continue
		}
		served = append(served, c)
	}
	if len(served) < files/2 || refused < clients-files {
		t.Errorf("%d connections are served, %d refused", len(served), refused)
	}
	get := func(method, path string, want int) {
		t.Helper()
		req, err := http.NewRequestWithContext(testkit.Deadline(t, 10*time.Second), method, "http://"+p.HTTP+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if r.StatusCode != want {
			t.Errorf("%s %s: %s", method, path, r.Status)
		}
	}
	get(http.MethodGet, "/readyz", http.StatusOK)
	get(http.MethodPut, "/admin/v2/persistent/public/default/crowded", http.StatusNoContent)
	last := served[len(served)-1]
	topic := "persistent://public/default/crowded"
	for _, ask := range []struct {
		frame []byte
		want  pulsarpb.BaseCommand_Type
	}{
		{torture.Lookup(topic), pulsarpb.BaseCommand_LOOKUP_RESPONSE},
		{torture.Producer(topic, 1), pulsarpb.BaseCommand_PRODUCER_SUCCESS},
		{torture.Send(1, 0, []byte("x")), pulsarpb.BaseCommand_SEND_RECEIPT},
	} {
		if _, err := last.Ask(ask.frame, ask.want); err != nil {
			t.Fatal(err)
		}
	}
	_ = served[0].Close()
	served = served[1:]
	for ctx := testkit.Deadline(t, 10*time.Second); ; {
		c, err := torture.Join(addr, "")
		if err == nil {
			served = append(served, c)
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("nobody can take the place of one that left: %v", err)
		}
	}
}
