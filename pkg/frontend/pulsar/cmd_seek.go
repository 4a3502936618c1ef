package pulsar

import (
	"fmt"

	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
	"geminga/pkg/topics/subscription"
	"geminga/rpc/pulsarpb"
)

// SEEK moves a subscription to a message, or to the nearer end if the id is outside the topic. With a time, it moves to the first
// message published then or later. All consumers of the subscription get CLOSE_CONSUMER and subscribe again; then SUCCESS
// answers. A batch index is ignored: the whole batch is delivered, and clients skip its start.
func handleSeek(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.Seek
	request := req.GetRequestId()
	k := c.consumers[req.GetConsumerId()]
	switch {
	case k == nil || k.state != ready:
		c.fail(request, errNoConsumer)
		return nil
	case req.MessageId == nil && req.MessagePublishTime == nil:
		c.fail(request, fmt.Errorf("seek to nowhere: %w", refusal.ErrBadRequest))
		return nil
	case isSplitID(req.MessageId) && (k.topic.Type != subscription.KeyShared || c.dropsLowerIDsAfterSeek()):
		c.fail(request, errSplitID)
		if c.isGoClient() { // it has dropped its queue, and drops all further messages until it subscribes again
			k.topic.Executor().PostFunc(k.topic.Disconnect)
		}
		return nil
	}
	t := k.topic
	t.Executor().PostFunc(func() {
		if id := req.MessageId; id != nil {
			to := serving.PositionOf(id.GetLedgerId(), id.GetEntryId())
			t.Seek(to, c.seekDone(request, k, to.String()))
		} else {
			t.SeekTime(req.GetMessagePublishTime(), c.seekDone(request, k, fmt.Sprint("publish time ", req.GetMessagePublishTime())))
		}
	})
	return nil
}

// errSplitID refuses a position from which a client would skip messages: a split id is higher than the id of every entry in its
// ledger.
var errSplitID = fmt.Errorf("%w: this client cannot start at a message that Key_Shared has split off its batch; "+
	"use the message's publish time, or reset the subscription by the REST API", refusal.ErrNotAllowed)

func isSplitID(id *pulsarpb.MessageIdData) bool {
	return keyshared.IsSplitID(ledger.Position{Entry: ledger.EntryID(id.GetEntryId())})
}

// seekDone answers a SEEK, after the consumers have been told that they are closed.
func (c *conn) seekDone(request uint64, k *consumer, to string) func(error) {
	return func(err error) {
		c.Post(func() {
			c.auditSubscription(pulsarpb.BaseCommand_SEEK, k, to, err)
			if err != nil {
				c.fail(request, err)
				return
			}
			c.succeed(request)
		})
	}
}
