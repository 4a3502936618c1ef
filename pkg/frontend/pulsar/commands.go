package pulsar

import (
	"errors"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/eventloop"
	"geminga/rpc/pulsarpb"
)

// command is the permission that a command of the protocol needs, and its handler. Clients must not send one without an entry.
// A handler returns an error only if the client breaks the protocol; that closes the connection.
type command struct {
	needs  authz.Need // nothingMore for the hot ones
	handle func(*conn, *pulsarpb.BaseCommand) error
	hot    func(*conn, *eventloop.Root) error // decodes conn.state.frame itself
}

// nothingMore is the permission for commands that touch only their connection, and producers and consumers that it already has.
// The commands of transactions check their permissions themselves.
const nothingMore authz.Need = "nothing more"

// commandTable maps the number of a command to its handler. They are in the files cmd_*.go.
func commandTable() []command {
	table := [...]command{
		pulsarpb.BaseCommand_CONNECT:                           {needs: nothingMore, handle: handleConnect},
		pulsarpb.BaseCommand_PING:                              {needs: nothingMore, hot: handlePing},
		pulsarpb.BaseCommand_PONG:                              {needs: nothingMore, hot: handlePong},
		pulsarpb.BaseCommand_PARTITIONED_METADATA:              {needs: authz.Lookup, handle: handlePartitionedMetadata},
		pulsarpb.BaseCommand_LOOKUP:                            {needs: authz.Lookup, handle: handleLookup},
		pulsarpb.BaseCommand_GET_TOPICS_OF_NAMESPACE:           {needs: authz.Lookup, handle: handleGetTopics},
		pulsarpb.BaseCommand_PRODUCER:                          {needs: authz.Produce, handle: handleProducer},
		pulsarpb.BaseCommand_SEND:                              {needs: nothingMore, hot: handleSend},
		pulsarpb.BaseCommand_CLOSE_PRODUCER:                    {needs: nothingMore, handle: handleCloseProducer},
		pulsarpb.BaseCommand_SUBSCRIBE:                         {needs: authz.Consume, handle: handleSubscribe},
		pulsarpb.BaseCommand_FLOW:                              {needs: nothingMore, hot: handleFlow},
		pulsarpb.BaseCommand_ACK:                               {needs: nothingMore, hot: handleAck},
		pulsarpb.BaseCommand_REDELIVER_UNACKNOWLEDGED_MESSAGES: {needs: nothingMore, handle: handleRedeliver},
		pulsarpb.BaseCommand_GET_LAST_MESSAGE_ID:               {needs: nothingMore, handle: handleGetLastMessageID},
		pulsarpb.BaseCommand_SEEK:                              {needs: nothingMore, handle: handleSeek},
		pulsarpb.BaseCommand_UNSUBSCRIBE:                       {needs: nothingMore, handle: handleUnsubscribe},
		pulsarpb.BaseCommand_CLOSE_CONSUMER:                    {needs: nothingMore, handle: handleCloseConsumer},
		pulsarpb.BaseCommand_CONSUMER_STATS:                    {needs: nothingMore, handle: handleConsumerStats},
		pulsarpb.BaseCommand_GET_SCHEMA:                        {needs: authz.Lookup, handle: handleGetSchema},
		pulsarpb.BaseCommand_GET_OR_CREATE_SCHEMA:              {needs: authz.Produce, handle: handleGetOrCreateSchema},
		pulsarpb.BaseCommand_WATCH_TOPIC_LIST:                  {needs: authz.Lookup, handle: handleWatchTopicList},
		pulsarpb.BaseCommand_WATCH_TOPIC_LIST_CLOSE:            {needs: nothingMore, handle: handleWatchTopicListClose},

		pulsarpb.BaseCommand_AUTH_RESPONSE:             {needs: nothingMore, handle: handleAuthResponse},
		pulsarpb.BaseCommand_NEW_TXN:                   {needs: nothingMore, handle: handleNewTxn},
		pulsarpb.BaseCommand_ADD_PARTITION_TO_TXN:      {needs: nothingMore, handle: handleAddPartitionToTxn},
		pulsarpb.BaseCommand_ADD_SUBSCRIPTION_TO_TXN:   {needs: nothingMore, handle: handleAddSubscriptionToTxn},
		pulsarpb.BaseCommand_END_TXN:                   {needs: nothingMore, handle: handleEndTxn},
		pulsarpb.BaseCommand_END_TXN_ON_PARTITION:      {needs: nothingMore, handle: handleEndTxnOnParticipant},
		pulsarpb.BaseCommand_END_TXN_ON_SUBSCRIPTION:   {needs: nothingMore, handle: handleEndTxnOnParticipant},
		pulsarpb.BaseCommand_TC_CLIENT_CONNECT_REQUEST: {needs: nothingMore, handle: handleTCConnect},

		pulsarpb.BaseCommand_SCALABLE_TOPIC_LOOKUP:       {needs: authz.Lookup, handle: handleScalableLookup},
		pulsarpb.BaseCommand_SCALABLE_TOPIC_CLOSE:        {needs: nothingMore, handle: handleScalableClose},
		pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE:    {needs: authz.Consume, handle: handleScalableSubscribe},
		pulsarpb.BaseCommand_SCALABLE_TOPIC_UNSUBSCRIBE:  {needs: nothingMore, handle: handleScalableUnsubscribe},
		pulsarpb.BaseCommand_WATCH_SCALABLE_TOPICS:       {needs: authz.Lookup, handle: handleWatchScalable},
		pulsarpb.BaseCommand_WATCH_SCALABLE_TOPICS_CLOSE: {needs: nothingMore, handle: handleWatchScalableClose},
		pulsarpb.BaseCommand_WATCH_TC_ASSIGNMENTS:        {needs: authz.Lookup, handle: handleWatchCoordinators},
		pulsarpb.BaseCommand_WATCH_TC_ASSIGNMENTS_CLOSE:  {needs: nothingMore, handle: handleWatchCoordinatorsClose},
	}
	return table[:]
}

// kindOf classifies errors of the codec for the log.
func kindOf(err error) ingress.WarningKind {
	switch {
	case errors.Is(err, protocol.ErrFrameTooLarge):
		return ingress.KindTooLarge
	case errors.Is(err, protocol.ErrBadCommand):
		return ingress.KindBadCommand
	case errors.Is(err, entryformat.ErrBadPayload):
		return ingress.KindBadPayload
	case errors.Is(err, entryformat.ErrChecksum):
		return ingress.KindChecksum
	}
	return ingress.KindBadFrame
}
