package manage

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// Replication returns the commands that start, stop and watch it.
func Replication(s *session.Session) *cobra.Command {
	status := s.AdminCommand("status [NAMESPACE]",
		"Show the traffic with other clusters, and why a replication backlog is stuck", showStatus)
	status.Long = "Shows each other cluster and the topics that have a backlog for it. Ends with code 7 if one of them is stuck."
	return session.Group("replication", "Replicate namespaces and topics to other clusters, and show their status", status,
		s.AdminCommand("show NAMESPACE|TOPIC", "Show the clusters that a namespace or topic is replicated to", showClusters),
		s.AdminCommand("add NAMESPACE|TOPIC CLUSTER...",
			"Replicate new messages to these clusters too (in this direction only)", addClusters),
		s.Destructive(s.AdminCommand("remove NAMESPACE|TOPIC CLUSTER...",
			"Stop replicating to these clusters, and drop the backlogs for them", removeClusters)))
}

// shownReplicators are enough to see a pattern; --output json has all.
const shownReplicators = 20

func showStatus(ctx context.Context, c session.Call) (err error) {
	f := adminclient.Filter{Fresh: true, Limit: shownReplicators}
	if c.JSON() {
		f.Limit = 0
	}
	if len(c.Args) > 0 {
		f.Namespace = c.Args[0]
	}
	r, err := c.Admin.Replication(ctx, f)
	if err != nil {
		return err
	}
	c.Warn(r.Warnings...)
	if err := c.Show(r, func() { printStatus(c, &r) }); err != nil {
		return err
	}
	if i := slices.IndexFunc(r.Clusters, func(k adminclient.ReplicationSummary) bool { return k.State == "stuck" }); i >= 0 {
		return session.Fail(session.Unhealthy, fmt.Errorf("replication to %s is stuck", r.Clusters[i].Cluster), r.Clusters[i].Advice)
	}
	return nil
}

func printStatus(c session.Call, r *adminclient.Replication) {
	row := func(first, second string, k adminclient.ReplicationSummary) []string {
		oldest := ""
		if k.Backlog > 0 {
			oldest = units.Age(time.Duration(k.DelaySeconds) * time.Second)
		}
		return []string{
			first, second, units.Rate(k.MsgRateIn), units.Rate(k.MsgRateOut), units.Count(k.Backlog), oldest,
			strings.Replace(k.State, "empty", "caught-up", 1),
		}
	}
	figures := []string{">IN/s", ">OUT/s", ">BACKLOG", ">OLDEST", "STATE"}
	var clusters, topics [][]string
	for _, k := range r.Clusters {
		clusters = append(clusters, row(k.Cluster, units.Count(k.Topics), k))
	}
	c.Table(slices.Concat([]string{"CLUSTER", ">TOPICS"}, figures), clusters,
		"No topic is replicated. geminga replication add starts that.")
	for _, k := range r.Replicators {
		if k.State != "empty" {
			topics = append(topics, append(row(session.Short(k.Topic), k.Cluster, k), k.Why))
		}
	}
	if len(topics) > 0 {
		c.Out.Line("")
		c.Out.Table(slices.Concat([]string{"TOPIC", "CLUSTER"}, figures, []string{"WHY"}), topics)
	}
	if len(topics) == shownReplicators && r.Total > shownReplicators {
		c.Out.Line("Only the worst are shown. --output json lists all.")
	}
}

func clustersOf(ctx context.Context, c session.Call) (scope adminclient.Scope, clusters []string, err error) {
	if scope, err = c.Scope(c.Args[0]); err == nil {
		clusters, err = c.Admin.ReplicationClusters(ctx, scope)
	}
	return scope, clusters, err
}

func showClusters(ctx context.Context, c session.Call) error {
	_, clusters, err := clustersOf(ctx, c)
	if err != nil {
		return err
	}
	return c.Show(clusters, func() { c.Out.Line("%s", strings.Join(clusters, "\n")) })
}

func store(ctx context.Context, c session.Call, scope adminclient.Scope, clusters []string) error {
	err := c.Admin.SetReplicationClusters(ctx, scope, clusters)
	if adminclient.StatusOf(err) == http.StatusForbidden {
		return session.HintOn(session.Denied, err,
			"A superuser registers a cluster with geminga clusters set, and allows it with geminga tenants update --add-cluster.")
	}
	if err != nil {
		return err
	}
	return c.Done("The clusters of %s are: %s.", scope, strings.Join(clusters, ", "))
}

func addClusters(ctx context.Context, c session.Call) error {
	scope, clusters, err := clustersOf(ctx, c)
	if err != nil {
		return err
	}
	return store(ctx, c, scope, slices.Compact(slices.Sorted(slices.Values(slices.Concat(clusters, c.Args[1:])))))
}

func removeClusters(ctx context.Context, c session.Call) error {
	scope, clusters, err := clustersOf(ctx, c)
	if err != nil {
		return err
	}
	// A Pulsar would take a list without itself, and delete its topics. It has no such route, so it gets no list from here.
	who, err := c.Admin.Session(ctx)
	if err != nil {
		return err
	}
	for _, name := range c.Args[1:] {
		switch {
		case name == who.Cluster:
			return session.Invalidf("%s is this cluster: to give up its topics, delete them", name)
		case !slices.Contains(clusters, name):
			return session.Fail(session.NotFound, fmt.Errorf("%s is not replicated to %s", scope, name),
				"geminga replication show names its clusters.")
		}
	}
	err = c.Confirm(ctx, func() ([]string, error) {
		return []string{fmt.Sprintf("What %s has not yet sent to %s is never sent.", scope, strings.Join(c.Args[1:], " and "))}, nil
	})
	if err != nil {
		return err
	}
	return store(ctx, c, scope, slices.DeleteFunc(clusters, func(name string) bool { return slices.Contains(c.Args[1:], name) }))
}
