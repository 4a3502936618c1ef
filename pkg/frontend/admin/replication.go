package admin

import (
	"fmt"
	"net/http"
	"net/url"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/topic"
)

// replicationRoutes are those of single topics and subscriptions. The clusters of a namespace or a topic are a policy.
func (a *subscriptionsAPI) replicationRoutes() []route {
	const status = pathSubscription + "/replicatedSubscriptionStatus"
	const move = pathTopic + "/replicationSource/{cluster}/move"
	return []route{
		{
			"GET", status, mayConsume, "whether a subscription's position goes to other clusters, for each partition",
			a.on.persistent(a.serveReplicated),
		},
		{"POST", status, mayConsume, "say whether it does", a.on.persistent(a.setReplicated)},
		{"POST", pathSubscription + "/acknowledgeReplicated", mayConsume,
			"acknowledge what has come from `cluster`, up to `ledgerId` and `entryId` there (not in Pulsar)", a.on.partition(a.carry)},
		{"DELETE", pathTopic + "/replicationSource/{cluster}", tenantAdmin,
			"take a cluster's entries again, whatever has come from it before (not in Pulsar)", a.on.persistent(a.resetSource)},
		{"PUT", move, tenantAdmin,
			"begin a partition's move from a cluster, whose last entry is `ledgerId` and `entryId` (not in Pulsar)",
			a.on.partition(a.beginMove)},
		{"DELETE", move, tenantAdmin, "end it (not in Pulsar)", a.on.partition(a.endMove)},
	}
}

func (a *subscriptionsAPI) serveReplicated(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	local := func(p naming.TopicName) (map[string]bool, error) {
		on, err := a.subscriptions.IsReplicated(r.Context(), p, subscriptionOf(r))
		return map[string]bool{p.String(): on}, err
	}
	return a.owners.plainOrPartitioned(w, r, name, func() error {
		status, err := local(name)
		return reply(w, status, err)
	}, func(n int) error {
		all, err := queryPartitions(a.owners, r, name, n, partitionQuery[map[string]bool]{topicSubpath(r), local})
		status := map[string]bool{}
		for partition, answer := range all {
			status[partition] = answer[partition]
		}
		return reply(w, status, err)
	})
}

func (a *subscriptionsAPI) setReplicated(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var on *bool
	if err := readJSON(r, &on); err != nil {
		return err
	}
	if on == nil {
		return fmt.Errorf("%w: the body must be true or false", errBadValue)
	}
	return a.owners.changeTopic(w, r, name, *on, func(p naming.TopicName) error {
		return a.subscriptions.SetReplicated(r.Context(), p, subscriptionOf(r), *on)
	})
}

// sourcePosition is an entry of another cluster.
type sourcePosition struct {
	Ledger *int64 `json:"ledgerId"`
	Entry  *int64 `json:"entryId"`
}

func (p sourcePosition) isSet() bool { return p.Ledger != nil && p.Entry != nil }

func (p sourcePosition) position() ledger.Position {
	return ledger.Position{Ledger: ledger.ID(max(0, *p.Ledger)), Entry: ledger.EntryID(*p.Entry)}
}

func (a *subscriptionsAPI) carry(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var to struct {
		sourcePosition
		Cluster string `json:"cluster"`
		Rewind  bool   `json:"rewind"`
	}
	if err := readJSON(r, &to); err != nil {
		return err
	}
	if to.Cluster == "" || !to.isSet() {
		return fmt.Errorf("%w: the body needs cluster, ledgerId and entryId", errBadValue)
	}
	request := topic.CarryRequest{Subscription: subscriptionOf(r), Cluster: to.Cluster, To: to.position(), Rewind: to.Rewind}
	carried, err := a.subscriptions.Carry(r.Context(), name, request)
	return reply(w, carried, err)
}

func (a *subscriptionsAPI) beginMove(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var last sourcePosition
	if err := readJSON(r, &last); err != nil {
		return err
	}
	if !last.isSet() {
		return fmt.Errorf("%w: the body needs ledgerId and entryId", errBadValue)
	}
	move, err := a.subscriptions.BeginMove(r.Context(), name, r.PathValue("cluster"), last.position())
	return reply(w, move, err)
}

func (a *subscriptionsAPI) endMove(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.subscriptions.EndMove(r.Context(), name, r.PathValue("cluster")))
}

func (a *subscriptionsAPI) resetSource(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return a.owners.changeTopic(w, r, name, nil, func(p naming.TopicName) error {
		return a.subscriptions.ResetSource(r.Context(), p, r.PathValue("cluster"))
	})
}

// copyPartitions gives a topic its partitions in the clusters that it is replicated to, before a client there can create it
// without any. A failure is only a warning: the replicators try again with the first message.
func (a *topicsAPI) copyPartitions(name naming.TopicName, w http.ResponseWriter, r *http.Request) {
	if a.replicators == nil || onlyLocal(r.URL.Query()) {
		return
	}
	if err := a.replicators.CopyPartitions(r.Context(), name); err != nil {
		w.Header().Set("Warning", fmt.Sprintf("299 - %+.500q", err.Error()))
	}
}

// onlyLocal reports a request of another cluster, which is not passed on.
func onlyLocal(query url.Values) bool {
	return query.Get("createLocalTopicOnly") == "true" || query.Get("updateLocalTopicOnly") == "true" ||
		query.Get("updateLocalOnly") == "true"
}
