package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

// partitionProducer sends to one partition. The lock of its Producer guards it.
type partitionProducer struct {
	p     *Producer
	link  *link
	topic string

	session        session
	opened         bool
	epoch          uint64 // counts the attempts, so that a broker can tell the newer from the older
	name           string
	schemaVersion  []byte
	maxMessageSize int
	lastSequence   int64
	refusal        error // why the last attempt to connect failed

	batch   batch
	pending []*pendingEntry // in the order of sending
	timeout *time.Timer     // runs while something is pending
}

// waiter is the sender of one message.
type waiter struct {
	done func(MessageID, error)
	size int
}

// pendingEntry is an entry without a receipt.
type pendingEntry struct {
	send    *pulsarpb.CommandSend
	section []byte
	waiters []waiter
	batch   bool
	since   time.Time
}

func newPartitionProducer(p *Producer, name naming.TopicName) *partitionProducer {
	pp := &partitionProducer{p: p, topic: name.String(), name: p.opts.Name}
	pp.link = newLink(p.life, p.client, name, p.opts.ConnectionGroup, pp)
	return pp
}

func (pp *partitionProducer) register(ctx context.Context, s session) error {
	p := pp.p
	p.mu.Lock()
	cmd := &pulsarpb.CommandProducer{
		Topic: &pp.topic, ProducerId: &s.id, ProducerName: optional(pp.name), UserProvidedProducerName: new(p.opts.Name != ""),
		Epoch: new(pp.epoch), Schema: p.opts.Schema.encode(), Metadata: pairsOf(p.opts.Metadata),
	}
	pp.epoch++
	p.mu.Unlock()
	answer, err := s.request(ctx, func(request *uint64) *pulsarpb.BaseCommand {
		cmd.RequestId = request
		return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_PRODUCER.Enum(), Producer: cmd}
	})
	if HasCode(err, pulsarpb.ServerError_ProducerBlockedQuotaExceededException) { // this policy asks that sends fail and do not wait
		pp.failPending(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	pp.refusal = err
	if err != nil {
		return err
	}
	r := answer.ProducerSuccess
	pp.name, pp.schemaVersion, pp.maxMessageSize = r.GetProducerName(),
		encodeVersion(decodeVersion(r.GetSchemaVersion())), s.maxMessageSize
	if p.opts.Schema == nil { // Pulsar answers with the topic's latest version
		pp.schemaVersion = nil
	}
	if !pp.opened {
		pp.lastSequence = r.GetLastSequenceId()
		if p.opts.LastSequenceID != nil {
			pp.lastSequence = *p.opts.LastSequenceID
		}
	}
	return nil
}

func (pp *partitionProducer) connected(s session) {
	pp.p.mu.Lock()
	defer pp.p.mu.Unlock()
	pp.session, pp.opened = s, true
	for _, e := range pp.pending {
		pp.write(e)
	}
}

func (pp *partitionProducer) disconnected(s session) {
	pp.p.mu.Lock()
	defer pp.p.mu.Unlock()
	if pp.session == s {
		pp.session = session{}
	}
}

func (pp *partitionProducer) failed(err error) { pp.p.end(err) }

func (*partitionProducer) closeCommand(id uint64, request *uint64) *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_CLOSE_PRODUCER.Enum(), CloseProducer: &pulsarpb.CommandCloseProducer{
			ProducerId: &id, RequestId: request,
		},
	}
}

func (pp *partitionProducer) addMessage(m *Outgoing, w waiter) error {
	sequence := pp.lastSequence + 1
	if m.SequenceID != nil {
		sequence = *m.SequenceID
	}
	var err error
	if pp.batchable(m, w.size) {
		err = pp.addToBatch(m, sequence, w)
	} else {
		pp.flushBatch()
		err = pp.compressAndAdd(&pulsarpb.MessageMetadata{
			SequenceId: new(uint64(sequence)), Properties: m.pairs(), PartitionKey: m.key(), PartitionKeyB64Encoded: optional(m.KeyBase64),
			OrderingKey: m.OrderingKey, EventTime: optional(millisOf(m.EventTime)), DeliverAtTime: optional(int64(millisOf(m.DeliverAt))),
			ReplicateTo: m.ReplicateTo, NullValue: optional(m.NullValue),
		}, m.Payload, []waiter{w})
	}
	if err == nil {
		pp.lastSequence = max(pp.lastSequence, sequence)
	}
	return err
}

// compressAndAdd completes the metadata of a message or a batch of this producer.
func (pp *partitionProducer) compressAndAdd(meta *pulsarpb.MessageMetadata, body []byte, waiters []waiter) error {
	if len(body) > entryformat.MaxUncompressedSize {
		return fmt.Errorf("%w: %d bytes", ErrTooLarge, len(body))
	}
	meta.ProducerName, meta.PublishTime, meta.SchemaVersion = new(pp.name), new(millisOf(time.Now())), pp.schemaVersion
	meta.UncompressedSize = new(uint32(len(body)))
	// What does not shrink is sent as it is, so a batch that fitted still fits.
	if packed, err := entryformat.Compress(pp.p.opts.Compression, body); err == nil && len(packed) > 0 && len(packed) < len(body) {
		meta.Compression, body = &pp.p.opts.Compression, packed
	}
	return pp.addEntry(meta, body, waiters, meta.NumMessagesInBatch != nil)
}

func (pp *partitionProducer) addEntry(meta *pulsarpb.MessageMetadata, body []byte, waiters []waiter, batch bool) error {
	section, err := entryformat.AppendSection(make([]byte, 0, len(body)+128), meta, body)
	if err != nil {
		return err
	}
	const commandRoom = 128
	if len(body) > pp.maxMessageSize || len(section)+commandRoom > protocol.MaxFrameSize(pp.maxMessageSize) {
		return fmt.Errorf("%w: %d bytes, and the broker's maxMessageSize is %d", ErrTooLarge, len(section), pp.maxMessageSize)
	}
	e := &pendingEntry{section: section, waiters: waiters, batch: batch, since: time.Now(), send: &pulsarpb.CommandSend{
		SequenceId: new(meta.GetSequenceId()), HighestSequenceId: optional(meta.GetHighestSequenceId()),
		NumMessages: new(meta.GetNumMessagesInBatch()),
		IsChunk:     optional(meta.GetNumChunksFromMsg() > 1), Marker: optional(meta.MarkerType != nil),
		TxnidLeastBits: meta.TxnidLeastBits, TxnidMostBits: meta.TxnidMostBits,
	}}
	pp.pending = append(pp.pending, e)
	pp.write(e)
	if after := pp.p.opts.SendTimeout; pp.timeout == nil && after > 0 {
		pp.timeout = time.AfterFunc(after, pp.checkTimeout)
	}
	return nil
}

func (pp *partitionProducer) write(e *pendingEntry) {
	s := pp.session
	if s.conn == nil {
		return
	}
	e.send.ProducerId = &s.id
	head, err := protocol.AppendPayloadHeader(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEND.Enum(), Send: e.send,
	}, len(e.section))
	if err != nil {
		s.fail(err)
		return
	}
	s.write(outFrame{head: head, payload: e.section, producer: s.id})
}

// checkTimeout fails all that is pending when the oldest entry is overdue: later ones must not be stored without it.
func (pp *partitionProducer) checkTimeout() {
	p := pp.p
	p.mu.Lock()
	if len(pp.pending) == 0 {
		pp.timeout = nil
		p.mu.Unlock()
		return
	}
	if left := p.opts.SendTimeout - time.Since(pp.pending[0].since); left > 0 {
		pp.timeout.Reset(left)
		p.mu.Unlock()
		return
	}
	pp.timeout = nil
	err := fmt.Errorf("%w: no receipt from %s within %v", ErrTimeout, pp.topic, p.opts.SendTimeout)
	if pp.refusal != nil {
		err = fmt.Errorf("%w: %w", err, pp.refusal)
	}
	p.mu.Unlock()
	pp.failPending(err)
}

func (pp *partitionProducer) failPending(err error) {
	pp.p.mu.Lock()
	failed := pp.pending
	if waiters := pp.takeBatch().waiters; len(waiters) > 0 {
		failed = append(failed, &pendingEntry{waiters: waiters})
	}
	pp.pending = nil
	if s := pp.session; s.conn != nil {
		s.withdraw(s.id)
	}
	pp.p.mu.Unlock()
	for _, e := range failed {
		pp.p.finish(e, MessageID{}, err)
	}
}

var errOutOfOrder = errors.New("a receipt has overtaken another")

func (pp *partitionProducer) handle(s session, cmd *pulsarpb.BaseCommand, _ []byte) {
	if r := cmd.SendError; r != nil {
		pp.refused(s, r)
		return
	}
	r := cmd.SendReceipt
	id := MessageID{
		Position: positionOf(r.GetMessageId()), Topic: pp.topic, Partition: int32(pp.link.topic.Partition), BatchIndex: -1,
	}
	// Only the receipt of a duplicate may overtake, and those of a topic that stores nothing.
	e, err := pp.take(r.GetSequenceId(), id.Entry < 0 || !pp.link.topic.IsPersistent())
	switch {
	case err != nil:
		pp.link.restart(s)
	case e != nil:
		pp.p.finish(e, id, nil)
	}
}

func (pp *partitionProducer) refused(s session, r *pulsarpb.CommandSendError) {
	err := &ServerError{r.GetError(), r.GetMessage()}
	switch err.Code {
	case pulsarpb.ServerError_NotAllowedError:
		if e, _ := pp.take(r.GetSequenceId(), true); e != nil {
			pp.p.finish(e, MessageID{}, err)
		}
	case pulsarpb.ServerError_TopicTerminatedError, pulsarpb.ServerError_ProducerFenced:
		pp.failed(err)
	default:
		pp.link.restart(s)
	}
}

// take removes the oldest entry with a sequence id. It returns nil for one that has timed out.
func (pp *partitionProducer) take(sequence uint64, mayOvertake bool) (*pendingEntry, error) {
	pp.p.mu.Lock()
	defer pp.p.mu.Unlock()
	i := slices.IndexFunc(pp.pending, func(e *pendingEntry) bool { return e.send.GetSequenceId() == sequence })
	switch {
	case i < 0:
		return nil, nil
	case i > 0 && !mayOvertake:
		return nil, errOutOfOrder
	}
	e := pp.pending[i]
	copy(pp.pending[1:], pp.pending[:i])
	pp.pending[0], pp.pending = nil, pp.pending[1:]
	return e, nil
}
