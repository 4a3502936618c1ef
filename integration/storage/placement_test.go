package storage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// TestReplicasMove takes two of five bookies away for good while messages flow: one dies, the other is decommissioned. The
// replicas of both end up on the rest. The dead one's disk is replaced: it is refused under its old id, and is a new
// bookie under another one. In the end every message with a receipt is read once, in order.
func TestReplicasMove(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 6*time.Minute)
	c := testkit.StartCluster(t, harness.Options{
		Bookies: 5, Brokers: 2, BookieSets: []string{"lostBookieRecoveryDelay=10"},
		BrokerSets: []string{"brokerDeduplicationEnabled=true"},
	})
	topic := testkit.TopicName(t)
	client := testkit.NewClient(t, c.URLs[0]+","+c.URLs[1][len("pulsar://"):])
	s := testkit.StartStream(ctx, t, client, topic, false)
	s.Progress(ctx, t, 1000, "before anything")

	dead := testkit.Must[*harness.Proc](t)(c.LeaderOf(ctx, topic))
	begun := time.Now()
	dead.Kill()
	t.Logf("%s is dead; publishing again after %v", dead.Name, s.Progress(ctx, t, 500, "bookie dead"))
	left := slices.DeleteFunc(slices.Clone(c.Bookies), func(p *harness.Proc) bool { return p == dead })
	awaitMembers(ctx, t, left, dead.Name)
	t.Logf("its replicas are on others after %v", time.Since(begun))
	s.Progress(ctx, t, 500, "replaced")

	leaver := left[0]
	begun = time.Now()
	out, err := c.Order(ctx, "decommission", leaver.Name)
	t.Logf("decommission of %s, %v:\n%s", leaver.Name, time.Since(begun), out)
	if err != nil {
		t.Fatal(err)
	}
	if held := testkit.Must[[]harness.Group](t)(harness.Groups(ctx, leaver)); len(held) > 0 {
		// It hears of its leave a moment after everybody else.
		awaitMembers(ctx, t, []*harness.Proc{leaver}, leaver.Name)
	}
	if again, err := c.Order(ctx, "decommission", leaver.Name); err != nil || !strings.Contains(again, "holds no ledgers") {
		t.Errorf("decommissioned again: %v %s", err, again)
	}
	s.Progress(ctx, t, 500, "decommissioned")
	if err := leaver.Term(15 * time.Second); err != nil {
		t.Fatal(err)
	}
	left = slices.DeleteFunc(left, func(p *harness.Proc) bool { return p == leaver })
	s.Progress(ctx, t, 500, "and stopped")

	out, err = c.Order(ctx, "decommission", left[0].Name)
	if err == nil || !strings.Contains(out, "cannot leave") {
		t.Errorf("a decommission with nowhere to go: %v %s", err, out)
	}

	if err := c.Wipe(dead.Name); err != nil {
		t.Fatal(err)
	}
	testkit.WantLine(t, testkit.Exits(t, dead), dead.Name, "comes back under a new id")
	fresh := testkit.Must[*harness.Proc](t)(c.NewBookie("bookie-6"))
	testkit.Restart(ctx, t, fresh)
	s.Progress(ctx, t, 500, "a new bookie")
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
}

// TestClusterGrows begins with one bookie and gets two more while messages flow. Then the first one is killed, which was all
// there was: the others have the metadata and every message with a receipt, and take more.
func TestClusterGrows(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 2*time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 1, BrokerSets: []string{"brokerDeduplicationEnabled=true"}})
	client := testkit.NewClient(t, c.URLs[0])
	s := testkit.StartStream(ctx, t, client, testkit.TopicName(t), false)
	s.Progress(ctx, t, 500, "one bookie")
	begun := time.Now()
	for _, id := range []string{"bookie-2", "bookie-3"} {
		testkit.Restart(ctx, t, testkit.Must[*harness.Proc](t)(c.NewBookie(id)))
	}
	awaitReplicas(ctx, t, c.Bookies, 3)
	t.Logf("three replicas of everything after %v", time.Since(begun))
	s.Progress(ctx, t, 500, "three bookies")
	c.Bookies[0].Kill()
	t.Logf("publishing again after %v", s.Progress(ctx, t, 500, "the first one is dead"))
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
}

// awaitReplicas waits until each of these bookies has a replica of the metadata and of one group for each, all of which have so
// many.
func awaitReplicas(ctx context.Context, t *testing.T, bookies []*harness.Proc, n int) {
	t.Helper()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		done := true
		var said []string
		for _, p := range bookies {
			groups, err := harness.Groups(ctx, p)
			meta, merr := harness.Metadata(ctx, p)
			if meta != nil {
				groups = append(groups, *meta)
			}
			said = append(said, fmt.Sprintf("%s: %+v %v %v", p.Name, groups, err, merr))
			done = done && len(groups) == len(bookies)+1 && !slices.ContainsFunc(groups, func(g harness.Group) bool {
				return len(g.Replicas) != n || g.Growing || g.LeaderID == ""
			})
		}
		if done {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("not everything has %d replicas: %s", n, strings.Join(said, "\n"))
		}
	}
}

// awaitMembers waits until no group that these bookies run a replica of has a certain bookie among its replicas.
func awaitMembers(ctx context.Context, t *testing.T, bookies []*harness.Proc, gone string) {
	t.Helper()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		var with []string
		for _, p := range bookies {
			groups, err := harness.Groups(ctx, p)
			if err != nil {
				with = append(with, err.Error())
			}
			for _, g := range groups {
				if slices.Contains(g.Replicas, gone) || slices.Contains(g.Former, gone) || g.LeaderID == "" || g.LeaderID == gone {
					with = append(with, fmt.Sprintf("%s: %+v", p.Name, g))
				}
			}
		}
		if len(with) == 0 {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("%s is still there: %v", gone, with)
		}
	}
}
