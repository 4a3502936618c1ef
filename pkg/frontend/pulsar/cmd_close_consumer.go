package pulsar

import (
	"geminga/pkg/broker/ownership"
	"geminga/rpc/pulsarpb"
)

// CLOSE_CONSUMER removes a consumer; its unacknowledged messages are redelivered. SUCCESS comes when it has left the
// subscription, so the client may subscribe again at once. A consumer that is still opening is cancelled. An unknown id is
// SUCCESS, as in Pulsar.
func handleCloseConsumer(c *conn, cmd *pulsarpb.BaseCommand) error {
	id, request := cmd.CloseConsumer.GetConsumerId(), cmd.CloseConsumer.GetRequestId()
	k := c.consumers[id]
	switch {
	case k == nil:
		c.succeed(request)
	case k.state == opening:
		k.closeReason, k.state = ownership.ErrMoved, closing
		c.succeed(request)
	case k.state == closing:
		c.fail(request, errRequestPending)
	default:
		k.state = closing
		k.detach(func(error) {
			c.Post(func() {
				if c.consumers[id] == k {
					delete(c.consumers, id)
				}
				c.succeed(request)
			})
		})
	}
	return nil
}
