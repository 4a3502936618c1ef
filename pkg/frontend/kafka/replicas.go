package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/topicconfig"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/authz"
)

// The bookies hold a topic's replicas, and Kafka's clients never talk to one that is not the leader. But tools compare the number
// of replicas with the factor that they have asked for, and Terraform deletes a topic that has another. So that factor is stored
// and shown.

const (
	codeElectionNotNeeded = 84
	codeNoReassignment    = 85
)

// replicasOf returns so many ids of live brokers, from the leader's on. Ids repeat if there are fewer brokers.
func replicasOf(leader int32, factor int16, live []node) []int32 {
	if len(live) == 0 {
		return nil
	}
	first := max(0, slices.IndexFunc(live, func(n node) bool { return n.id == leader }))
	ids := make([]int32, factor)
	for i := range ids {
		ids[i] = live[(first+i)%len(live)].id
	}
	return ids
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
	switch {
	case err != nil, factor == 0, factor == int(topicconfig.ReplicationFactor(&own, c.front.own.ReplicationFactor)):
		return err
	case !mayChange:
		return fmt.Errorf("%w, and the request forbids to change it", errBadReplication)
	}
	return c.audit("AlterPartitionReassignments", info.Name, policies.EditTopicPolicies(ctx, info.Name, func(p *policy.Policies) {
		k := *cmp.Or(p.Kafka, &policy.KafkaTopic{})
		k.ReplicationFactor = int16(factor)
		p.Kafka = &k
	}))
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
