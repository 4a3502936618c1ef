package client

import (
	"context"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// partitionConsumer receives from one partition. The lock of its Consumer guards it.
type partitionConsumer struct {
	k     *Consumer
	link  *link
	end   context.CancelFunc // of the link
	topic string

	session    session
	from       start
	epoch      uint64 // rises with each rewind; a broker's messages with a lower one are stale
	generation int    // rises when what has arrived is discarded
	seeking    bool
	reachedEnd bool

	// arrived is the furthest entry that was queued, or before which a subscription that is not durable began. nil: none.
	arrived *Position
	// repeated is set while the broker sends entries again that have arrived, up to this one.
	repeated *Position

	flow
	acks
}

func newPartitionConsumer(k *Consumer, name naming.TopicName, from start) *partitionConsumer {
	pc := &partitionConsumer{k: k, topic: name.String(), from: from, seeking: !from.time.IsZero() && name.IsPersistent()}
	life, end := context.WithCancel(k.life)
	pc.link, pc.end = newLink(life, k.client, name, k.opts.ConnectionGroup, pc), end
	return pc
}

func (pc *partitionConsumer) register(ctx context.Context, s session) error {
	cmd, unknownStart := pc.subscribeCommand(s.id)
	_, err := s.request(ctx, func(request *uint64) *pulsarpb.BaseCommand {
		cmd.RequestId = request
		return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_SUBSCRIBE.Enum(), Subscribe: cmd}
	})
	if err != nil || !unknownStart {
		return err
	}
	// "The end" would be another place after a reconnect, and what lies between the two would be missed.
	answer, err := s.request(ctx, func(request *uint64) *pulsarpb.BaseCommand { return lastIDCommand(s.id, request) })
	if at := answer.GetGetLastMessageIdResponse().GetConsumerMarkDeletePosition(); at != nil {
		pc.k.mu.Lock()
		defer pc.k.mu.Unlock()
		pc.arrived = new(positionOf(at))
	}
	return err
}

func (pc *partitionConsumer) subscribeCommand(id uint64) (_ *pulsarpb.CommandSubscribe, unknownStart bool) {
	k, o := pc.k, &pc.k.opts
	k.mu.Lock()
	defer k.mu.Unlock()
	pc.reachedEnd = false
	cmd := &pulsarpb.CommandSubscribe{
		Topic: &pc.topic, Subscription: &o.Subscription, SubType: &o.Type, ConsumerId: &id, ConsumerName: &o.Name,
		PriorityLevel: optional(o.Priority),
		Durable:       new(!o.NonDurable), ReadCompacted: optional(o.ReadCompacted), ConsumerEpoch: new(pc.epoch),
		Metadata: pairsOf(o.Metadata),
		// A partition of a topic that exists may have to be created.
		ForceTopicCreation: new(k.pattern == nil && (!o.NoCreate || pc.link.topic.Partition >= 0)),
	}
	if pc.from.id.Ledger < 0 {
		cmd.InitialPosition = pulsarpb.CommandSubscribe_Earliest.Enum()
	}
	if !o.NonDurable || !pc.link.topic.IsPersistent() {
		return cmd, false
	}
	if pc.arrived != nil {
		cmd.StartMessageId, pc.repeated = pc.arrived.encode(), pc.arrived
		return cmd, false
	}
	cmd.StartMessageId = pc.from.entry().encode()
	return cmd, pc.from.id.Position == Latest().Position
}

func (pc *partitionConsumer) connected(s session) {
	pc.k.mu.Lock()
	defer pc.k.mu.Unlock()
	if !pc.k.opts.NonDurable { // the broker sends everything again that is not acknowledged
		pc.discardQueued()
		pc.arrived, pc.repeated = nil, nil
	}
	// Without a size, the first Flow is of one permit. Geminga sends a consumer that began with more some batches in advance.
	pc.session, pc.permits, pc.spilled, pc.messageSize = s, 0, nil, 0
	pc.sendUnsentAcks()
	pc.grant()
}

func (pc *partitionConsumer) disconnected(s session) {
	pc.k.mu.Lock()
	defer pc.k.mu.Unlock()
	if pc.session == s {
		pc.session = session{}
	}
}

func (pc *partitionConsumer) failed(err error) {
	if pc.k.pattern != nil && HasCode(err, pulsarpb.ServerError_TopicNotFound) {
		pc.leave()
		return
	}
	pc.k.end(err)
}

// leave takes a partition out of its consumer, after the broker has removed it.
func (pc *partitionConsumer) leave() {
	pc.end()
	if s := pc.link.session(); pc.link.drop(s) {
		s.remove(s.id)
	}
	pc.k.remove(pc)
}

func (*partitionConsumer) closeCommand(id uint64, request *uint64) *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_CLOSE_CONSUMER.Enum(), CloseConsumer: &pulsarpb.CommandCloseConsumer{
			ConsumerId: &id, RequestId: request,
		},
	}
}

func (pc *partitionConsumer) handle(s session, cmd *pulsarpb.BaseCommand, payload []byte) {
	pc.k.mu.Lock()
	defer pc.k.mu.Unlock()
	switch {
	case cmd.ReachedEndOfTopic != nil:
		pc.reachedEnd = true
	case cmd.Message != nil && pc.session == s:
		pc.arrive(newEntry(pc, cmd.Message, payload), cmd.Message.ConsumerEpoch)
	}
}

func (pc *partitionConsumer) send(cmd *pulsarpb.BaseCommand) {
	if pc.session.conn != nil {
		pc.session.send(cmd)
	}
}

// discardQueued forgets all of this partition that the application has not yet received.
func (pc *partitionConsumer) discardQueued() {
	k := pc.k
	pc.generation++
	if pc.queued > 0 {
		k.queue = slices.DeleteFunc(k.queue, func(e *entry) bool {
			if e.partition == pc {
				k.queueBytes -= e.size
			}
			return e.partition == pc
		})
	}
	if k.ready != nil && k.ready.ID.Topic == pc.topic {
		k.ready = nil
	}
	k.chunked = slices.DeleteFunc(k.chunked, func(a *assembly) bool { return a.partition == pc })
	pc.queued, pc.batches = 0, nil
	k.feedStarved()
}
