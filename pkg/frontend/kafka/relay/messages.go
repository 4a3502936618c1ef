package relay

import (
	"encoding/json"

	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/recordcodec"
)

// Path is where the web port of an owner accepts links. A change of the messages needs a new one.
const Path = "/admin/geminga/v1/broker/kafka/relay"

// Consumer says who reads which partition. The nearby broker has checked its permissions.
type Consumer struct {
	Topic     string // as the consumer names it; empty if it names TopicID
	TopicID   [16]byte
	Partition int32

	ClientID, Software, Address string // for the topic's stats
}

func (c *Consumer) code(codec *recordcodec.Codec) {
	codec.Texts(&c.Topic, &c.ClientID, &c.Software, &c.Address)
	codec.UUID(&c.TopicID)
	recordcodec.Number(codec, &c.Partition)
}

// Request asks for the batches from an offset on.
type Request struct {
	Offset    int64
	MaxBytes  int32
	Committed bool // the isolation level is read_committed
	Waits     bool // at the end of the log, the owner waits some seconds for more
	WithBytes bool // the answer has Batches instead of Excerpts
}

func (r *Request) code(c *recordcodec.Codec) {
	recordcodec.Number(c, &r.Offset)
	recordcodec.Number(c, &r.MaxBytes)
	c.Flag(&r.Committed)
	c.Flag(&r.Waits)
	c.Flag(&r.WithBytes)
}

// Answer is what the owner would have answered to a Fetch of the partition.
type Answer struct {
	Code               int16 // Kafka's error code
	Start, Stable, End int64
	Next               int64 // the offset after the batches
	EndsInGap          bool  // the last offsets before Next have no record for the consumer
	Aborted            []Aborted

	Excerpts   []Excerpt
	Bytes      int    // of the batches that they name
	Sum        uint64 // of those batches
	Compacted  bool   // for the conversion of entries that Pulsar's producers have written
	NeedsBytes bool   // no Excerpt can name the first batch
	Batches    []byte // only for Request.WithBytes
}

// Aborted is an aborted transaction among the batches.
type Aborted struct{ Producer, First int64 }

// Excerpt is consecutive entries of one ledger.
type Excerpt struct {
	sharedlog.Location
	Count   int
	Skipped []int // ascending indexes of the entries that have no batch for the consumer
}

func (a *Answer) code(c *recordcodec.Codec) {
	recordcodec.Number(c, &a.Code)
	for _, offset := range []*int64{&a.Start, &a.Stable, &a.End, &a.Next} {
		recordcodec.Number(c, offset)
	}
	for _, flag := range []*bool{&a.EndsInGap, &a.Compacted, &a.NeedsBytes} {
		c.Flag(flag)
	}
	recordcodec.List(c, &a.Aborted, func(t *Aborted) {
		recordcodec.Number(c, &t.Producer)
		recordcodec.Number(c, &t.First)
	})
	recordcodec.List(c, &a.Excerpts, func(e *Excerpt) { e.code(c) })
	recordcodec.Number(c, &a.Bytes)
	recordcodec.Number(c, &a.Sum)
	c.Bytes(&a.Batches)
}

func (e *Excerpt) code(c *recordcodec.Codec) {
	l, group := &e.Ledger, int64(e.Ledger.Group)
	recordcodec.Number(c, &l.ID)
	recordcodec.Number(c, &group)
	l.Group = ledger.GroupID(group)
	recordcodec.Number(c, &l.Entries)
	recordcodec.Number(c, &e.Entry)
	recordcodec.Number(c, &e.Count)
	c.Flag(&e.Compacted)
	recordcodec.List(c, &e.Skipped, func(i *int) { recordcodec.Number(c, i) })
	if l.OnBookies() {
		return
	}
	recordcodec.Number(c, &l.Bytes)
	copied, _ := json.Marshal(l.Copy) // texts and numbers always encode
	c.Bytes(&copied)
	if c.Reading() && json.Unmarshal(copied, &l.Copy) != nil {
		c.Fail()
	}
}

// frameKind says what a frame is. A WebSocket message has one or more frames.
type frameKind uint8

const (
	openFrame frameKind = iota
	requestFrame
	closeFrame
	answerFrame // the only one that an owner sends
)

type frame struct {
	kind     frameKind
	handle   uint64
	consumer Consumer
	request  Request
	answer   Answer
}

func (f *frame) code(c *recordcodec.Codec) {
	recordcodec.Number(c, &f.kind)
	recordcodec.Number(c, &f.handle)
	switch f.kind {
	case openFrame:
		f.consumer.code(c)
	case requestFrame:
		f.request.code(c)
	case answerFrame:
		f.answer.code(c)
	case closeFrame:
	default:
		c.Fail()
	}
}
