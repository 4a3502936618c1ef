package kafka

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/observe/audit"
	"geminga/pkg/security/authz"
)

// CreatePartitions gives topics more partitions. A topic that Pulsar's clients have made without partitions cannot get any.
func handleCreatePartitions(ctx context.Context, c *client, req *kmsg.CreatePartitionsRequest) kmsg.Response {
	errs := administer(ctx, req.Topics, func(t kmsg.CreatePartitionsRequestTopic) string { return t.Topic },
		func(ctx context.Context, i int) error {
			wanted := &req.Topics[i]
			t, err := c.describe(ctx, wanted.Topic, authz.AddPartitions)
			switch n := int(wanted.Count); {
			case err != nil:
				return err
			case t.Partitions == 0:
				return fmt.Errorf("%s: %w", t.Name, catalog.ErrNotPartitioned)
			case n <= t.Partitions || n > policy.MaxPartitions:
				return fmt.Errorf("%w: %d must be more than the %d that the topic has, and at most %d", errBadPartitions, n, t.Partitions,
					policy.MaxPartitions)
			case len(wanted.Assignment) > 0 && len(wanted.Assignment) != n-t.Partitions:
				return fmt.Errorf("%w: it is for %d partitions, and %d are new", errBadAssignment, len(wanted.Assignment), n-t.Partitions)
			case req.ValidateOnly:
				return nil
			}
			audit.NoteChange(ctx, audit.Change{Resource: c.front.topicResource(wanted.Topic), Old: strconv.Itoa(t.Partitions)})
			return c.front.own.Topics(c.front.core).Grow(ctx, t.Name, int(wanted.Count))
		})
	resp := kmsg.NewPtrCreatePartitionsResponse()
	for i, err := range errs {
		out := kmsg.CreatePartitionsResponseTopic{Topic: req.Topics[i].Topic}
		out.ErrorCode, out.ErrorMessage = adminResult(err)
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
