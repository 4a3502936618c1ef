package client

import (
	"context"
	"fmt"
	"sync"
	"time"

	"geminga/rpc/pulsarpb"
)

// entry is the first entry that the broker must send.
func (s start) entry() Position {
	if s.id.FirstChunk != nil && s.inclusive {
		return *s.id.FirstChunk
	}
	return s.id.Position
}

// excludes reports that a message lies before the start, though its broker has sent it.
func (s start) excludes(id MessageID) bool {
	switch {
	case id.Position != s.id.Position:
		return false
	case s.inclusive:
		return id.BatchIndex < s.id.BatchIndex
	}
	return s.id.BatchIndex < 0 || id.BatchIndex <= s.id.BatchIndex
}

// Seek moves the subscription so that id is the next message. Earliest and Latest move all partitions, any other id its own.
func (k *Consumer) Seek(ctx context.Context, id MessageID) error {
	partitions := k.all()
	if !id.isEnd() {
		k.mu.Lock()
		partitions = []*partitionConsumer{k.partitionOf(id)}
		k.mu.Unlock()
		if partitions[0] == nil {
			return fmt.Errorf("%w: the message id %v names none of the consumer's partitions", ErrBadOption, id)
		}
	}
	return forAll(partitions, func(pc *partitionConsumer) error { return pc.seek(ctx, start{id: id, inclusive: true}) })
}

// SeekTime moves the subscription to the first message of each partition that was published at t or later.
func (k *Consumer) SeekTime(ctx context.Context, t time.Time) error {
	return forAll(k.all(), func(pc *partitionConsumer) error { return pc.seek(ctx, start{id: Latest(), time: t}) })
}

// seek returns when the consumer, which the broker closes for it, has subscribed again.
func (pc *partitionConsumer) seek(ctx context.Context, to start) error {
	k, l := pc.k, pc.link
	return l.exclusively(ctx, func(ctx context.Context) error {
		k.mu.Lock()
		pc.seeking = true
		k.mu.Unlock()
		_, err := l.request(ctx, func(id uint64, request *uint64) *pulsarpb.BaseCommand {
			seek := &pulsarpb.CommandSeek{ConsumerId: &id, RequestId: request, MessageId: to.entry().encode()}
			if !to.time.IsZero() {
				seek.MessageId, seek.MessagePublishTime = nil, new(millisOf(to.time))
			}
			return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_SEEK.Enum(), Seek: seek}
		})
		if s := l.session(); s.conn != nil { // what arrived meanwhile was discarded, so also after an error
			l.restart(s)
		}
		k.mu.Lock()
		pc.seeking = false
		if err == nil {
			pc.discardQueued()
			pc.from, pc.arrived, pc.repeated, pc.acks = to, nil, nil, acks{}
		}
		k.mu.Unlock()
		if err != nil {
			return err
		}
		return retry(ctx, passingOnReconnect, func() error { return l.connect(ctx) })
	})
}

func lastIDCommand(id uint64, request *uint64) *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_GET_LAST_MESSAGE_ID.Enum(), GetLastMessageId: &pulsarpb.CommandGetLastMessageId{
			ConsumerId: &id, RequestId: request,
		},
	}
}

func (k *Consumer) lastIDs(ctx context.Context) (map[*partitionConsumer]*pulsarpb.CommandGetLastMessageIdResponse, error) {
	var mu sync.Mutex
	all := map[*partitionConsumer]*pulsarpb.CommandGetLastMessageIdResponse{}
	return all, forAll(k.all(), func(pc *partitionConsumer) error {
		if !pc.link.topic.IsPersistent() {
			return nil
		}
		return pc.link.exclusively(ctx, func(ctx context.Context) error {
			answer, err := pc.link.request(ctx, lastIDCommand)
			mu.Lock()
			defer mu.Unlock()
			all[pc] = answer.GetGetLastMessageIdResponse()
			return err
		})
	})
}

// LastMessageIDs returns the id of the last message of each persistent partition, by its name. That of an empty one has the entry
// -1.
func (k *Consumer) LastMessageIDs(ctx context.Context) (map[string]MessageID, error) {
	answers, err := k.lastIDs(ctx)
	if err != nil {
		return nil, err
	}
	ids := make(map[string]MessageID, len(answers))
	for pc, answer := range answers {
		last := answer.GetLastMessageId()
		ids[pc.topic] = MessageID{
			Position: positionOf(last), Topic: pc.topic, Partition: int32(pc.link.topic.Partition), BatchIndex: last.GetBatchIndex(),
		}
	}
	return ids, nil
}

// HasNext reports whether Receive has a message, and waits for those that are stored and have not yet arrived. It is for readers
// and Exclusive consumers: others may wait for messages that go elsewhere.
func (k *Consumer) HasNext(ctx context.Context) (has bool, _ error) {
	found := func() { has = true }
	if err := k.whenReady(ctx, func() bool { return true }, found); has || err != nil {
		return has, err
	}
	answers, err := k.lastIDs(ctx)
	if err != nil {
		return false, err
	}
	err = k.whenReady(ctx, func() bool {
		for pc, answer := range answers {
			last, acked := positionOf(answer.GetLastMessageId()), answer.GetConsumerMarkDeletePosition()
			if last.Entry >= 0 && (acked == nil || positionOf(acked).compare(last) < 0) &&
				(pc.arrived == nil || pc.arrived.compare(last) < 0) {
				return false
			}
		}
		return true
	}, found)
	return has, err
}
