package brokertest

import (
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/transactions/txn"
	"geminga/rpc/pulsarpb"
)

// AnswerForCoordinators makes the topics that open from now on ask answer, so that a test can end transactions by itself.
func (s *Broker) AnswerForCoordinators(answer func(txn.Question) txn.Answer) {
	s.Topics.TopicEnv.Verify = func(q txn.Question, done func(txn.Answer, error)) { done(answer(q), nil) }
	s.Topics.Serving("") // takes the lock that every opening takes later
}

// PublishIn sends a message of producer 1 as the Go client does, with the transaction's id only in the command.
func (p *Peer) PublishIn(id txn.ID, key, body string) *pulsarpb.MessageIdData {
	p.T.Helper()
	sequence := p.Id()
	section, err := entryformat.AppendSection(nil, &pulsarpb.MessageMetadata{
		ProducerName: new("p"), SequenceId: sequence, PublishTime: new(uint64(1)), PartitionKey: &key,
	}, []byte(body))
	frame, bad := protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEND.Enum(),
		Send: &pulsarpb.CommandSend{
			ProducerId: new(uint64(1)), SequenceId: sequence, TxnidMostBits: &id.Most, TxnidLeastBits: &id.Least,
		},
	}, section)
	Steps(p.T, err, nil, bad, nil)
	p.Write(frame)
	return p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT).SendReceipt.MessageId
}
