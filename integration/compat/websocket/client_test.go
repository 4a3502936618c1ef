package websocket

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TestClient asks of the client under the WebSocket API what depends on the broker, and so holds for Pulsar when it is recorded.
func TestClient(t *testing.T) {
	s := &session{t: t, broker: startBroker(t)}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := must(client.New(client.Options{URL: s.url}))
	defer c.Close()
	topics := []string{s.namespace + "/a"}
	wants := func(k *client.Consumer, want string) (ids []client.MessageID) {
		t.Helper()
		var got []string
		for must(k.HasNext(ctx)) {
			m := must(k.Receive(ctx))
			got, ids = append(got, strings.TrimSpace(string(m.Payload))), append(ids, m.ID)
		}
		if strings.Join(got, " ") != want {
			t.Fatalf("received %q, want %q", got, want)
		}
		return ids
	}
	p := must(c.NewProducer(ctx, client.ProducerOptions{
		Topic: topics[0], BatchMessages: 3, BatchDelay: time.Minute, Compression: pulsarpb.CompressionType_ZSTD,
		Schema: &client.Schema{Type: pulsarpb.Schema_String},
	}))
	send := func(from, to int) {
		for i := from; i < to; i++ {
			check(t, p.SendAsync(ctx, &client.Outgoing{
				Payload: []byte(strconv.Itoa(i) + strings.Repeat(" ", 500)),
			}, func(client.MessageID, error) {}))
		}
		check(t, p.Flush(ctx))
	}
	r := must(c.NewReader(ctx, client.ReaderOptions{Topics: topics}))
	k := must(c.Subscribe(ctx, client.ConsumerOptions{Topics: topics, Subscription: "s", QueueBytes: 100}))
	wants(r, "")
	s.admin("PUT", "persistent/"+topics[0]+"/unload", "")
	send(0, 3)
	time.Sleep(5 * time.Millisecond)
	between := time.Now()
	send(3, 6)
	wants(r, "0 1 2 3 4 5")
	ids := wants(k, "0 1 2 3 4 5")
	k.AckCumulative(ids[1])
	k.Ack(ids[4])
	k.Redeliver(ids[2])
	wants(k, "2 3 5")
	s.admin("PUT", "persistent/"+topics[0]+"/unload", "")
	send(6, 7)
	wants(r, "6")
	for _, k := range []*client.Consumer{r, k} {
		check(t, k.Seek(ctx, ids[4]))
		wants(k, "4 5 6")
		check(t, k.SeekTime(ctx, between))
		wants(k, "3 4 5 6")
		check(t, k.Seek(ctx, client.Latest()))
		wants(k, "")
	}
	wants(must(c.NewReader(ctx, client.ReaderOptions{Pattern: s.namespace + "/[ab]", StartTime: between})), "3 4 5 6")
	schema, version, err := c.Schema(ctx, topics[0], client.LatestSchema)
	if err != nil || version != 0 || schema.Type != pulsarpb.Schema_String {
		t.Error(schema, version, err)
	}

	theirs := must(pulsar.NewClient(pulsar.ClientOptions{URL: s.url, Logger: plog.DefaultNopLogger()}))
	defer theirs.Close()
	chunker := must(theirs.CreateProducer(pulsar.ProducerOptions{
		Topic: topics[0], DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: 4,
	}))
	must(chunker.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("in-four-chunks")}))
	wants(r, "in-four-chunks")
	check(t, k.Unsubscribe(ctx))
}
