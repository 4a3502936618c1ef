//go:build synctests

package simulation

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/model"
)

var (
	reachedShareAccept  = newPath("team: a share group accepts a record")
	reachedShareRelease = newPath("team: a share group gets a record that it had released")
)

func (w *team) configureShareGroup(name string, configs map[string]string) {
	configs["share.auto.offset.reset"], configs["share.isolation.level"] = "earliest", "read_committed"
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}
	for config, value := range configs {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: config, Value: &value})
	}
	w.retry(func(ctx context.Context) error {
		app := w.anyApplication()
		c := app.kafka()
		defer app.exit(c.Close)
		request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
		answer, err := request.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(answer.Resources[0].ErrorCode)
	})
}

// readByShareGroup works until it has had every record that is due. It accepts most of them, and releases the others. A record whose
// acceptance has been confirmed must not come again.
func (w *team) readByShareGroup(t *model.Topic, r *model.Reader) {
	w.configureShareGroup(r.Name, map[string]string{"share.delivery.count.limit": "1000"})
	var refused atomic.Bool
	app := w.anyApplication()
	c := app.kafka(kgo.ShareGroup(r.Name), kgo.ConsumeTopics(kafkaName(t.Name)), kgo.ShareMaxRecords(pick[int32](w.actor, 1, 500)),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				refused.Store(true)
			}
		}))
	defer app.exit(c.Close)
	var readings []*reading
	for _, p := range t.Partitions {
		readings = append(readings, w.newReading(r, p))
	}
	for first := true; first || slices.ContainsFunc(readings, func(g *reading) bool { return len(g.missing()) > 0 }); first = false {
		var accepted []*model.Record
		for _, k := range w.poll(c) {
			if record := readings[k.Partition].work(k); record != nil {
				accepted = append(accepted, record)
			}
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		err := c.FlushAcks(ctx)
		cancel()
		if refused.Swap(false) || err != nil {
			w.note("the acknowledgements of %v may be lost", accepted)
			continue
		}
		for _, record := range accepted {
			w.finishedFor[finish{r, record}] = true
			w.reach(reachedShareAccept)
		}
	}
}

// work acknowledges a record, and returns it unless it has released it.
func (g *reading) work(k *kgo.Record) *model.Record {
	record, at := g.add(delivered(k)), g.reader.Places[g.partition.Index]
	g.ApplyRules()
	at.BeginSharing(g.partition, nil)
	if g.finishedFor[finish{g.reader, record}] {
		g.Fatalf("the %s %s has finished with %v, and gets it again", g.reader.Kind, g.reader.Name, record)
	}
	if k.DeliveryCount() > 1 {
		g.reach(reachedShareRelease)
	}
	if g.oneIn(4) {
		g.note("it releases %v", record)
		k.Ack(kgo.AckRelease)
		return nil
	}
	g.note("it finishes with %v", record)
	k.Ack(pick(g.actor, kgo.AckAccept, kgo.AckReject))
	at.Finished[record] = true
	return record
}
