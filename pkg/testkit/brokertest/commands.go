package brokertest

import (
	"testing/synctest"

	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

func (p *Peer) PublishOne(topic string) {
	p.T.Helper()
	p.Producer(topic, 99, "")
	p.Publish(99, 0, "alive")
}

// CloseProducer closes producer 1.
func (p *Peer) CloseProducer() {
	p.T.Helper()
	id := uint64(1)
	p.Send(&pulsarpb.BaseCommand{
		Type:          pulsarpb.BaseCommand_CLOSE_PRODUCER.Enum(),
		CloseProducer: &pulsarpb.CommandCloseProducer{ProducerId: &id, RequestId: p.Id()},
	})
	p.Expect(pulsarpb.BaseCommand_SUCCESS)
}

// Partitions asks for the number of partitions of a topic. It is -1 when the topic is TopicNotFound.
func (p *Peer) Partitions(topic string, create bool) int {
	p.T.Helper()
	p.Send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_PARTITIONED_METADATA.Enum(),
		PartitionMetadata: &pulsarpb.CommandPartitionedTopicMetadata{
			Topic: &topic, RequestId: p.Id(), MetadataAutoCreationEnabled: &create,
		},
	})
	r := p.Expect(pulsarpb.BaseCommand_PARTITIONED_METADATA_RESPONSE).PartitionMetadataResponse
	switch {
	case r.GetResponse() == pulsarpb.CommandPartitionedTopicMetadataResponse_Success:
		return int(r.GetPartitions())
	case r.GetError() == pulsarpb.ServerError_TopicNotFound:
		return -1
	}
	p.T.Fatalf("told %v", r)
	return 0
}

// HearsNothing fails if a frame comes before the answer to a PING. In a bubble.
func (p *Peer) HearsNothing() {
	p.T.Helper()
	synctest.Wait()
	p.Write(protocol.AppendPing(nil))
	p.Expect(pulsarpb.BaseCommand_PONG)
}

// Refusal looks a topic up and returns the code with which a producer is refused.
func (p *Peer) Refusal(topic string) pulsarpb.ServerError {
	p.T.Helper()
	p.Lookup(topic)
	return p.Fails(ProducerCommand(topic, 99, *p.Id(), "")).GetError()
}

// Succeeds sends a request and waits for its SUCCESS, whatever else was on its way.
func (p *Peer) Succeeds(cmd *pulsarpb.BaseCommand) {
	p.T.Helper()
	id, _ := protocol.RequestID(cmd)
	p.Send(cmd)
	for {
		got, _, err := p.Frame()
		if err != nil {
			p.T.Fatal(err)
		}
		if got.GetType() == pulsarpb.BaseCommand_ERROR && got.Error.GetRequestId() == id {
			p.T.Fatalf("%v was refused: %v", cmd.GetType(), got.Error)
		}
		if got.GetType() == pulsarpb.BaseCommand_SUCCESS && got.Success.GetRequestId() == id {
			return
		}
	}
}
