package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/topics/topicstats"
)

// Replicator is the traffic of a topic with one other cluster.
type Replicator struct {
	Topic   string `json:"topic,omitempty"`
	Cluster string `json:"cluster"`
	ReplicationFigures
	Connected bool   `json:"connected"`
	State     State  `json:"state"`
	Reason    string `json:"reason"`
	Why       string `json:"why"`
	Advice    string `json:"advice"`
}

// ReplicationFigures can be summed over partitions and topics.
type ReplicationFigures struct {
	Rates
	Backlog      int64 `json:"backlog"` // entries
	BacklogBytes int64 `json:"backlogBytes"`
	DelaySeconds int64 `json:"delaySeconds"` // the age of the oldest of them
}

func (f *ReplicationFigures) add(o *ReplicationFigures) {
	f.Add(o.Rates)
	f.Backlog, f.BacklogBytes, f.DelaySeconds = f.Backlog+o.Backlog, f.BacklogBytes+o.BacklogBytes,
		max(f.DelaySeconds, o.DelaySeconds)
}

var replicatorWordsTable = map[topicstats.Reason]words{
	topicstats.ReasonPeerUnreachable: {"The other cluster cannot be reached.",
		"Check that it runs, and its addresses and certificates in the cluster's record. The messages wait here meanwhile."},
	topicstats.ReasonPeerRefuses: {"The other cluster refuses the topic or its next message.",
		"Remove the cause there. To give up one entry, skip it in the subscription pulsar.repl.CLUSTER."},
	topicstats.ReasonSchemaRefused: {"The other cluster refuses the schema of the next message.",
		"Make the topic's schemas compatible there, or relax its schemaCompatibilityStrategy."},
	topicstats.ReasonPeerSlow: {
		"The other cluster does not confirm what it is sent.", "Check its bookies and its publish rates, and the network.",
	},
	topicstats.ReasonClusterSettings: {"The record of the other cluster cannot be used.", "Have a superuser correct it."},
	topicstats.ReasonRate: {
		"As much is sent as the rate allows.", "To send faster, raise the policy replicatorDispatchRate.",
	},
	topicstats.ReasonClosed: {"Nobody has the topic open. The next sweep of closed topics sends its messages.", ""},
}

func replicatorsOf(byCluster map[string]*topicstats.Replicator) (all []Replicator) {
	for cluster, st := range byCluster {
		r := Replicator{Cluster: cluster, Connected: st.Connected, State: Empty, ReplicationFigures: ReplicationFigures{
			Rates{
				st.MsgRateIn, st.MsgRateOut, st.MsgThroughputIn, st.MsgThroughputOut,
			}, st.ReplicationBacklog, st.BacklogSize, st.ReplicationDelayInSeconds,
		}}
		switch why := st.BlockedOn; {
		case why == "" && r.Backlog > 0:
			r.State = Moving
		case why == "":
		case r.Backlog == 0, why == topicstats.ReasonRate, why == topicstats.ReasonClosed, r.DelaySeconds < int64(stuckAfter.Seconds()):
			r.State = Waiting
		default:
			r.State = Stuck
		}
		w, own := replicatorWordsTable[st.BlockedOn]
		if !own {
			w = wordsOf(st.BlockedOn)
		}
		r.Reason, r.Why, r.Advice = string(st.BlockedOn), w.why, w.advice
		if st.WhyIdle != st.BlockedOn.Text() && st.WhyIdle != "" {
			r.Why += " (" + st.WhyIdle + ")"
		}
		all = append(all, r)
	}
	return all
}

// addReplicators adds those of a part. The worst partition gives the reason.
func (t *Topic) addReplicators(partition int, p *Part) {
	for _, r := range p.Replicators {
		r.Topic = t.Name
		if t.Partitions > 0 && r.Why != "" {
			r.Why = fmt.Sprintf("Partition %d: %s", partition, r.Why)
		}
		i := slices.IndexFunc(t.replicators, func(o *Replicator) bool { return o.Cluster == r.Cluster })
		if i < 0 {
			t.replicators = append(t.replicators, &r)
			continue
		}
		sum := t.replicators[i]
		sum.add(&r.ReplicationFigures)
		if r.State.rank() > sum.State.rank() {
			sum.State, sum.Reason, sum.Why, sum.Advice = r.State, r.Reason, r.Why, r.Advice
		}
		sum.Connected = sum.Connected && r.Connected
	}
}

// Peer is the traffic of all visible topics with one other cluster. Its state and words are those of its worst topic.
type Peer struct {
	Cluster string `json:"cluster"`
	ReplicationFigures
	Topics int    `json:"topics"`
	Stuck  int    `json:"stuck"` // topics
	State  State  `json:"state"`
	Why    string `json:"why"`
	Advice string `json:"advice"`
}

// ReplicationPage is an answer of Replication.
type ReplicationPage struct {
	Page
	Clusters    []Peer        `json:"clusters"` // whatever the page, the search and the state
	Replicators []*Replicator `json:"replicators"`
}

// Replication returns the other clusters, and a page of the replicators of the visible topics, the worst first.
func (s *Snapshot) Replication(v Viewer, q *Query) ReplicationPage {
	found, peers := []*Replicator{}, map[string]Peer{}
	for _, t := range s.visibleTo(v) {
		for _, r := range t.replicators {
			if !q.covers(t) {
				break
			}
			p := peers[r.Cluster]
			p.add(&r.ReplicationFigures)
			if p.Topics == 0 || r.State.rank() > p.State.rank() {
				p.Cluster, p.State, p.Why, p.Advice = r.Cluster, r.State, r.Why, r.Advice
			}
			p.Topics++
			if r.State == Stuck {
				p.Stuck++
			}
			peers[r.Cluster] = p
			if q.matches(r.State, t.lowerName, strings.ToLower(r.Cluster)) {
				found = append(found, r)
			}
		}
	}
	slices.SortStableFunc(found, func(a, b *Replicator) int {
		return cmp.Or(b.State.rank()-a.State.rank(), cmp.Compare(b.Backlog, a.Backlog), cmp.Compare(a.Topic, b.Topic),
			cmp.Compare(a.Cluster, b.Cluster))
	})
	page, found := Cut(s, q, found)
	byName := func(a, b Peer) int { return cmp.Compare(a.Cluster, b.Cluster) }
	return ReplicationPage{page, append([]Peer{}, slices.SortedFunc(maps.Values(peers), byName)...), found}
}
