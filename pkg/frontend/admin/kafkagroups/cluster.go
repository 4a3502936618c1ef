package kafkagroups

import (
	"context"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// Cluster is the way to the other brokers. Its methods may be called from any goroutine.
type Cluster struct {
	// Coordinator returns the groups of the broker that coordinates one.
	Coordinator func(ctx context.Context, groupID string) (kafkaadmin.Groups, error)
	// Brokers returns the groups of each live broker, by its name.
	Brokers func() map[string]kafkaadmin.Groups
	// Topic returns a persistent topic as a whole.
	Topic func(context.Context, naming.TopicName) (catalog.TopicInfo, error)
	// Range asks the owner of a partition.
	Range     func(ctx context.Context, partition naming.TopicName, millis *int64) (serving.OffsetRange, error)
	Authorize func(context.Context, auth.Identity, authz.Request) error
	// Passes reports whether an error may go away by itself.
	Passes func(error) bool
}

// Call names a group, and who asks about it.
type Call struct {
	Who     auth.Identity
	GroupID string
}

// movePatience is how long a request waits for a coordinator or a partition that is on its way to another broker.
const movePatience = 5 * time.Second

func (c *Cluster) patiently(ctx context.Context, try func() error) error {
	until := time.Now().Add(movePatience)
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
		err := try()
		if err == nil || !c.Passes(err) || time.Now().After(until) || !jobs.Receive(ctx, time.After(pause)) {
			return err
		}
	}
}

func (c *Cluster) atCoordinator(ctx context.Context, groupID string, do func(kafkaadmin.Groups) error) error {
	return c.patiently(ctx, func() error {
		groups, err := c.Coordinator(ctx, groupID)
		if err != nil {
			return err
		}
		return do(groups)
	})
}

func (c *Cluster) group(ctx context.Context, call Call) (g kafkaadmin.Group, err error) {
	err = c.atCoordinator(ctx, call.GroupID, func(groups kafkaadmin.Groups) (err error) {
		g, err = groups.Describe(ctx, call.Who, call.GroupID)
		return err
	})
	return g, err
}

// Delete is that of kafkaadmin.Groups.
func (c *Cluster) Delete(ctx context.Context, call Call, topics []string) error {
	return c.atCoordinator(ctx, call.GroupID, func(groups kafkaadmin.Groups) error {
		return groups.Delete(ctx, call.Who, call.GroupID, topics)
	})
}

// Check is that of kafkaadmin.Groups.
func (c *Cluster) Check(ctx context.Context, who auth.Identity, need authz.Need, groupID string) error {
	return c.atCoordinator(ctx, groupID, func(groups kafkaadmin.Groups) error { return groups.Check(ctx, who, need, groupID) })
}

// consumable returns a topic in which the caller may see the group's offsets. Others do not learn whether it exists.
func (c *Cluster) consumable(ctx context.Context, call Call, topic string) (catalog.TopicInfo, error) {
	name, err := ParseTopic(topic)
	if err != nil {
		return catalog.TopicInfo{}, err
	}
	if err := c.Authorize(ctx, call.Who, authz.InGroup(authz.DescribeOffsets, name, call.GroupID)); err != nil {
		return catalog.TopicInfo{}, err
	}
	return c.Topic(ctx, name)
}
