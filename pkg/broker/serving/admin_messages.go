package serving

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
	"geminga/pkg/transactions/txnbuffer"
	"geminga/rpc/pulsarpb"
)

// Messages finds and reads entries of a topic without partitions, or of one partition, on its owner.
type Messages struct{ caller *topicCaller }

// MessageID is an entry's id as clients write it: -1:-1 is the earliest, MaxInt64 in both fields the latest.
type MessageID struct {
	Ledger int64 `json:"ledgerId"`
	Entry  int64 `json:"entryId"`
}

func (id MessageID) position() ledger.Position {
	return PositionOf(uint64(id.Ledger), uint64(id.Entry))
}

// IDAt is a position as clients write it.
func IDAt(p ledger.Position) MessageID {
	if p == ledger.Earliest {
		return MessageID{-1, -1}
	}
	return MessageID{int64(p.Ledger), int64(p.Entry)}
}

// MessagePosition is Pulsar's ResetCursorData: a message, and whether a request excludes it.
type MessagePosition struct {
	MessageID
	BatchIndex int32 `json:"batchIndex"` // negative: the whole entry
	Excluded   bool  `json:"excluded"`
}

func (p MessagePosition) inTopic() topic.MessagePosition {
	at := p.position()
	if id := (ledger.Position{Entry: ledger.EntryID(p.Entry)}); keyshared.IsSplitID(id) {
		_, p.BatchIndex, _ = keyshared.ParseSplitID(id)
	}
	if at != ledger.Latest {
		at.Entry = min(at.Entry, math.MaxInt64/2) // so that the entries behind it can be counted
	}
	return topic.MessagePosition{Position: at, BatchIndex: p.BatchIndex, Excluded: p.Excluded}
}

// StoredEntry is a message, or a batch of them.
type StoredEntry struct {
	Metadata *pulsarpb.MessageMetadata
	Broker   entryformat.BrokerEntry
	Size     int    // of the body as it is stored
	Body     []byte // decompressed, unless it is encrypted or a chunk
	// An entry that is not shown, because of its transaction or an earlier one that is open, has only its publish time.
	Uncommitted, Aborted bool
}

// ReadEntry reads one entry of a topic, acknowledged or not.
func (m *Messages) ReadEntry(ctx context.Context, name naming.TopicName, ledgerID, entry int64) (StoredEntry, error) {
	at := keyshared.EntryOf(ledger.Position{Ledger: ledger.ID(ledgerID), Entry: ledger.EntryID(entry)})
	var readable bool
	var verdict txnbuffer.Verdict
	payload, err := onTopic(ctx, m.caller, name, func(lt *Loaded, done func([]byte, error)) {
		lt.Topic.Finder().ReadEntry(at, func(payload []byte, err error) {
			readable, verdict = lt.Topic.Transactions().Readable(at), lt.Topic.Transactions().Judge(payload, at)
			done(bytes.Clone(payload), err)
		})
	})
	switch {
	case err != nil:
		return StoredEntry{}, err
	case verdict == txnbuffer.Trimmed:
		return StoredEntry{}, fmt.Errorf("%s of %s: %w", at, name, refusal.ErrNoEntry)
	case verdict == txnbuffer.Marker:
		return parseHidden(payload, StoredEntry{})
	case verdict == txnbuffer.IsAborted || !readable:
		return parseHidden(payload, StoredEntry{Aborted: verdict == txnbuffer.IsAborted, Uncommitted: !readable})
	}
	return parseEntry(kafkabatch.ToPulsar(payload, entryformat.MaxUncompressedSize))
}

// parseHidden completes an entry whose messages must not be shown.
func parseHidden(payload []byte, e StoredEntry) (StoredEntry, error) {
	var section entryformat.Section
	var md entryformat.Metadata
	if err := cmp.Or(section.Parse(payload), md.Parse(section.Metadata), e.Broker.Parse(section.BrokerEntry)); err != nil {
		return e, err
	}
	e.Metadata = &pulsarpb.MessageMetadata{PublishTime: &md.PublishTime}
	if md.IsMarker {
		e.Metadata.MarkerType = &md.Marker
	}
	return e, nil
}

func parseEntry(payload []byte) (e StoredEntry, err error) {
	var section entryformat.Section
	if err := section.Parse(payload); err != nil {
		return e, err
	}
	md := &pulsarpb.MessageMetadata{}
	if err := cmp.Or(proto.Unmarshal(section.Metadata, md), e.Broker.Parse(section.BrokerEntry)); err != nil {
		return e, fmt.Errorf("%w: %w", entryformat.ErrBadPayload, err)
	}
	e.Metadata, e.Size, e.Body = md, len(section.Body), section.Body
	if len(md.EncryptionKeys) == 0 && md.GetNumChunksFromMsg() <= 1 {
		e.Body, err = entryformat.Decompress(md.GetCompression(), section.Body, md.GetUncompressedSize())
	}
	return e, err
}

func (m *Messages) findEntry(
	ctx context.Context, name naming.TopicName, find func(*Loaded, func(ledger.Position, error)),
) (MessageID, error) {
	p, err := onTopic(ctx, m.caller, name, find)
	return IDAt(p), err
}

// FindInBacklog returns entry n of a backlog, counted from 1. As in Pulsar, a subscription that is not there is created at
// the earliest message, if a consumer could create it.
func (m *Messages) FindInBacklog(ctx context.Context, name naming.TopicName, subscription string, n int64) (MessageID, error) {
	if err := checkSubscription(subscription, nil); err != nil {
		return MessageID{}, err
	}
	return m.findEntry(ctx, name, func(lt *Loaded, done func(ledger.Position, error)) {
		lt.Topic.Subscriptions().FindInBacklog(subscription, n, func(p ledger.Position, err error) {
			if !errors.Is(err, refusal.ErrNoSubscription) || !lt.Policies().AutoSubscriptionCreation.Allow {
				done(p, err)
				return
			}
			lt.Topic.Subscriptions().Create(subscription, ledger.Earliest, nil, func(err error) {
				if err != nil {
					done(p, err)
					return
				}
				lt.Topic.Subscriptions().FindInBacklog(subscription, n, done)
			})
		})
	})
}

// FindNth returns entry n, counted from 1 at either end of the topic, or the nearest one.
func (m *Messages) FindNth(ctx context.Context, name naming.TopicName, n int64, fromEnd bool) (MessageID, error) {
	return m.findEntry(ctx, name, func(lt *Loaded, done func(ledger.Position, error)) {
		done(lt.Topic.Finder().FindNth(n, fromEnd))
	})
}

// FindTime returns the first entry that was published at a time or later.
func (m *Messages) FindTime(ctx context.Context, name naming.TopicName, millis int64) (MessageID, error) {
	return m.findEntry(ctx, name, func(lt *Loaded, done func(ledger.Position, error)) { lt.Topic.Finder().FindTime(millis, done) })
}

// FindIndex returns the entry with the message of an index.
func (m *Messages) FindIndex(ctx context.Context, name naming.TopicName, index int64) (MessageID, error) {
	return m.findEntry(ctx, name, func(lt *Loaded, done func(ledger.Position, error)) { lt.Topic.Finder().FindIndex(index, done) })
}

// View returns the entries that a topic's readers can get now.
func (m *Messages) View(ctx context.Context, name naming.TopicName) (managedledger.View, error) {
	return onTopic(ctx, m.caller, name, func(lt *Loaded, done func(managedledger.View, error)) { done(lt.Topic.Finder().View()) })
}

// LastMessage returns where a topic ends.
func (m *Messages) LastMessage(ctx context.Context, name naming.TopicName) (MessagePosition, error) {
	last, err := onTopic(ctx, m.caller, name, func(lt *Loaded, done func(subscription.LastMessage, error)) {
		lt.Topic.Finder().LastMessage(done)
	})
	return MessagePosition{MessageID: IDAt(last.Position), BatchIndex: last.BatchIndex}, err
}

// BytesAfter estimates the size of the entries after a position.
func (m *Messages) BytesAfter(ctx context.Context, name naming.TopicName, at MessagePosition) (int64, error) {
	return onTopic(ctx, m.caller, name, func(lt *Loaded, done func(int64, error)) {
		done(lt.Topic.Finder().BytesAfter(at.inTopic().Position))
	})
}

// PositionOf translates an id: clients write -1:-1 for the earliest and the largest int64 twice for the latest message. A split id
// gives the position of its batch.
func PositionOf(l, e uint64) ledger.Position {
	switch {
	case l > math.MaxInt64:
		return ledger.Earliest
	case l == math.MaxInt64:
		return ledger.Latest
	}
	return keyshared.EntryOf(ledger.Position{Ledger: ledger.ID(l), Entry: max(ledger.NoEntry, ledger.EntryID(e))})
}
