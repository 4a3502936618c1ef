package websocket

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	ws "github.com/coder/websocket"

	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

func TestAConsumerThatIsNotReadCostsBoundedBytes(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		const n, size = 14, 200 << 10
		slow, fast := g.open("root", "v2/consumer/T/a/slow"), g.open("root", "v2/reader/T/a")
		payload := strings.Repeat("x", size+1) // several fragments, the last with padding
		g.send("a", slices.Repeat([]string{payload}, n)...)
		for range n {
			_, _, err := fast.Read(g.Ctx)
			g.OK(err)
		}
		if sent := g.stats("a").Subscriptions["slow"].BytesOutCounter; sent > 2*queueBytes+size {
			t.Errorf("%d bytes were fetched for a socket that is not read", sent)
		}
		for range n - 1 {
			_, _, err := slow.Read(g.Ctx)
			g.OK(err)
		}
		slow.wants(payload)
	})
}

func TestAProducerThatIsNotReadCostsBoundedBytes(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		const n, size = 5, 500 << 10
		p := g.open("root", "v2/producer/T/a")
		go func() {
			for range n {
				p.say(`{"payload":"","context":"%s"}`, strings.Repeat("x", size))
			}
		}()
		if taken := g.stats("a").MsgInCounter; taken == 0 || taken*size > unansweredBytes {
			t.Errorf("%d messages were taken", taken)
		}
		for range n {
			if _, answer, err := p.Read(g.Ctx); !bytes.HasPrefix(answer, []byte(`{"result":"ok"`)) {
				t.Fatalf("%.100s, %v", answer, err)
			}
		}
	})
}

func TestOnlySilentSocketsAreClosed(t *testing.T) {
	onStage(t, Options{PingDuration: 30 * time.Second, SessionIdleTimeout: 5 * time.Minute}, func(g *stage) {
		g.open("root", "v2/consumer/T/a/deaf")
		g.open("root", "v2/consumer/T/b/stuck")
		g.send("b", "never read")
		quiet := g.open("root", "v2/consumer/T/c/s")
		time.AfterFunc(20*time.Minute, func() { g.send("c", "late") })
		quiet.wants("late") // reading answers the pings
		if n := len(g.server.all()); n != 1 || len(g.stats("b").Subscriptions["stuck"].Consumers) > 0 {
			t.Errorf("%d sockets are left", n)
		}
	})
	onStage(t, Options{SessionIdleTimeout: time.Minute}, func(g *stage) {
		g.open("root", "v2/reader/T/a").closesWith(ws.StatusGoingAway, time.Minute)
	})
}

func TestWhatWasSentBeforeTheEndIsStored(t *testing.T) {
	const path = "v2/producer/T/a?batchingEnabled=true&batchingMaxPublishDelay=600000"
	onStage(t, Options{}, func(g *stage) {
		p := g.open("root", path)
		p.say(`{"payload":""}`)
		g.OK(p.Close(ws.StatusNormalClosure, ""))
		if stats := g.stats("a"); stats.MsgInCounter != 1 || len(stats.Publishers) > 0 {
			t.Errorf("%+v", stats)
		}
		p = g.open("root", path)
		p.say(`{"payload":""}`)
		synctest.Wait()
		go g.server.Close(context.Background())
		if f := p.hear(); f.Result != "ok" {
			t.Error(f)
		}
		p.closesWith(ws.StatusGoingAway, 0)
		if _, status := g.dial(path, as("root")); status != http.StatusServiceUnavailable {
			t.Error(status)
		}
	})
}

func TestRefusals(t *testing.T) {
	onStage(t, Options{MaxConnections: 1}, func(g *stage) {
		for path, want := range map[string]int{
			"": 404, "v2/producer/T/a/b": 404, "v2/consumer/T/a": 404, "v1/reader/T/a": 404, "v2/reader/other/public/default/a": 400,
			"v2/reader/T/a?createTopic=false": 404, "v2/reader/T/a?startTime=noon": 400, "v2/producer/T/a?encryptionKeys=k": 400,
			"v2/producer/T/a?producerName=pulsar.repl.west": 400,
			"v2/consumer/T/a/s?ackTimeoutMillis=5":          400, "v2/consumer/T/a/s?deadLetterTopic=d": 400,
			"v2/consumer/T/a/s%2Ft?" + deadLettered1: 400,
			"v3/consumer/s?topicsPattern=(":          400, "v3/consumer/s?topics=a,": 400, "v3/consumer/s?topics=a&topicsPattern=a": 400,
			"v3/consumer//?topics=a": 400,
		} {
			if _, status := g.dial(path, as("root")); status != want {
				t.Errorf("%s: %d instead of %d", path, status, want)
			}
		}
		resp, err := g.http.Get("http://broker/ws/v2/reader/persistent/public/default/a?token=root")
		g.OK(err)
		resp.Body.Close()
		if resp.StatusCode != http.StatusUpgradeRequired {
			t.Error(resp.Status)
		}
		for _, bad := range []string{`{}`, `[]`, `{"messageId":"!"}`, `{"type":"permit"}`, `{"type":"permit","permitMessages":-1}`} {
			k := g.open("root", "v2/consumer/T/a/s")
			if _, status := g.dial("v2/reader/T/a", as("root")); status != http.StatusServiceUnavailable {
				t.Error("a second socket:", status)
			}
			k.say("%s", bad)
			k.closesWith(ws.StatusInvalidFramePayloadData, 0)
			synctest.Wait()
		}
	})
}

func TestRedeliveriesComeAtTheirTimes(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		k := g.open("root",
			"v2/consumer/T/a/s?subscriptionType=Shared&ackTimeoutMillis=30000&negativeAckRedeliveryDelay=5000&maxRedeliverCount=2")
		dead := g.open("root", "v2/reader/T/a-s-DLQ")
		g.send("a", "late", "refused", "done")
		began := time.Now()
		k.wants("late")
		k.say(`{"type":"negativeAcknowledge","messageId":%q}`, k.wants("refused").MessageID)
		k.say(`{"messageId":%q}`, k.wants("done").MessageID)
		at := func(p *peer, payload string, seconds time.Duration) frame {
			f := p.wants(payload)
			if took := time.Since(began); took < seconds*time.Second || took > (seconds+1)*time.Second {
				t.Errorf("%s after %v, not %d s", payload, took, seconds)
			}
			return f
		}
		k.say(`{"messageId":%q}`, at(k, "refused", 5).MessageID)
		at(k, "late", 30)
		at(k, "late", 60)
		at(dead, "late", 90)
		if backlog := g.stats("a").Subscriptions["s"].MsgBacklog; backlog != 0 {
			t.Error("a backlog of", backlog)
		}
	})
}

func TestADeadLetterThatIsNotStoredIsNotAcknowledged(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		g.send("dead", "")
		_, err := g.Broker.Topics.Admin.Terminate(g.Ctx, g.Topic("dead"))
		g.OK(err)
		k := g.open("root", "v2/consumer/T/a/s?negativeAckRedeliveryDelay=0&deadLetterTopic=dead&"+deadLettered1)
		g.send("a", "1")
		for range 2 {
			k.say(`{"type":"negativeAcknowledge","messageId":%q}`, k.wants("1").MessageID)
		}
		time.Sleep(25 * time.Second)
		if backlog := g.stats("a").Subscriptions["s"].MsgBacklog; backlog != 1 {
			t.Error("a backlog of", backlog)
		}
		g.OK(g.Broker.Topics.Admin.DeleteTopic(g.Ctx, g.Topic("dead"), true))
		g.open("root", "v2/reader/T/dead").wants("1")
	})
}

func TestDetailsAndStartsOfAReader(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		first := g.open("root", "v2/reader/T/a?details=true")
		g.send("a", "1")
		time.Sleep(time.Second)
		between := time.Now().UnixMilli()
		g.Send(client.ProducerOptions{Topic: "a", Schema: &client.Schema{Type: pulsarpb.Schema_String}},
			&client.Outgoing{Payload: []byte("2")})
		plain, typed := first.wants("1"), first.wants("2")
		if plain.SchemaVersion != nil || typed.SchemaVersion == nil || *typed.SchemaVersion != 0 ||
			typed.Topic != "persistent://public/default/a" {
			t.Errorf("%+v %+v", plain, typed)
		}
		for query, want := range map[string]string{
			"messageId=" + plain.ID: "2", "inclusive=true&messageId=" + plain.ID: "1", "messageId=" + plain.MessageID: "2",
			fmt.Sprint("startTime=", between): "2",
		} {
			g.open("root", "v2/reader/T/a?"+query).wants(want)
		}
	})
}

func TestEncryptedMessages(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		sockets := map[string]*peer{}
		for _, action := range []string{"CONSUME", "DISCARD", "FAIL"} {
			sockets[action] = g.open("root", "v2/consumer/T/a/"+action+"?cryptoFailureAction="+action)
		}
		p, err := g.Gateway.Client.NewProducer(g.Ctx, client.ProducerOptions{Topic: "a"})
		g.OK(err)
		g.OK(p.SendEntry(g.Ctx, &pulsarpb.MessageMetadata{
			ProducerName: new("p"), SequenceId: new(uint64(0)), PublishTime: new(uint64(1)),
			Compression:        pulsarpb.CompressionType_LZ4.Enum(),
			NumMessagesInBatch: new(int32(2)), UncompressedSize: new(uint32(99)), EncryptionKeys: []*pulsarpb.EncryptionKeys{
				{Key: new("k"), Value: []byte("v")},
			},
		}, []byte("cipher"), func(client.MessageID, error) {}))
		g.OK(p.Flush(g.Ctx))
		g.send("a", "plain")
		e := sockets["CONSUME"].wants("cipher").EncryptionContext
		if e == nil || string(e.Keys["k"].KeyValue) != "v" || e.CompressionType != "LZ4" || *e.BatchSize != 2 {
			t.Errorf("%+v", e)
		}
		for action, backlog := range map[string]int64{"DISCARD": 1, "FAIL": 2} {
			sockets[action].wants("plain")
			if got := g.stats("a").Subscriptions[action].MsgBacklog; got != backlog {
				t.Errorf("%s: a backlog of %d", action, got)
			}
		}
	})
}

func TestAnAcknowledgementCountsOnTheNextSocket(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		g.OK(g.Broker.Catalog.CreatePartitions(g.Ctx, g.Topic("a"), 2))
		k := g.open("root", "v2/consumer/T/a/s")
		g.send("a-partition-1", "1")
		id := k.wants("1").MessageID
		g.OK(k.Close(ws.StatusNormalClosure, ""))
		k = g.open("root", "v2/consumer/T/a/s?pullMode=true")
		huge := client.MessageID{Partition: 1, BatchSize: 1 << 30}
		k.say(`{"messageId":%q}`, base64.StdEncoding.EncodeToString(huge.Bytes()))
		k.say(`{"messageId":%q}`, id)
		if backlog := g.stats("a-partition-1").Subscriptions["s"].MsgBacklog; backlog != 0 {
			t.Error("a backlog of", backlog)
		}
	})
}

func TestTheWindowRemembersBoundedIDs(t *testing.T) {
	for _, pull := range []bool{false, true} {
		w := newWindow(10)
		w.pull = pull
		w.permit(1 << 30)
		n := int64(0)
		for ; w.hasRoom() && n <= maxRemembered; n++ {
			id := client.MessageID{Position: client.Position{Entry: n}}
			w.add(id)
			if !pull {
				w.postpone(id, time.Hour)
			}
		}
		w.stop()
		if n != maxRemembered {
			t.Errorf("%d messages", n)
		}
	}
}
