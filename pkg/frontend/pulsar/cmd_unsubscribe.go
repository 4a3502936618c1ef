package pulsar

import (
	"errors"
	"fmt"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/refusal"
	"geminga/rpc/pulsarpb"
)

// UNSUBSCRIBE removes the consumer's subscription with its position; SUCCESS comes when it is gone for good. With other
// consumers connected it is ERROR MetadataError, as in Pulsar, unless forced: then those are closed.
func handleUnsubscribe(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.Unsubscribe
	id, request := req.GetConsumerId(), req.GetRequestId()
	k := c.consumers[id]
	if k == nil || k.state != ready {
		c.fail(request, errNoConsumer)
		return nil
	}
	if k.durable && c.server.catalog.Scalable.Covers(k.topicName) {
		c.fail(request, catalog.PartError(k.topicName))
		return nil
	}
	k.topic.Unsubscribe(req.GetForce(), func(err error) {
		if errors.Is(err, refusal.ErrConsumerBusy) {
			err = fmt.Errorf("%q: %w", k.subscription, errOtherConsumers)
		}
		c.Post(func() {
			c.auditSubscription(pulsarpb.BaseCommand_UNSUBSCRIBE, k, "", err)
			if err != nil {
				c.fail(request, err)
				return
			}
			if c.consumers[id] == k {
				delete(c.consumers, id)
				k.detach(nil)
			}
			c.succeed(request)
		})
	})
	return nil
}
