package model

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/relay"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/security/auth"
)

// nearbyReads proves that a nearby broker finds batches in the storage. Otherwise it would hide its failures by asking the owner.
type nearbyReads struct {
	found, failed int
	last          error
}

func (n *nearbyReads) note(found bool, err error) {
	switch {
	case err != nil:
		n.failed, n.last = n.failed+1, err
	case found:
		n.found++
	}
}

// check allows a few failures, since retention may delete a ledger that the owner has just named.
func (n *nearbyReads) check(t *testing.T) {
	if n.failed > 2+n.found/10 {
		t.Errorf("a nearby broker has read from the storage %d times, and has failed %d times, last with: %v", n.found, n.failed, n.last)
	}
}

// readNearby replaces the records of an answer with those that a broker in another rack would serve for the same request. It
// leaves the answer alone where that broker would send the consumer back to the owner.
func (w *world) readNearby(p *Partition, asked kmsg.FetchRequestTopicPartition, answer *kmsg.FetchResponseTopicPartition) {
	ctx, cancel := context.WithCancel(w.ctx())
	defer cancel()
	owner := w.kafka.OpenRelayed(ctx, auth.Identity{}, relay.Consumer{Topic: p.Topic.Name.Local, Partition: p.Index})
	request := relay.Request{Offset: asked.FetchOffset, MaxBytes: asked.PartitionMaxBytes, Committed: true}
	a := owner.Read(request)
	storage := relay.Storage{Bookies: w.broker.Bookies, Archive: w.broker.Stores.Reader()}
	batches, err := storage.Batches(ctx, &a, w.broker.Catalog.Schemas.Bridge.NewMarker(p.Name))
	defer relay.Release(batches)
	if errors.Is(err, relay.ErrDiffers) {
		w.t.Fatalf("from offset %d of %s on, the entries of %+v give other batches", asked.FetchOffset, p.Name.Local, a)
	}
	w.nearby.note(len(batches) > 0, err)
	if a.NeedsBytes || err != nil {
		request.WithBytes = true
		a = owner.Read(request)
	}
	if a.Code != 0 || a.Next == asked.FetchOffset {
		return
	}
	answer.RecordBatches, answer.AbortedTransactions = a.Batches, nil
	for _, batch := range batches {
		answer.RecordBatches = append(answer.RecordBatches, batch.Data...)
	}
	if a.EndsInGap {
		answer.RecordBatches = append(answer.RecordBatches, kafkabatch.SkipBatch(a.Next)...)
	}
	for _, t := range a.Aborted {
		answer.AbortedTransactions = append(answer.AbortedTransactions,
			kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: t.Producer, FirstOffset: t.First})
	}
}
