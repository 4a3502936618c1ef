package scalable

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

const (
	topicPath = "scalable/public/default/x"
	keys      = 16 // key i has the hash i × 4096
)

// TestKillsDuringChanges kills the topic's controller while it splits and merges, under a stream consumer on the other broker.
func TestKillsDuringChanges(t *testing.T) {
	t.Parallel()
	ctx, c := testkit.Deadline(t, 3*time.Minute), startCluster(t, 2)
	testkit.MustAdmin(t, c.Brokers[0], "PUT", topicPath+"?numInitialSegments=2", "")
	testkit.MustAdmin(t, c.Brokers[0], "PUT", topicPath+"/subscriptions/s", "")
	victim := testkit.Must[*harness.Proc](t)(c.OwnerOf(ctx, "persistent://public/default/x"))
	other := 0
	if victim == c.Brokers[0] {
		other = 1
	}
	pulsar := testkit.Must[*client.Client](t)(client.New(client.Options{URL: c.URLs[other]}))
	defer pulsar.Close()
	r := &reader{t: t, pulsar: pulsar}
	reading, stop := context.WithCancel(ctx)
	defer r.running.Wait()
	defer stop()
	r.running.Go(func() { r.follow(reading, strings.TrimPrefix(c.URLs[other], "pulsar://")) })

	changes := []string{"split/0", "merge/3/1", "split/4", "merge/2/5"}
	for round, change := range changes {
		publish(ctx, t, pulsar, c.Brokers[other], round)
		if round == 1 {
			go testkit.AdminCall(ctx, victim, "POST", topicPath+"/"+change, "")
			testkit.Wait(ctx, rand.N(20*time.Millisecond))
			victim.Kill()
		}
		if status, answer := testkit.AdminCall(ctx, c.Brokers[other], "POST", topicPath+"/"+change, ""); status != 204 &&
			(round != 1 || status != 409) {
			t.Fatalf("%s: %d %s", change, status, answer)
		}
		if round == 2 {
			testkit.AllSucceed(t, victim.Start(), victim.WaitReady(ctx))
		}
	}
	publish(ctx, t, pulsar, c.Brokers[other], len(changes))
	testkit.AwaitTrue(t, "all messages arrive", func() bool { return r.received() == keys*(len(changes)+1) })
}

// publish sends a message for each key.
func publish(ctx context.Context, t *testing.T, pulsar *client.Client, broker *harness.Proc, round int) {
	var graph struct {
		Segments map[int]struct {
			Active    bool
			HashRange struct{ Start, End int }
		}
	}
	testkit.AllSucceed(t, json.Unmarshal([]byte(testkit.MustAdmin(t, broker, "GET", topicPath, "")), &graph))
	for id, s := range graph.Segments {
		if !s.Active {
			continue
		}
		name := fmt.Sprintf("segment://public/default/x/%04x-%04x-%d", s.HashRange.Start, s.HashRange.End, id)
		p := testkit.Must[*client.Producer](t)(pulsar.NewProducer(ctx, client.ProducerOptions{Topic: name}))
		for key := (s.HashRange.Start + 4095) / 4096; key*4096 <= s.HashRange.End; key++ {
			testkit.Must[client.MessageID](t)(p.Send(ctx, &client.Outgoing{Payload: []byte{byte(key), byte(round)}}))
		}
		testkit.AllSucceed(t, p.Close(ctx))
	}
}

// reader is a stream consumer that keeps each segment which it has been given. It takes its time, so that it has a backlog at
// each change.
type reader struct {
	t       *testing.T
	pulsar  *client.Client
	running sync.WaitGroup
	mu      sync.Mutex
	next    [keys]byte
}

func (r *reader) received() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, next := range r.next {
		n += int(next)
	}
	return n
}

func (r *reader) follow(ctx context.Context, address string) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		r.t.Error(err)
		return
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	out, _ := protocol.AppendCommand(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: &pulsarpb.CommandConnect{ClientVersion: new("test")},
	})
	out, _ = protocol.AppendCommand(out, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE.Enum(),
		ScalableTopicSubscribe: &pulsarpb.CommandScalableTopicSubscribe{
			RequestId: new(uint64(1)), Topic: new("topic://public/default/x"), Subscription: new("s"), ConsumerName: new("only"),
			ConsumerId: new(uint64(1)), ConsumerType: pulsarpb.CommandScalableTopicSubscribe_STREAM.Enum(),
		},
	})
	_, _ = conn.Write(out) // the read fails too
	given := map[string]bool{}
	for cmd := readCommand(conn); cmd != nil; cmd = readCommand(conn) {
		if cmd.Ping != nil {
			_, _ = conn.Write(protocol.AppendPong(nil))
		}
		for _, s := range cmp.Or(cmd.ScalableTopicSubscribeResponse.GetAssignment(),
			cmd.ScalableTopicAssignmentUpdate.GetAssignment()).GetSegments() {
			if name := s.GetSegmentTopic(); !given[name] {
				given[name] = true
				r.running.Go(func() { r.read(ctx, name) })
			}
		}
	}
}

func readCommand(conn net.Conn) *pulsarpb.BaseCommand {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return nil
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	var f protocol.Frame
	var cmd pulsarpb.BaseCommand
	if _, err := io.ReadFull(conn, frame[4:]); err != nil || f.Parse(frame) != nil || f.Unmarshal(&cmd) != nil {
		return nil
	}
	return &cmd
}

func (r *reader) read(ctx context.Context, segment string) {
	consumer, err := r.pulsar.Subscribe(ctx, client.ConsumerOptions{Topics: []string{segment}, Subscription: "s"})
	for err == nil {
		var m *client.Message
		if m, err = consumer.Receive(ctx); err != nil {
			return
		}
		testkit.Wait(ctx, 20*time.Millisecond)
		key, round := m.Payload[0], m.Payload[1]
		r.mu.Lock()
		if round > r.next[key] {
			r.t.Errorf("key %d has its message %d from %s before its message %d", key, round, segment, r.next[key])
		}
		r.next[key] = max(r.next[key], round+1)
		r.mu.Unlock()
		consumer.AckCumulative(m.ID)
	}
}
