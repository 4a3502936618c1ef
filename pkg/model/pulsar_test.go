package model

import (
	"cmp"
	"encoding/binary"
	"errors"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/transactions/txn"
	"geminga/rpc/pulsarpb"
)

const coordinatorTopic = "persistent://pulsar/system/transaction_coordinator_assign-partition-0"

// pulsarProducer is a connection with one producer.
type pulsarProducer struct {
	*brokertest.Peer
	world *world
	txn   *txn.ID // nil outside a transaction
}

func (p pulsarProducer) send(meta *pulsarpb.MessageMetadata, body []byte) {
	sequence := cmp.Or(meta.SequenceId, p.Id())
	meta.ProducerName, meta.SequenceId = new("p"), sequence
	send := &pulsarpb.CommandSend{
		ProducerId: new(uint64(1)), SequenceId: sequence, NumMessages: meta.NumMessagesInBatch, IsChunk: new(meta.Uuid != nil),
	}
	if p.txn != nil {
		send.TxnidMostBits, send.TxnidLeastBits = &p.txn.Most, &p.txn.Least
	}
	section, err := entryformat.AppendSection(nil, meta, body)
	p.world.must(err)
	frame, err := protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEND.Enum(), Send: send,
	}, section)
	p.world.must(err)
	p.Write(frame)
	p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
}

func keyOf(r *Record) *string {
	if r.Key == "" {
		return nil
	}
	return &r.Key
}

// produceByPulsar sends a message, a batch, or a message in chunks. id is nil outside a transaction.
func (w *world) produceByPulsar(p *Partition, id *txn.ID, in *Transaction) {
	producer := pulsarProducer{w.dialPulsar(), w, id}
	defer hangUp(producer.Conn)
	producer.Producer(p.Name.String(), 1, "")
	switch n := w.random.IntN(5); {
	case n == 0 && in == nil && !p.Name.IsSegment(): // A cumulative acknowledgement between the chunks would take the first.
		w.sendChunks(producer, p)
	case n <= 2:
		w.sendBatch(producer, p, in)
	default:
		r := w.newRecord(p, in, 1)
		w.note("produce %v to %s by Pulsar's protocol", r, p.Name.Local)
		version, sent := w.pulsarVersion(r), w.producerTime()
		producer.send(&pulsarpb.MessageMetadata{
			PartitionKey: keyOf(r), PublishTime: new(uint64(sent)), EventTime: w.stamp(r, sent), SchemaVersion: version,
		}, pulsarValue(version, r))
		w.Store(p, r)
	}
}

func (w *world) sendBatch(producer pulsarProducer, p *Partition, in *Transaction) {
	var records []*Record
	var body []byte
	sent := w.producerTime()
	for range 1 + w.random.IntN(3) {
		r := w.newRecord(p, in, 1)
		records = append(records, r)
		value := pulsarValue(w.pulsarVersion(records[0]), r)
		single, err := proto.Marshal(&pulsarpb.SingleMessageMetadata{
			PartitionKey: keyOf(r), EventTime: w.stamp(r, sent), PayloadSize: new(int32(len(value))),
		})
		w.must(err)
		body = append(append(binary.BigEndian.AppendUint32(body, uint32(len(single))), single...), value...)
	}
	w.note("produce %v to %s in a batch of Pulsar's", records, p.Name.Local)
	producer.send(&pulsarpb.MessageMetadata{
		NumMessagesInBatch: new(int32(len(records))), PublishTime: new(uint64(sent)), SchemaVersion: w.pulsarVersion(records[0]),
	}, body)
	for _, r := range records {
		w.Store(p, r)
	}
}

// sendChunks lets another producer come between the chunks. The message counts where its last chunk is.
func (w *world) sendChunks(producer pulsarProducer, p *Partition) {
	const chunks = 3
	r, sent := w.newRecord(p, nil, chunks), w.producerTime()
	eventTime, sequence := w.stamp(r, sent), producer.Id()
	w.note("produce %v to %s in chunks", r, p.Name.Local)
	value := pulsarValue(w.pulsarVersion(r), r)
	for i := range chunks {
		producer.send(&pulsarpb.MessageMetadata{
			PartitionKey: keyOf(r), PublishTime: new(uint64(sent)), EventTime: eventTime, SchemaVersion: w.pulsarVersion(r),
			Uuid: &r.Value, SequenceId: sequence,
			ChunkId: new(int32(i)), NumChunksFromMsg: new(int32(chunks)), TotalChunkMsgSize: new(int32(len(value))),
		}, value[i*len(value)/chunks:(i+1)*len(value)/chunks])
		if i < chunks-1 && w.oneIn(2) {
			other := pulsarProducer{w.dialPulsar(), w, nil}
			other.Producer(p.Name.String(), 1, "")
			w.sendBatch(other, p, nil)
			hangUp(other.Conn)
		}
	}
	w.Store(p, r)
}

func (w *world) dialCoordinator() *brokertest.Peer {
	c := w.dialPulsar()
	c.Lookup(coordinatorTopic)
	return c
}

func (w *world) beginByPulsar(partitions []*Partition, in *Transaction) {
	w.note("begin %s by Pulsar's protocol", in.Name)
	c := w.dialCoordinator()
	defer hangUp(c.Conn)
	c.Send(&pulsarpb.BaseCommand{
		Type:   pulsarpb.BaseCommand_NEW_TXN.Enum(),
		NewTxn: &pulsarpb.CommandNewTxn{RequestId: c.Id(), TxnTtlSeconds: new(uint64(transactionTimeout.Milliseconds()))},
	})
	begun := c.Expect(pulsarpb.BaseCommand_NEW_TXN_RESPONSE).NewTxnResponse
	w.wantNoError(begun.Error, begun)
	id := txn.ID{Most: begun.GetTxnidMostBits(), Least: begun.GetTxnidLeastBits()}
	for _, p := range partitions {
		c.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ADD_PARTITION_TO_TXN.Enum(),
			AddPartitionToTxn: &pulsarpb.CommandAddPartitionToTxn{
				RequestId: c.Id(), TxnidMostBits: &id.Most, TxnidLeastBits: &id.Least, Partitions: []string{p.Name.String()},
			}})
		added := c.Expect(pulsarpb.BaseCommand_ADD_PARTITION_TO_TXN_RESPONSE).AddPartitionToTxnResponse
		w.wantNoError(added.Error, added)
		w.produceByPulsar(p, &id, in)
	}
	in.End = func(commit bool) {
		c, action := w.dialCoordinator(), pulsarpb.TxnAction_ABORT
		defer hangUp(c.Conn)
		if commit {
			action = pulsarpb.TxnAction_COMMIT
		}
		c.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_END_TXN.Enum(), EndTxn: &pulsarpb.CommandEndTxn{
			RequestId: c.Id(), TxnidMostBits: &id.Most, TxnidLeastBits: &id.Least, TxnAction: &action,
		}})
		ended := c.Expect(pulsarpb.BaseCommand_END_TXN_RESPONSE).EndTxnResponse
		w.wantNoError(ended.Error, ended)
	}
}

func (w *world) wantNoError(code *pulsarpb.ServerError, answer any) {
	w.t.Helper()
	if code != nil {
		w.t.Fatal(answer)
	}
}

// pulsarEntry is what a consumer acknowledges at once: a message, all its chunks, or a batch.
type pulsarEntry struct {
	ids      []*pulsarpb.MessageIdData
	messages []Delivered
}

func messagesOf(entries []pulsarEntry) (messages []Delivered) {
	for _, e := range entries {
		messages = append(messages, e.messages...)
	}
	return messages
}

// readByPulsar reads all partitions to their ends, and acknowledges some of the entries.
func (w *world) readByPulsar(t *Topic, r *Reader) {
	for _, p := range t.Partitions {
		at, c := r.Places[p.Index], w.dialPulsar()
		c.Subscribe(brokertest.Subscribing{Topic: p.Name.String(), Name: r.Name, Id: 1, Schema: w.ConsumerSchema()})
		if !at.Holds {
			at.BeginHolding(p, nil)
			w.ApplyRules()
		}
		entries := w.receiveAll(c)
		got, finished := w.Check(r, p, messagesOf(entries)), 0
		for _, e := range entries[:w.random.IntN(len(entries)+1)] {
			c.Ack(1, pulsarpb.CommandAck_Individual, e.ids...)
			finished += len(e.messages)
		}
		w.note("the subscription %s reads %v from %s, and acknowledges %d", r.Name, got, p.Name.Local, finished)
		if finished > 0 {
			at.Next = got[finished-1].Number + 1
		}
		at.BeginHolding(p, got)
		w.ApplyRules()
		hangUp(c.Conn)
	}
}

func (w *world) receiveAll(c *brokertest.Peer) (entries []pulsarEntry) {
	c.Flow(1, 1_000_000)
	incomplete := map[string]*pulsarEntry{}
	for {
		cmd, payload, err := c.FrameWithin(time.Second)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return entries
		}
		w.must(err)
		if cmd.Message == nil {
			continue
		}
		var section entryformat.Section
		var meta entryformat.Metadata
		w.must(errors.Join(section.Parse(payload), section.Verify(), meta.Parse(section.Metadata)))
		if meta.Chunks <= 1 {
			entries = append(entries, pulsarEntry{[]*pulsarpb.MessageIdData{cmd.Message.MessageId}, w.Unpack(&meta, &section)})
			continue
		}
		if meta.ChunkID == 0 {
			incomplete[string(meta.UUID)] = &pulsarEntry{messages: []Delivered{{Key: string(meta.PartitionKey), Offset: -1}}}
		}
		if e := incomplete[string(meta.UUID)]; e != nil {
			e.ids = append(e.ids, cmd.Message.MessageId)
			e.messages[0].Value += string(section.Body)
			if len(e.ids) == int(meta.Chunks) {
				e.messages[0].Value = w.FromPulsarValue(meta.SchemaVersion, []byte(e.messages[0].Value), nil)
				entries = append(entries, *e)
			}
		}
	}
}
