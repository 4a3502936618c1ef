package kafka_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

// inSession is a consumer that tells the broker only what has changed, as Java's does. It reads partition 0 of each topic.
type inSession struct {
	t             *testing.T
	client        *kafkatest.Client
	id, epoch     int32
	offsets, sent map[string]int64
}

func newInSession(t *testing.T, c *kafkatest.Client, topics ...string) *inSession {
	s := &inSession{t: t, client: c, offsets: map[string]int64{}, sent: map[string]int64{}}
	for _, topic := range topics {
		s.offsets[topic] = 0
	}
	return s
}

func (s *inSession) request(waitMillis int32) *kmsg.FetchRequest {
	req := fetchRequest(0)
	req.SessionID, req.SessionEpoch, req.MaxWaitMillis = s.id, s.epoch, waitMillis
	for topic, offset := range s.offsets {
		if sent, known := s.sent[topic]; !known || sent != offset {
			req.Topics = append(req.Topics, fetchRequest(offset, topic).Topics...)
			s.sent[topic] = offset
		}
	}
	for topic := range s.sent {
		if _, wanted := s.offsets[topic]; !wanted {
			req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: topic, Partitions: []int32{0}})
			delete(s.sent, topic)
		}
	}
	return req
}

// take returns the records or the error of each topic that the answer names.
func (s *inSession) take(answer *kmsg.FetchResponse) map[string]string {
	if answer.ErrorCode != 0 || answer.SessionID == 0 {
		s.t.Fatalf("error %d in session %d", answer.ErrorCode, answer.SessionID)
	}
	s.id = answer.SessionID
	s.epoch++
	named := map[string]string{}
	for _, topic := range answer.Topics {
		p := topic.Partitions[0]
		if _, twice := named[topic.Topic]; twice || len(topic.Partitions) > 1 {
			s.t.Fatalf("the answer names %s twice", topic.Topic)
		}
		named[topic.Topic] = listed(s.t, p.RecordBatches)
		s.offsets[topic.Topic] += int64(len(strings.Fields(named[topic.Topic])))
		if p.ErrorCode != 0 {
			named[topic.Topic] = fmt.Sprint("error ", p.ErrorCode)
		}
	}
	return named
}

func (s *inSession) poll(waitMillis int32) map[string]string {
	return s.take(kafkatest.Call[*kmsg.FetchResponse](s.client, s.request(waitMillis)))
}

func (s *inSession) expect(waitMillis int32, want string) {
	s.t.Helper()
	if got := fmt.Sprint(s.poll(waitMillis)); got != want {
		s.t.Fatalf("got %s, want %s", got, want)
	}
}

func TestASessionNamesOnlyThePartitionsWithNews(t *testing.T) {
	r := start(t)
	s, writer := newInSession(t, r.dialWith("a", "b", "c"), "a", "b", "c"), r.dial()
	produce(writer, "a", batchOf("x"))
	s.expect(0, "map[a: 0=x b: c:]")
	s.expect(0, "map[]")

	waiting := s.request(5000)
	s.client.Send(waiting)
	produce(writer, "b", batchOf("y"))
	if got := fmt.Sprint(s.take(s.client.Receive(waiting).(*kmsg.FetchResponse))); got != "map[b: 0=y]" {
		t.Fatalf("a Fetch that waited got %s", got)
	}

	delete(s.offsets, "c")
	s.expect(0, "map[]")
	produce(writer, "c", batchOf("z"))
	s.offsets["a"] = 0
	s.expect(0, "map[a: 0=x]")
}

func TestBacklogsTakeTurnsAndHoldNoNewRecordBack(t *testing.T) {
	r, backlogs := start(t), strings.Fields("a b c d e f")
	topics := append([]string{"tail"}, backlogs...)
	s, writer := newInSession(t, r.dialWith(topics...), topics...), r.dial()
	for _, topic := range slices.Repeat(backlogs, 3) {
		produce(writer, topic, batchOf(strings.Repeat("x", 900_000)))
	}
	var sizes []int
	for read := 0; read < 3*len(backlogs) && len(sizes) < 20; {
		produce(writer, "tail", batchOf("new"))
		req := s.request(0)
		req.MaxBytes = 50 << 20
		named := s.take(kafkatest.Call[*kmsg.FetchResponse](s.client, req))
		if want := fmt.Sprintf(" %d=new", len(sizes)); named["tail"] != want {
			t.Fatalf("the tail has %q, want %q", named["tail"], want)
		}
		sizes = append(sizes, len(named)-1)
		read += len(named) - 1
	}
	// The sizes of later answers depend on how fast this test asks.
	if fmt.Sprint(sizes[:2]) != "[6 2]" || !strings.HasPrefix(fmt.Sprint(s.offsets), "map[a:3 b:3 c:3 d:3 e:3 f:3 ") {
		t.Errorf("answers with %v backlogs have reached %v", sizes, s.offsets)
	}
}

func TestASessionRefusesWhatIsNotItsNextRequest(t *testing.T) {
	r := start(t)
	s := newInSession(t, r.dialWith("a"), "a")
	s.poll(0)
	for _, c := range []struct {
		name      string
		client    *kafkatest.Client
		id, epoch int32
		version   int16
		want      int16
	}{
		{"another connection", r.dial(), s.id, 1, 12, 70},
		{"another id", s.client, s.id ^ 1, 1, 12, 70},
		{"a later epoch", s.client, s.id, 2, 12, 71},
		{"ids in place of names", s.client, s.id, 1, 13, 106},
		{"the next", s.client, s.id, 1, 12, 0},
		{"the same again", s.client, s.id, 1, 12, 71},
		{"the end", s.client, s.id, -1, 12, 0},
		{"after the end", s.client, s.id, 2, 12, 70},
	} {
		req := fetchRequest(0)
		req.SessionID, req.SessionEpoch, req.Version = c.id, c.epoch, c.version
		if got := kafkatest.Call[*kmsg.FetchResponse](c.client, req); got.ErrorCode != c.want || len(got.Topics) > 0 {
			t.Errorf("%s: error %d with %d topics, want error %d", c.name, got.ErrorCode, len(got.Topics), c.want)
		}
	}
}

func TestAnIdlePartitionOfASessionLosesItsPermission(t *testing.T) {
	r := startGuarded(t)
	writer := r.dialAs("root")
	metadataOf(writer, "a", true)
	s := newInSession(t, r.dialAs("consumer"), "a")
	s.expect(0, "map[a:]")
	r.editNamespace(func(p *policy.Policies) { p.Permissions.Roles = nil })
	brokertest.Eventually(t, "the consumer is refused", func() bool { return s.poll(0)["a"] == "error 29" })
	produce(writer, "a", batchOf("secret"))
	s.expect(0, "map[a:error 29]")
}

func TestRandomSessionsMissNoRecord(t *testing.T) {
	topics := []string{"a", "b", "c", "d", "e"}
	for seed := range uint64(4) {
		r, random := start(t), rand.New(rand.NewPCG(seed, 1))
		s, writer, ends := newInSession(t, r.dialWith(topics...), topics[0]), r.dial(), map[string]int64{}
		for range 150 {
			topic := topics[random.IntN(len(topics))]
			switch step := random.IntN(10); {
			case step < 5:
				brokertest.Eventually(t, "a record is stored", func() bool {
					return produce(writer, topic, batchOf(fmt.Sprint(topic, ends[topic]))).ErrorCode == 0
				})
				ends[topic]++
			case step < 7:
				s.offsets[topic] = random.Int64N(ends[topic] + 1)
			case step == 7 && topic != topics[0]:
				delete(s.offsets, topic)
			case step == 8:
				listOffset(writer, topic, -1) // opens it
				brokertest.Steps(t, r.Unload(t.Context(), "persistent://public/default/"+topic+"-partition-0"), nil)
			}
			if random.IntN(2) == 0 {
				s.catchUp(ends)
			}
		}
	}
}

// catchUp does not wait for records, so a partition that rests although it has some is never read.
func (s *inSession) catchUp(ends map[string]int64) {
	brokertest.Eventually(s.t, "the consumer is at the end", func() bool {
		from := maps.Clone(s.offsets)
		for topic, records := range s.poll(0) {
			offset, wanted := from[topic]
			if !wanted {
				s.t.Fatalf("the answer names %s, which was forgotten", topic)
			}
			for i, record := range strings.Fields(strings.TrimPrefix(records, "error 6")) {
				if at := offset + int64(i); record != fmt.Sprintf("%d=%s%d", at, topic, at) {
					s.t.Fatalf("%s from %d: %s", topic, offset, records)
				}
			}
		}
		return !slices.ContainsFunc(slices.Collect(maps.Keys(s.offsets)), func(topic string) bool { return s.offsets[topic] < ends[topic] })
	})
}
