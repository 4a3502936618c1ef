//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"geminga/pkg/model"
	"geminga/pkg/remote/adminclient"
)

var (
	reachedMonth        = newPath("month: groups, transactional ids and backups have expired")
	reachedEmptiedTopic = newPath("month: retention has emptied a topic")
)

// isMonth chooses the seeds whose run is a month without faults.
func isMonth(seed uint64) bool { return seed%20 == 0 }

// simulateMonth has two teams work on some days, and then leaves the cluster alone until all that expires has done so.
//
// Heartbeats and probes make even an idle hour cost most of a minute. So the cluster runs for some minutes at a time, and is shut
// down in between.
func (s *run) simulateMonth(director *actor) {
	teams := []*team{newTeam(s, "red"), newTeam(s, "blue")}
	for _, pause := range []time.Duration{8 * time.Hour, model.Day, model.Day, 2 * model.Day, 4 * model.Day} {
		ctx, stop := context.WithTimeout(context.Background(), 90*time.Second)
		director.await(each(teams, func(w *team) {
			w.work(ctx)
			w.endTransactions()
		}))
		stop()
		s.shutDownFor(director, pause)
	}
	director.await(each(teams, (*team).finish))
	s.audit(teams)
	director.await(each(teams, (*team).letMessagesExpire))
	s.shutDownFor(director, 8*model.Day)
	time.Sleep(3 * time.Minute)
	s.shutDownFor(director, 15*model.Day)
	a := auditor{s.newActor("auditor")}
	a.awaitExpiry()
	for _, w := range teams {
		a.awaitRetention(w)
	}
	director.await(each(teams, (*team).finish))
	s.audit(teams)
	a.deleteEverything()
	a.reach(reachedMonth)
}

// letMessagesExpire gives each topic a TTL. Without one, the subscriptions that finish has added would excuse it from retention.
func (w *team) letMessagesExpire() {
	defer w.begin("remove the retention of the namespace, and give each topic a TTL")()
	w.setPolicy(adminclient.NamespacePath(w.namespace)+"/retention", nil)
	w.NamespaceRetention = 0
	for _, t := range w.Topics {
		if t.TTL == 0 {
			w.expireAfter(t, 6*w.unit)
		}
	}
	w.ApplyRules()
}

func (s *run) shutDownFor(director *actor, pause time.Duration) {
	director.note("shut the cluster down for %v", pause)
	s.stopAll()
	s.stopClock()
	time.Sleep(pause)
	s.tally.Simulated -= pause
	s.startClock()
	s.startAll()
	s.awaitReady(director)
}

func (a auditor) awaitExpiry() {
	defer a.begin("wait until groups, transactional ids and backups have expired")()
	c := a.newApplication(pick(a.actor, a.zones...)).kafka()
	defer c.Close()
	a.retry(func(ctx context.Context) error {
		groups, err := kadm.NewClient(c).ListGroupsByType(ctx, []string{"classic", "consumer"})
		if err != nil || len(groups) > 0 {
			return fmt.Errorf("the groups %v are left; error: %v", groups.Groups(), err)
		}
		transactions, err := kadm.NewClient(c).ListTransactions(ctx, nil, nil)
		if err != nil || len(transactions) > 0 {
			return fmt.Errorf("the transactional ids %v are left; error: %v", transactions.TransactionalIDs(), err)
		}
		if backups := a.backups(); len(backups) > 1 {
			return fmt.Errorf("%d backups are left, where only the newest may be", len(backups))
		}
		return nil
	})
}

// awaitRetention wants every topic to be empty whose retention has run out, unless a subscription or a share group may hold it.
// A topic that an administrator has compacted keeps all newer messages for its next compaction, as the manual warns.
func (a auditor) awaitRetention(w *team) {
	for _, t := range w.Topics {
		keeps, _ := w.Keeps(t)
		held := t.TTL == 0 && slices.ContainsFunc(t.Readers, func(r *model.Reader) bool {
			return r.Kind == model.Subscription || r.Kind == model.ShareGroup
		})
		if keeps == model.ForEver || held || w.compacted[t] && !t.Compacts {
			continue
		}
		end := a.begin("wait until %s is empty, whose retention is %v", t.Name.Local, keeps)
		a.administer(func(ctx context.Context, c *adminclient.Client) error {
			sizes, _, err := a.storageBytes(ctx, w.namespace)
			if size := sizes[t.Name.String()]; size > 0 {
				detail, _ := c.TopicDetail(ctx, t.Name)
				return fmt.Errorf("it has %d bytes, and the subscriptions %+v", size, detail.Subscriptions)
			}
			return err
		})
		end()
		a.reach(reachedEmptiedTopic)
	}
}
