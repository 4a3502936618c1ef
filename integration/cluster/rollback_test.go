package cluster

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// A serving cluster is upgraded by half, rolled back, and upgraded wholly. It gets one UUID, and its brokers always see each
// other.
func TestUUIDAcrossUpgradeAndRollback(t *testing.T) {
	if *testkit.OlderBin == "" {
		t.Skip("needs -older")
	}
	t.Parallel()
	ctx := testkit.Deadline(t, 5*time.Minute)
	c := testkit.Must[*harness.Cluster](t)(harness.NewCluster(harness.Options{
		Bin: *testkit.OlderBin, Dir: testkit.WorkDir(t), Bookies: 3, Brokers: 2,
		BrokerSets: []string{"brokerDeduplicationEnabled=true"},
	}))
	for _, p := range c.All() {
		launch(t, p)
	}
	if err := c.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	client := testkit.NewClient(t, c.URLs[0]+","+c.URLs[1][len("pulsar://"):])
	s := testkit.StartStream(ctx, t, client, testkit.TopicName(t), false)
	restart := func(bin string, procs ...*harness.Proc) {
		for _, p := range procs {
			if err := p.Term(time.Minute); err != nil {
				t.Fatal(err)
			}
			p.Args[0] = filepath.Join(bin, filepath.Base(p.Args[0]))
			launchReady(ctx, t, p)
			s.Progress(ctx, t, 50, fmt.Sprint(p.Name, " runs ", bin))
			for _, b := range c.Brokers {
				testkit.PageShows(ctx, t, b, "/admin/v2/brokers", http.StatusOK, `","`)
			}
		}
	}
	restart(*testkit.BinDir, c.Brokers[0], c.Bookies[0], c.Bookies[1])
	uuid := pageOf[struct{ ClusterUUID string }](t, c.Brokers[0], "/status").ClusterUUID
	restart(*testkit.OlderBin, c.Bookies[1], c.Brokers[0], c.Bookies[0])
	restart(*testkit.BinDir, c.All()...)
	for _, p := range c.All() {
		testkit.WaitLog(ctx, t, p, "uuid="+uuid+"\n")
	}
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
}
