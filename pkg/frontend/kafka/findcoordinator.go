package kafka

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/txncoordinator"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// The kinds of keys in FindCoordinator.
const (
	groupKey       = 0
	transactionKey = 1
)

// codeNoTransactions is CLUSTER_AUTHORIZATION_FAILED, the one code after which all clients stop and show the message.
const codeNoTransactions = 31

// FindCoordinator names the broker of a group or a transactional id, or the one that should take it.
func handleFindCoordinator(ctx context.Context, c *client, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, ownerPatience)
	defer cancel()
	keys := req.CoordinatorKeys
	if req.Version < 4 {
		keys = []string{req.CoordinatorKey}
	}
	resp := kmsg.NewPtrFindCoordinatorResponse()
	switch req.CoordinatorType {
	case groupKey:
		c.consumes = true
		resp.Coordinators = findCoordinators(ctx, c, keys, coordinator.TopicOf)
		refuseKeys(ctx, c, resp.Coordinators, authz.DescribeGroup, codeGroupNotAuthorized)
	case transactionKey:
		if c.front.core.Transactions != nil {
			resp.Coordinators = findCoordinators(ctx, c, keys, func(id string) string {
				return txncoordinator.TopicOf(txncoordinator.CoordinatorOf(id))
			})
			refuseKeys(ctx, c, resp.Coordinators, authz.DescribeTransactionalID, codeTransactionalIDDenied)
			break
		}
		c.Warn(ingress.KindNotAdmitted, "Kafka producer refused", "client", c.clientID, "reason", errNoTransactions)
		resp.Coordinators = noCoordinators(keys, codeNoTransactions, errNoTransactions.Error())
	default:
		resp.Coordinators = noCoordinators(keys, int16(group.InvalidRequest), "only groups and transactional ids have a coordinator")
	}
	if req.Version < 4 {
		one := resp.Coordinators[0]
		resp.ErrorCode, resp.ErrorMessage, resp.NodeID, resp.Host, resp.Port = one.ErrorCode, one.ErrorMessage,
			one.NodeID, one.Host, one.Port
	}
	return resp
}

// refuseKeys takes back the answers that the client may not have. Of all its requests, only this one can tell it why.
func refuseKeys(ctx context.Context, c *client, found []kmsg.FindCoordinatorResponseCoordinator, need authz.Need, code int16) {
	for i, f := range found {
		if err := c.authorize(ctx, authz.Request{Need: need, Name: f.Key}); isDenial(err) {
			c.Warn(ingress.KindNotAdmitted, "Kafka request denied", "client", c.clientID, "reason", err)
			found[i] = noCoordinators([]string{f.Key}, code, err.Error())[0]
		}
	}
}

func noCoordinators(keys []string, code int16, why string) []kmsg.FindCoordinatorResponseCoordinator {
	all := make([]kmsg.FindCoordinatorResponseCoordinator, len(keys))
	for i, key := range keys {
		all[i] = kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorCode: code, ErrorMessage: &why}
	}
	return all
}

func findCoordinators(
	ctx context.Context, c *client, keys []string, topicOf func(key string) string,
) []kmsg.FindCoordinatorResponseCoordinator {
	byTopic := map[string][]int{}
	for i, id := range keys {
		topic := topicOf(id)
		byTopic[topic] = append(byTopic[topic], i)
	}
	all := noCoordinators(keys, codeCoordinatorNotAvailable, "the coordinator's broker has no Kafka listener of this name")
	topics, live := slices.Collect(maps.Keys(byTopic)), c.front.nodes.live(ctx, c.listener)
	jobs.All(len(topics), func(i int) {
		at, err := c.front.bundles.Locate(ctx, topics[i], false)
		n, listens := live[at.Service().Any()]
		for _, j := range byTopic[topics[i]] {
			if err != nil {
				all[j].ErrorMessage = shortText(err)
			} else if listens {
				all[j] = kmsg.FindCoordinatorResponseCoordinator{Key: keys[j], NodeID: n.id, Host: n.host, Port: n.port}
			}
		}
	})
	return all
}
