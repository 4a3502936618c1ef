package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/topicconfig"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/authz"
)

// The bookies hold a topic's replicas, so the ones that Metadata shows are brokers that could serve the partition. Tools compare
// their number with the factor that they have asked for, and Terraform deletes a topic that has another. So that factor is stored
// and shown. A consumer may read from the replica in its rack; see nearby.go.

const (
	codeElectionNotNeeded = 84
	codeNoReassignment    = 85
)

// keepPlaceFor is how long a broker that is offline stays a replica although another could take its place. A restart, or the
// replacement of a machine, then changes no list.
const keepPlaceFor = 10 * time.Minute

// brokerList is the brokers of one listener.
type brokerList struct {
	nodes   []node // the live ones, by id
	offline []node
	self    node
	// Replicas are chosen among the current brokers if those are enough, and else among all.
	current, all replicaPool
}

// replicaPool is brokers that may be shown as replicas.
type replicaPool struct {
	nodes  []node   // by id
	byRack [][]node // by the rack's name; without the brokers that have none
}

func (f *Frontend) brokers(ctx context.Context, listener string) brokerList {
	return f.listOf(f.nodes.live(ctx, listener), listener)
}

func (f *Frontend) listOf(live map[string]node, listener string) brokerList {
	l := brokerList{nodes: slices.SortedFunc(maps.Values(live), byNodeID), self: live[f.core.Owners.Self().Service().Any()]}
	l.offline = f.nodes.offline(l.nodes, listener)
	l.all = newReplicaPool(slices.Concat(l.nodes, l.offline))
	l.current = l.all
	if slices.ContainsFunc(l.offline, l.isReplaced) {
		l.current = newReplicaPool(slices.DeleteFunc(slices.Clone(l.all.nodes), l.isReplaced))
	}
	return l
}

func byNodeID(a, b node) int { return cmp.Compare(a.id, b.id) }

// isReplaced reports that a broker has been offline for long, and that a live one is in its rack, or like it in none.
func (l brokerList) isReplaced(n node) bool {
	return n.absence > keepPlaceFor && slices.ContainsFunc(l.nodes, func(live node) bool { return live.rack == n.rack })
}

func newReplicaPool(nodes []node) replicaPool {
	slices.SortFunc(nodes, byNodeID)
	p, racks := replicaPool{nodes: nodes}, map[string][]node{}
	for _, n := range nodes {
		racks[n.rack] = append(racks[n.rack], n)
	}
	delete(racks, "")
	for _, rack := range slices.Sorted(maps.Keys(racks)) {
		p.byRack = append(p.byRack, racks[rack])
	}
	return p
}

// defaultFactor is shown for a topic that was given none. It gives each rack a replica, because Kafka's Java client reads only
// from a broker that is among them.
func (f *Frontend) defaultFactor(l brokerList) int {
	return max(f.own.ReplicationFactor, len(l.all.byRack))
}

// replicasOf returns so many ids of brokers: the leader, one broker of each other rack, and then any. Ids repeat only if the
// cluster has fewer brokers, dead or alive. Brokers that see the same members agree.
func (l brokerList) replicasOf(leader, partition int32, factor int16) []int32 {
	if len(l.current.nodes) >= int(factor) {
		return l.current.choose(leader, partition, factor)
	}
	return l.all.choose(leader, partition, factor)
}

func (p replicaPool) choose(leader, partition int32, factor int16) []int32 {
	if len(p.nodes) == 0 {
		return nil
	}
	first := max(0, slices.IndexFunc(p.nodes, func(n node) bool { return n.id == leader }))
	ids := append(make([]int32, 0, factor), p.nodes[first].id)
	turn := first + int(partition)
	for i := range p.byRack {
		if rack := p.byRack[(turn+i)%len(p.byRack)]; len(ids) < int(factor) && rack[0].rack != p.nodes[first].rack {
			ids = append(ids, rack[turn%len(rack)].id)
		}
	}
	for i := 1; len(ids) < int(factor); i++ {
		if id := p.nodes[(first+i)%len(p.nodes)].id; i >= len(p.nodes) || !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// split returns those of the replicas that are alive, and those that are not.
func (l brokerList) split(replicas []int32) (inSync, offline []int32) {
	if len(l.offline) == 0 {
		return replicas, nil
	}
	for _, id := range replicas {
		if slices.ContainsFunc(l.offline, func(n node) bool { return n.id == id }) {
			offline = append(offline, id)
		} else {
			inSync = append(inSync, id)
		}
	}
	return inSync, offline
}

// replicaIn returns the live replica in a rack of a partition that this broker leads.
func (l brokerList) replicaIn(rack string, partition int32, factor int16) (id int32, found bool) {
	for _, id := range l.replicasOf(l.self.id, partition, factor) {
		if slices.ContainsFunc(l.nodes, func(n node) bool { return n.id == id && n.rack == rack }) {
			return id, true
		}
	}
	return 0, false
}

// AlterPartitionReassignments changes the number of replicas that a topic is shown with, for all its partitions. The balancer
// goes on choosing the leaders.
func handleAlterPartitionReassignments(ctx context.Context, c *client, req *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	mayChange := req.Version == 0 || req.AllowReplicationFactorChange
	nameOf := func(t kmsg.AlterPartitionAssignmentsRequestTopic) string { return t.Topic }
	errs := administer(ctx, req.Topics, nameOf, func(ctx context.Context, i int) error {
		return changeFactor(ctx, c, &req.Topics[i], mayChange)
	})
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.AllowReplicationFactorChange = mayChange
	for i, t := range req.Topics {
		out := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
		code, message := adminResult(errs[i])
		for _, p := range t.Partitions {
			result := kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: p.Partition, ErrorCode: code, ErrorMessage: message}
			if code == 0 && p.Replicas == nil { // it cancels a reassignment
				result.ErrorCode = codeNoReassignment
			}
			out.Partitions, message = append(out.Partitions, result), nil
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func changeFactor(ctx context.Context, c *client, t *kmsg.AlterPartitionAssignmentsRequestTopic, mayChange bool) error {
	info, err := c.describe(ctx, t.Topic, authz.Reassign)
	if err != nil {
		return err
	}
	var factor int
	for _, p := range t.Partitions {
		if _, err := partitionName(info, p.Partition); err != nil {
			return err
		}
		if p.Replicas == nil {
			continue
		}
		factor = cmp.Or(factor, len(p.Replicas))
		if len(p.Replicas) != factor || factor < 1 || factor > topicconfig.MaxReplicationFactor {
			return fmt.Errorf("%w: all partitions need the same number of them, from 1 to %d", errBadAssignment,
				topicconfig.MaxReplicationFactor)
		}
	}
	policies := c.front.core.Catalog.Policies
	own, _, err := policies.PoliciesOfTopic(ctx, info.Name)
	shown := topicconfig.ReplicationFactor(&own, c.front.defaultFactor(c.front.brokers(ctx, c.listener)))
	switch {
	case err != nil, factor == 0, factor == int(shown):
		return err
	case !mayChange:
		return fmt.Errorf("%w, and the request forbids to change it", errBadReplication)
	}
	return policies.EditTopicPolicies(ctx, info.Name, func(p *policy.Policies) {
		k := *cmp.Or(p.Kafka, &policy.KafkaTopic{})
		k.ReplicationFactor = int16(factor)
		p.Kafka = &k
	})
}

// ListPartitionReassignments has nothing to list, since a reassignment copies no messages.
func handleListPartitionReassignments(ctx context.Context, c *client, _ *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	resp.ErrorCode, resp.ErrorMessage = adminResult(c.onCluster(ctx, authz.SeeBrokers))
	return resp
}

// ElectLeaders is never needed: the first replica that Metadata shows is the leader.
func handleElectLeaders(ctx context.Context, c *client, req *kmsg.ElectLeadersRequest) kmsg.Response {
	resp := kmsg.NewPtrElectLeadersResponse()
	resp.ErrorCode, _ = adminResult(c.onCluster(ctx, authz.ElectLeaders))
	for _, t := range req.Topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, index := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.ElectLeadersResponseTopicPartition{
				Partition: index, ErrorCode: cmp.Or(resp.ErrorCode, codeElectionNotNeeded),
			})
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
