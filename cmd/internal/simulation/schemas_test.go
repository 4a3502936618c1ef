//go:build synctests

package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/model"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

const subjectsPath = "/admin/geminga/v1/registry/subjects/"

var (
	reachedRegister    = newPath("schemas: add a version while the topic is in use")
	reachedTypedKafka  = newPath("schemas: a Kafka consumer decodes a Pulsar message")
	reachedTypedPulsar = newPath("schemas: a Pulsar consumer decodes a Kafka record")
	reachedUndecodable = newPath("schemas: a Pulsar consumer is told that it cannot decode a value")
)

// typedTeam has one topic at a time, whose values are those of model.Codec. It adds the versions through any broker, and uses each
// at once. The topic is in the default namespace, where a subject has the topic's short name.
type typedTeam struct {
	*team
	codec     model.Codec
	partition *model.Partition
	versions  int // how many are registered
	byKafka   map[*model.Record]bool
}

func newTypedTeam(s *run) *typedTeam {
	w := &typedTeam{team: newTeamWithoutTopics(s, "amber"), byKafka: map[*model.Record]bool{}}
	w.replaceTopic()
	return w
}

func (w *typedTeam) work(ctx context.Context) {
	for ctx.Err() == nil {
		w.step()
		time.Sleep(w.between(0, 3*time.Second))
	}
}

func (w *typedTeam) step() {
	switch n := w.random.IntN(100); {
	case n < 25:
		w.sendByKafka()
	case n < 45:
		w.sendByPulsar()
	case n < 60:
		w.decodeByKafka()
	case n < 80:
		w.decodeByPulsar()
	case n < 85:
		w.move(w.partition.Name)
	case w.versions < len(model.AvroVersions):
		w.register()
		w.reach(reachedRegister)
		w.sendByKafka()
		w.decodeByPulsar()
	case n < 90:
		w.finish()
		w.replaceTopic()
	}
}

func (w *typedTeam) finish() {
	w.decodeByKafka()
	w.decodeByPulsar()
	var versions []int
	defer w.begin("list the versions")()
	w.administer(func(ctx context.Context, c *adminclient.Client) error {
		return c.Do(ctx, http.MethodGet, w.subject()+"/versions", nil, &versions)
	})
	if !slices.Equal(versions, []int{1, 2, 3}[:w.versions]) {
		w.Fatalf("%d schemas are registered, and the subject has the versions %v", w.versions, versions)
	}
}

func (w *typedTeam) subject() string { return subjectsPath + w.partition.Topic.Name.Local + "-value" }

// replaceTopic begins one that keeps everything, with the version that Pulsar's consumers declare. The old topic stays.
func (w *typedTeam) replaceTopic() {
	w.serial++
	t := &model.Topic{Name: sure(naming.ParseTopicName(fmt.Sprint("typed", w.serial))), Retention: model.ForEver}
	t.AddPartition()
	defer w.begin("create %s", t.Name.Local)()
	w.administer(func(ctx context.Context, c *adminclient.Client) error { return c.CreateTopic(ctx, restTopic(t)) },
		http.StatusConflict)
	w.request(http.MethodPost, adminclient.TopicPath(t.Name)+"/retention", retentionPolicy(model.ForEver))
	w.request(http.MethodPost, adminclient.TopicPath(t.Name)+"/deduplicationEnabled", true)
	w.Topics, w.partition, w.versions = []*model.Topic{t}, t.Partitions[0], 0
	w.codec = model.Codec{Test: w.actor, Typed: true}
	w.register()
	w.register()
}

// register may be repeated, since a schema that is already a version is not added again.
func (w *typedTeam) register() {
	defer w.begin("register version %d", w.versions)()
	var answer struct{ ID int32 }
	w.administer(func(ctx context.Context, c *adminclient.Client) error {
		return c.Do(ctx, http.MethodPost, w.subject()+"/versions", map[string]string{"schema": model.AvroVersions[w.versions]}, &answer)
	})
	w.codec.Marks[w.versions] = schemaid.Prefix(answer.ID, nil)
	w.versions++
}

// versionOf chooses one. A text that stands for HELD has only the last, since the broker may convert any other to that.
func (w *typedTeam) versionOf(r *model.Record) int {
	last := len(model.AvroVersions) - 1
	if model.IsHeld(last, r.Value) && w.versions > last {
		return last
	}
	if model.IsHeld(last, r.Value) {
		r.Value += "+"
	}
	return w.random.IntN(w.versions)
}

// sendByKafka mixes the versions in a batch.
func (w *typedTeam) sendByKafka() {
	app, p := w.anyApplication(), w.partition
	c := app.kafka(w.producerOptions()...)
	defer app.exit(c.Close)
	records := w.newRecords(p, nil, 4)
	defer w.begin("produce %v by Kafka's protocol", records)()
	var batch []*kgo.Record
	for _, r := range records {
		version := w.versionOf(r)
		r.Key, w.byKafka[r] = "", true
		batch = append(batch, &kgo.Record{
			Topic: kafkaName(p.Topic.Name), Value: slices.Concat(w.codec.Marks[version], model.AsAvro(version, r.Value)),
		})
	}
	w.sent(records, c.ProduceSync(context.Background(), batch...).FirstErr())
}

func (w *typedTeam) sent(records []*model.Record, err error) {
	if err != nil {
		w.sendFailed(records, err)
	}
	for _, r := range records {
		w.Store(w.partition, r)
	}
}

func (w *typedTeam) sendByPulsar() {
	app := w.anyApplication()
	c := app.pulsar()
	defer app.exit(c.Close)
	records := w.newRecords(w.partition, nil, 1)
	version := w.versionOf(records[0])
	defer w.begin("produce %v by Pulsar's protocol, in version %d", records, version)()
	var producer *client.Producer
	w.retry(func(ctx context.Context) (err error) {
		producer, err = c.NewProducer(ctx, client.ProducerOptions{
			Topic: w.partition.Name.String(), Name: records[0].Value, BatchMessages: pick(w.actor, 0, 10),
			Schema: &client.Schema{Type: pulsarpb.Schema_Avro, Data: []byte(model.AvroVersions[version])},
		})
		return err
	})
	if got := producer.SchemaVersion(); got != int64(version) {
		w.Fatalf("the subject's version %d is the topic's version %d", version, got)
	}
	m := &client.Outgoing{Payload: model.AsAvro(version, records[0].Value), Key: records[0].Key}
	_, err := producer.Send(context.Background(), m)
	w.sent(records, err)
}

func (w *typedTeam) readingOfAll(kind model.ReaderKind) *reading {
	return w.newSearch(kind, w.partition, func(*model.Record) bool { return true })
}

func (w *typedTeam) decodeByKafka() {
	defer w.begin("read by Kafka's protocol")()
	app, g := w.anyApplication(), w.readingOfAll(model.OwnOffsets)
	c := app.consumer(kgo.ConsumeTopics(kafkaName(w.partition.Topic.Name)), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer app.exit(c.Close)
	for !g.done() {
		for _, k := range w.poll(c) {
			k.Value = []byte(w.codec.FromKafkaValue(k.Value))
			if !w.byKafka[g.add(delivered(k))] {
				w.reach(reachedTypedKafka)
			}
		}
	}
	g.check()
}

func (w *typedTeam) decodeByPulsar() {
	defer w.begin("read by Pulsar's protocol")()
	w.retry(func(context.Context) error {
		app, g := w.anyApplication(), w.readingOfAll(model.Subscription)
		defer app.Kill()
		c, err := w.openReader(app)
		for err == nil && !g.done() {
			err = w.decodeNext(c, g)
		}
		if err == nil {
			g.check()
		}
		return err
	})
}

// openReader uses a wire, since remote/client cannot declare a consumer's schema.
func (w *typedTeam) openReader(app *application) (*wire, error) {
	w.serial++
	topic, earliest := w.partition.Name.String(), ^uint64(0)
	c, err := app.connectToOwner(topic)
	if err != nil {
		return nil, err
	}
	_, err = c.call(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_SUBSCRIBE.Enum(), Subscribe: &pulsarpb.CommandSubscribe{
		Topic: &topic, Subscription: new(fmt.Sprint("reader-", w.serial)), SubType: pulsarpb.CommandSubscribe_Exclusive.Enum(),
		ConsumerId: new(uint64(1)), RequestId: c.id(), Durable: new(false), Schema: w.codec.ConsumerSchema(),
		StartMessageId: &pulsarpb.MessageIdData{LedgerId: &earliest, EntryId: &earliest},
	}}, nil)
	if err != nil {
		return nil, err
	}
	_, err = c.Write(sure(protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_FLOW.Enum(),
		Flow: &pulsarpb.CommandFlow{ConsumerId: new(uint64(1)), MessagePermits: new(uint32(1e6))},
	}, nil)))
	return c, err
}

func (w *typedTeam) decodeNext(c *wire, g *reading) error {
	cmd, err := c.next()
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded) && w.quietSince(time.Now().Add(-operationTimeout)):
		w.Fatalf("in a cluster without faults, a reader does not get %v", g.missing())
	case err != nil:
		return err
	case cmd.CloseConsumer != nil:
		return errors.New("the broker has closed the consumer")
	case cmd.Message == nil:
		return nil
	}
	var section entryformat.Section
	var meta entryformat.Metadata
	w.must(errors.Join(section.Parse(c.payload), section.Verify(), meta.Parse(section.Metadata)))
	for _, d := range w.codec.Unpack(&meta, &section) {
		if w.byKafka[g.add(d)] {
			w.reach(reachedTypedPulsar)
		}
	}
	if bytes.Contains(c.payload, []byte(kafkabatch.ValueProperty)) {
		w.reach(reachedUndecodable)
	}
	return nil
}
