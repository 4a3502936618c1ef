package broker

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/protocol"
	"geminga/rpc/pulsarpb"
)

// PARTITIONED_METADATA tells how many partitions a topic has; 0 for one that is not partitioned or does not exist yet. One
// that does not exist is made, if topics that clients name are to have partitions. If topics must not be made, by the
// rules or because the client says so (metadata_auto_creation_enabled), it is TopicNotFound.
// Clients with transactions begin by asking for the coordinators' topic: NotAllowedError makes them fail at once.
func handlePartitionedMetadata(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.PartitionMetadata
	request := req.GetRequestId()
	name, err := protocol.ParseTopicName(req.GetTopic())
	if req.GetTopic() == coordinatorsTopic {
		err = errNoTransactions
	}
	if err != nil {
		c.partitions(request, 0, err)
		return nil
	}
	askMetadata(c, func(ctx context.Context) (int, error) {
		return c.server.catalog.PartitionsForClient(ctx, name, req.GetMetadataAutoCreationEnabled())
	}, func(n int, err error) { c.partitions(request, uint32(n), err) })
	return nil
}

const coordinatorsTopic = "persistent://pulsar/system/transaction_coordinator_assign"

func (c *conn) partitions(request uint64, n uint32, err error) {
	r := &pulsarpb.CommandPartitionedTopicMetadataResponse{RequestId: proto.Uint64(request)}
	if err != nil {
		code := c.quietCode(err)
		r.Response = pulsarpb.CommandPartitionedTopicMetadataResponse_Failed.Enum()
		r.Error, r.Message = code.Enum(), proto.String(c.server.errors.text(code, err))
	} else {
		r.Response = pulsarpb.CommandPartitionedTopicMetadataResponse_Success.Enum()
		r.Partitions = proto.Uint32(n)
	}
	c.reply(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_PARTITIONED_METADATA_RESPONSE.Enum(), PartitionMetadataResponse: r,
	})
}

// quietCode is codeOf for the answers to lookups, where ServiceNotReady costs the client its connection. That is right
// only when this broker goes away, or when the client would give up otherwise; and for an unknown listener, as in Pulsar.
func (c *conn) quietCode(err error) protocol.ServerError {
	code := c.server.errors.codeOf(err)
	if code == pulsarpb.ServerError_ServiceNotReady && !c.server.closing.Load() && !c.givesUpOnMetadataError() && !errors.Is(err, ErrNoListener) {
		return pulsarpb.ServerError_MetadataError
	}
	return code
}
