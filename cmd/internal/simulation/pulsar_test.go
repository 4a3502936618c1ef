//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"geminga/pkg/model"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

var (
	reachedPulsarResume = newPath("team: a subscription goes on after what it has acknowledged")
	reachedKeyShared    = newPath("team: several consumers share the keys of a subscription")
	reachedPulsarSearch = newPath("team: seek to a publish time")
)

// finish is a record whose acknowledgement by a reader has been confirmed.
type finish struct {
	reader *model.Reader
	record *model.Record
}

func (w *team) produceByPulsar(p *model.Partition) {
	app := w.anyApplication()
	c := app.pulsar()
	defer app.exit(c.Close)
	records := w.newRecords(p, nil, 3)
	defer w.begin("produce %v to %s by Pulsar's protocol", records, p.Name.Local)()
	var producer *client.Producer
	w.retry(func(ctx context.Context) (err error) {
		producer, err = c.NewProducer(ctx, client.ProducerOptions{
			Topic: p.Name.String(), Name: records[0].Value, BatchMessages: pick(w.actor, 0, 10),
			Compression: pick(w.actor, pulsarpb.CompressionType_NONE, pulsarpb.CompressionType_SNAPPY),
		})
		return err
	})
	results := make(chan error, len(records))
	for _, r := range records {
		r.Stored, r.Timestamp, r.Published = time.Now(), time.Now().UnixMilli(), time.Now().UnixMilli()
		m := &client.Outgoing{Payload: []byte(r.Value), Key: r.Key}
		if err := producer.SendAsync(context.Background(), m, func(_ client.MessageID, err error) { results <- err }); err != nil {
			results <- err
		}
	}
	var err error
	for range records {
		err = errors.Join(err, <-results)
	}
	if err != nil {
		w.sendFailed(records, err)
	}
	for _, r := range records {
		w.Store(p, r)
	}
}

// subscribe also waits for the broker to give up an exclusive consumer whose application has been killed.
func (w *team) subscribe(
	c *client.Client, r *model.Reader, p *model.Partition, kind pulsarpb.CommandSubscribe_SubType,
) (k *client.Consumer) {
	w.retry(func(ctx context.Context) (err error) {
		k, err = c.Subscribe(ctx, client.ConsumerOptions{
			Topics: []string{p.Name.String()}, Subscription: r.Name, Type: kind, Earliest: true, StopAtDamage: true,
		})
		return err
	})
	w.ApplyRules()
	if at := r.Places[p.Index]; !at.Holds {
		at.BeginHolding(p, nil)
	}
	return k
}

// receive returns nil after a second without a message.
func (w *team) receive(k *client.Consumer) *client.Message {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	m, err := k.Receive(ctx)
	if err != nil && ctx.Err() == nil {
		w.Fatalf("the consumer has ended for good: %v", err)
	}
	return m
}

func (g *reading) addMessage(m *client.Message) *model.Record {
	record := g.add(model.Delivered{Key: m.Key, Value: string(m.Payload), Offset: -1})
	if g.finishedFor[finish{g.reader, record}] {
		g.Fatalf("the %s %s has a receipt for its acknowledgement of %v, and gets it again", g.reader.Kind, g.reader.Name, record)
	}
	return record
}

// receiveToEnd returns the messages in the order of their first delivery.
func (g *reading) receiveToEnd(k *client.Consumer) (ids []client.MessageID) {
	for {
		m := g.receive(k)
		if m == nil && g.done() {
			return ids
		}
		if m != nil && g.addMessage(m) != nil && len(g.got) > len(ids) {
			ids = append(ids, m.ID)
		}
	}
}

// acknowledge waits for the receipts. Without them, the records may come again or not.
func (g *reading) acknowledge(k *client.Consumer, ids []client.MessageID, records []*model.Record) (confirmed bool) {
	g.note("it acknowledges %v", records)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	err := k.AckAndWait(ctx, ids...)
	if err != nil {
		g.note("that fails: %v", err)
	}
	return err == nil
}

// readByPulsar reads all partitions to their ends, and acknowledges some of the messages.
func (w *team) readByPulsar(t *model.Topic, r *model.Reader) {
	for _, p := range t.Partitions {
		app, at, g := w.anyApplication(), r.Places[p.Index], w.newReading(r, p)
		c := app.pulsar()
		k := w.subscribe(c, r, p, pick(w.actor, pulsarpb.CommandSubscribe_Exclusive, pulsarpb.CommandSubscribe_Failover))
		ids := g.receiveToEnd(k)
		got := g.check()
		g.noteRemoved()
		if len(got) > 0 && at.Next > 0 {
			w.reach(reachedPulsarResume)
		}
		if n := w.random.IntN(len(got) + 1); n > 0 {
			at.Next = max(at.Next, got[n-1].Number+1)
			if w.oneIn(4) {
				w.move(p.Name) // the acknowledgements then reach an owner that has not delivered these messages
			}
			confirmed := g.acknowledge(k, ids[:n], got[:n])
			for _, record := range got[:n] {
				w.finishedFor[finish{r, record}] = confirmed
			}
		}
		app.exit(c.Close)
	}
}

// readByKey has a few consumers work until nothing is due. None may get a message before all earlier ones with its key have come.
func (w *team) readByKey(t *model.Topic, r *model.Reader) {
	type delivery struct {
		consumer *client.Consumer
		message  *client.Message
	}
	for _, p := range t.Partitions {
		g, deliveries := w.newReading(r, p), make(chan delivery)
		ctx, stop := context.WithCancel(context.Background())
		var receivers sync.WaitGroup
		var exits []func()
		for range 1 + w.random.IntN(3) {
			app := w.anyApplication()
			c := app.pulsar()
			k := w.subscribe(c, r, p, pulsarpb.CommandSubscribe_Key_Shared)
			exits = append(exits, func() { app.exit(c.Close) })
			receivers.Go(func() {
				for m, err := k.Receive(ctx); err == nil; m, err = k.Receive(ctx) {
					select {
					case deliveries <- delivery{k, m}:
					case <-ctx.Done():
					}
				}
			})
		}
		w.produce(p) // the first consumer may have taken all older messages
		used := map[*client.Consumer]bool{}
		for idle := false; !idle || len(g.missing()) > 0; {
			select {
			case d := <-deliveries:
				used[d.consumer], idle = true, false
				g.workInTurn(d.consumer, d.message)
			case <-time.After(time.Second):
				idle = true
			}
		}
		if len(used) > 1 {
			w.reach(reachedKeyShared)
		}
		stop()
		receivers.Wait()
		for _, exit := range exits {
			exit()
		}
	}
}

// workInTurn does not mind a message that comes again: a consumer may have had it in its queue since before a reconnect.
func (g *reading) workInTurn(k *client.Consumer, m *client.Message) {
	record := g.add(model.Delivered{Key: m.Key, Value: string(m.Payload), Offset: -1})
	missing := g.missing()
	i := slices.IndexFunc(missing, func(r *model.Record) bool { return r.Key == record.Key && r.Number < record.Number })
	if i >= 0 && record.Key != "" {
		g.Fatalf("in the Key_Shared subscription %s, %v overtakes %v", g.reader.Name, record, missing[i])
	}
	g.reader.Places[g.partition.Index].Finished[record] = true
	g.acknowledge(k, []client.MessageID{m.ID}, []*model.Record{record})
}

func (w *team) searchByPulsar(p *model.Partition, millis int64) {
	defer w.begin("read %s from the publish time %d", p.Name.Local, millis)()
	app := w.anyApplication()
	c := app.pulsar()
	defer app.exit(c.Close)
	var k *client.Consumer
	w.retry(func(ctx context.Context) (err error) {
		k, err = c.NewReader(ctx, client.ReaderOptions{Topics: []string{p.Name.String()}, StartTime: time.UnixMilli(millis)})
		if err != nil {
			return fmt.Errorf("a reader: %w", err)
		}
		return nil
	})
	g := w.newSearch(model.Subscription, p, func(r *model.Record) bool { return r.Published >= millis })
	g.receiveToEnd(k)
	g.check()
	w.reach(reachedPulsarSearch)
}
