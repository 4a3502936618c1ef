package stores

import (
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
)

// A broker without a store says the same in gossip as one of an older build.
func TestNothingIsOffloadedUntilAllBrokersHaveAStore(t *testing.T) {
	const path = "persistent/public/default/history"
	ctx, s := testkit.Deadline(t, 2*time.Minute), newStore(t)
	c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 1})
	plain, broker := c.Brokers[0], testkit.Must[*harness.Proc](t)(c.NewBroker(s.settings(100)...))
	c.Brokers = append(c.Brokers, broker)
	testkit.Restart(ctx, t, broker)
	testkit.AwaitBrokers(t, c)
	testkit.RoundTrip(ctx, t, testkit.NewClient(t, c.URLs[0]), "history")
	testkit.MustAdmin(t, broker, "PUT", path+"/unload", "")
	_, bundle := testkit.Ask(ctx, t, "GET", broker.HTTP, "/lookup/v2/topic/"+path+"/bundle")
	if testkit.Must[*harness.Proc](t)(c.OwnerOf(ctx, "persistent://public/default/history")) == plain {
		testkit.MoveBundle(t, plain, broker, "public/default/"+strings.Trim(bundle, "\"\n"))
	}
	offload := func(words string) {
		testkit.AwaitTrue(t, words, func() bool {
			testkit.AdminCall(ctx, broker, "PUT", path+"/offload", `{"ledgerId":1000000}`)
			testkit.Wait(ctx, 200*time.Millisecond)
			_, status := testkit.AdminCall(ctx, broker, "GET", path+"/offload", "")
			return strings.Contains(status, words)
		})
	}
	const refusal = "has no object store in its settings"
	offload(refusal)
	_, err := testkit.BackupJob(ctx, broker, adminclient.BackupRequest{Kind: "restore", Backup: "any"})
	if err == nil || !strings.Contains(err.Error(), refusal) {
		t.Errorf("a restore gives %v", err)
	}
	testkit.AllSucceed(t, plain.Term(time.Minute))
	offload("SUCCESS")
}
