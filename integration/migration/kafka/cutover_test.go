package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/integration/internal/testkit"
)

func TestCutOver(t *testing.T) {
	t.Parallel()
	old, _ := startGeminga(t)
	fresh, _ := startGeminga(t)
	p := newPair(t, old, fresh)
	p.cutOver()
	p.schemasReturn()
	p.changesOnGemingaStay()
}

// cutOver has the cases that also run against real Kafkas.
func (p pair) cutOver() {
	p.cancelRefusesProducers()
	p.rollback()
	p.rollbackBeforeTheSwitch()
	p.aGroupCommitsNothing()
	p.deletionsFollow()
	p.aDenialStopsTheProducers()
	p.providersTopicsStay()
}

// refusesProducers sends one request, since a client would retry.
func (s *side) refusesProducers(topic string) {
	s.t.Helper()
	c := s.client(kgo.RecordRetries(1), kgo.DisableIdempotentWrite(), kgo.RetryBackoffFn(func(int) time.Duration { return 0 }))
	defer c.Close()
	err := c.ProduceSync(s.ctx(), &kgo.Record{Topic: topic, Value: []byte("refused")}).FirstErr()
	if err == nil || !strings.Contains(err.Error(), kerr.KafkaStorageError.Message) {
		s.t.Errorf("a producer of %s gets %v", topic, err)
	}
}

func (p pair) cancelRefusesProducers() {
	p.begin("early")
	early, acknowledged := p.fresh.client(), make(chan error, 1)
	early.Produce(context.Background(), &kgo.Record{Topic: "early"}, func(_ *kgo.Record, err error) { acknowledged <- err })
	p.migrate("cancel --yes early", 0, "refuses producers")
	p.fresh.refusesProducers("early")
	p.migrate("switch --yes early", 3, "is cancelled")
	p.migrate("cancel --yes early", 0)
	p.fresh.refusesProducers("early")
	if len(acknowledged) > 0 {
		p.t.Fatal("the waiting producer has got an answer:", <-acknowledged)
	}

	p.old.write(numbered("early", 0, 2)...)
	p.migrate("switch --yes early", 3)
	p.migrate("copy early", 0)
	p.migrate("switch --yes early", 0)
	testkit.AllSucceed(p.t, <-acknowledged)
	p.migrate("cancel --yes --force early", 0)
	p.fresh.refusesProducers("early")
	p.migrate("copy early", 6, "Run rollback")
	p.migrate("rollback --yes early", 0, "the 1 record")
}

func valued(topic string, partition int32, values ...string) (records []*kgo.Record) {
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: []byte("k" + v), Value: []byte(v)})
	}
	return records
}

// committedFrom returns the committed records of a partition from an offset on.
func (s *side) committedFrom(topic string, partition int32, offset int64) (records []*kgo.Record) {
	end := s.listed(s.ListEndOffsets, topic)[topic][partition].Offset
	c := s.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(offset)}}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer c.Close()
	for ctx := s.ctx(); offset < end; {
		fetches := c.PollFetches(ctx)
		testkit.AllSucceed(s.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			offset = r.Offset + 1
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
		})
	}
	return records
}

// resumesWith checks what a group would get of a topic's first partition.
func (s *side) resumesWith(group, topic, want string) {
	s.t.Helper()
	at, _ := testkit.Must[kadm.OffsetResponses](s.t)(s.FetchOffsets(s.ctx(), group)).Lookup(topic, 0)
	var got []string
	for _, r := range s.committedFrom(topic, 0, at.At) {
		got = append(got, string(r.Value))
	}
	if strings.Join(got, " ") != want || at.Metadata != "note" {
		s.t.Errorf("%s resumes at %+v with %q, want %q", group, at, got, want)
	}
}

// join starts a member that commits nothing, and returns when it has its partitions.
func (s *side) join(group, topic string) (leave func()) {
	joined := make(chan struct{}, 1)
	c := s.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
			select {
			case joined <- struct{}{}:
			default:
			}
		}))
	select {
	case <-joined:
	case <-s.ctx().Done():
		s.t.Fatal(group, "gets no partitions")
	}
	return c.Close
}

func (p pair) rollback() {
	old, fresh := p.old, p.fresh
	p.begin("back")
	for _, group := range []string{"idle", "middle", "done", "replays"} {
		old.commit(group, "back", 4)
	}
	p.begin("mixed")
	p.migrate("switch --yes back mixed", 0)

	rich := &kgo.Record{Topic: "back", Value: []byte("a"), Timestamp: time.Now().Add(-time.Minute),
		Headers: []kgo.RecordHeader{{Key: "h"}, {Key: "h", Value: []byte{}}}}
	fresh.write(rich)                                                   // 5
	fresh.begin("back", valued("back", 0, "x", "y")...)(kgo.TryAbort)   // 6 to 8
	fresh.begin("back", valued("back", 0, "b", "c")...)(kgo.TryCommit)  // 9 to 11
	fresh.write(valued("back", 0, strings.Repeat("d", 2000))...)        // 12
	endOpen := fresh.begin("back-open", valued("back", 0, "e", "f")...) // 13 to 15
	testkit.Must[kadm.CreatePartitionsResponses](p.t)(fresh.CreatePartitions(fresh.ctx(), 1, "back"))
	fresh.write(valued("back", 1, "g")...)
	for group, offset := range map[string]int64{"middle": 10, "done": 16, "replays": 3, "newcomer": 7} {
		fresh.commit(group, "back", offset)
	}

	leave := fresh.join("listener", "back")
	p.migrate("rollback --yes back --patience 100ms", 5, "members on Geminga", "listener")
	fresh.write(valued("back", 1, "h")...) // nothing has been changed
	leave()
	p.migrate("rollback --yes back --patience 500ms", 5)
	fresh.refusesProducers("back")
	endOpen(kgo.TryCommit)
	erased, _ := fresh.DeleteRecords(fresh.ctx(), kadm.OffsetsList{{Topic: "back", At: 10}}.Offsets())
	if erased.Error() == nil {
		p.t.Error("records can be deleted during a rollback")
	}
	old.configure("back", "max.message.bytes", "80") // so that the next run ends after the first records
	old.hasConfig("back", "max.message.bytes", "80")
	p.migrate("rollback --yes back", 6, "raise the topic's max.message.bytes")
	old.configure("back", "max.message.bytes", "100000")
	old.hasConfig("back", "max.message.bytes", "100000")
	p.migrate("rollback --yes back", 0, "the 8 records", "4 groups")
	p.migrate("rollback --yes back", 0, "already")

	d := strings.Repeat("d", 2000)
	old.resumesWith("idle", "back", "4 a b c "+d+" e f")
	old.resumesWith("replays", "back", "3 4 a b c "+d+" e f")
	old.resumesWith("newcomer", "back", "b c "+d+" e f")
	old.resumesWith("middle", "back", "c "+d+" e f")
	old.resumesWith("done", "back", "")
	got := old.committedFrom("back", 0, 5)[0]
	if got.Key != nil || got.Timestamp.UnixMilli() != rich.Timestamp.UnixMilli() || len(got.Headers) != 2 ||
		got.Headers[0].Value != nil || got.Headers[1].Value == nil || len(old.committedFrom("back", 1, 0)) != 2 {
		p.t.Errorf("Kafka has %+v, or lacks the new partition's records", got)
	}
	fresh.refusesProducers("back")
	p.migrate("copy back", 6, "was rolled back")

	old.write(valued("mixed", 0, "late")...)
	fresh.write(valued("mixed", 0, "new")...)
	fresh.commit("mixer", "mixed", 6)
	p.migrate("rollback --yes mixed", 0, "other producers")
	old.resumesWith("mixer", "mixed", "late new")
}

func (p pair) rollbackBeforeTheSwitch() {
	p.old.create("unswitched", 1)
	p.old.write(numbered("unswitched", 0, 5)...)
	p.old.commit("moved", "unswitched", 1)
	p.old.commit("stayed", "unswitched", 3)
	p.migrate("copy unswitched", 0)
	p.fresh.commit("moved", "unswitched", 4)
	p.old.commit("stayed", "unswitched", 2)
	p.migrate("rollback --yes unswitched", 0, "1 group")
	p.old.hasCommitted("moved", "unswitched", 4)
	p.old.hasCommitted("stayed", "unswitched", 2)
	p.fresh.refusesProducers("unswitched")
}

func (p pair) aGroupCommitsNothing() {
	p.begin("watched")
	leave := p.old.join("dashboard", "watched")
	p.migrate("switch --yes watched --patience 100ms", 5, "members on Kafka", "dashboard")
	p.migrate("switch --yes watched --force", 0)
	p.migrate("finish --yes watched", 6, "members on Kafka", "dashboard")
	leave()
	p.migrate("finish --yes watched", 0)
}

func (s *side) startsAt(topic string, want int64) {
	s.t.Helper()
	if got := s.listed(s.ListStartOffsets, topic)[topic][0].Offset; got != want {
		s.t.Errorf("%s starts at %d, want %d", topic, got, want)
	}
}

func (p pair) deletionsFollow() {
	p.begin("erased")
	p.old.deleteBefore("erased", 0, 1)
	p.migrate("verify erased", 6, "not deleted on Geminga yet", "erased/0: offsets 0 to 0")
	p.fresh.commit("slow", "erased", 2)
	p.old.deleteBefore("erased", 0, 3)
	p.migrate("copy erased", 0)
	p.fresh.startsAt("erased", 2)
	p.migrate("verify erased", 0, "Geminga keeps records", "erased/0: offsets 2 to 2")
	p.fresh.commit("slow", "erased", 5)
	p.migrate("switch --yes erased", 0)
	p.fresh.startsAt("erased", 3)
	p.old.deleteBefore("erased", 0, 5)
	p.migrate("finish --yes erased", 0, "erased/0: offsets 3 to 4")
	p.fresh.startsAt("erased", 3)
}

func onTopic(topic string, op kmsg.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Operations(op)
}

// hasRule checks whether a line of rules has all of some words.
func (s *side) hasRule(want bool, words ...string) {
	s.t.Helper()
	testkit.AwaitTrue(s.t, fmt.Sprintf("a rule with %q exists: %t", words, want), func() bool {
		return want == slices.ContainsFunc(strings.Split(s.rules(), "\n"), func(line string) bool {
			return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) })
		})
	})
}

func (p pair) aDenialStopsTheProducers() {
	p.old.grant(onTopic("fenced", kadm.OpWrite).Deny("User:mallory"), onTopic("fenced", kadm.OpWrite).Allow("User:till"))
	p.old.hasRule(true, "User:till")
	p.begin("fenced")
	p.old.grant(onTopic("fenced", kadm.OpWrite).Deny("User:till"), onTopic("fenced", kadm.OpRead).Deny("User:eve"))
	p.old.hasRule(true, "User:eve")
	p.migrate("switch --yes fenced", 0, "not copied", "DENY User:till")
	p.fresh.hasRule(true, "User:mallory", "DENY")
	p.fresh.hasRule(true, "User:eve", "DENY")
	p.fresh.hasRule(true, "User:till", "ALLOW")
	p.fresh.hasRule(false, "User:till", "DENY")
}

func (p pair) providersTopicsStay() {
	p.old.create("__amazon_msk_canary", 1)
	p.old.create("_own", 1)
	p.migrate("copy '_*'", 0, "provider's own topics", "__amazon_msk_canary")
	if topics := testkit.Must[kadm.TopicDetails](p.t)(p.fresh.ListTopics(p.fresh.ctx())); topics.Has("__amazon_msk_canary") {
		p.t.Error("the provider's topic is copied")
	}
	p.migrate("copy __amazon_msk_canary", 0, "copying")
}

func (p pair) schemasReturn() {
	p.old.register(200, "typed-value", `"int"`)
	p.begin("typed")
	p.migrate("switch --yes typed", 0)
	p.migrate("cancel --yes '_*'", 0) // no topic is being copied any more, so the registry takes schemas
	p.fresh.register(200, "typed-value", `"long"`)
	newPair(p.t, &side{brokers: p.old.brokers}, p.fresh).migrate("rollback --yes typed", 6, "Name both registries")
	p.migrate("rollback --yes typed", 0, "1 new schema")
	p.old.hasSameAnswer(p.fresh, "/subjects/typed-value/versions/2")
	p.old.register(200, "typed-value", `"double"`)
}

func (s *side) hasSameAnswer(other *side, path string) {
	s.t.Helper()
	if got, want := s.ask(200, "GET "+path, nil), other.ask(200, "GET "+path, nil); got != want {
		s.t.Errorf("%s is\n%s\nwant\n%s", path, got, want)
	}
}

func (s *side) setQuota(user string, rate float64) {
	results, err := s.AlterClientQuotas(s.ctx(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate",
			Value: rate}},
	}})
	testkit.AllSucceed(s.t, err, results[0].Err)
}

func (p pair) changesOnGemingaStay() {
	old, fresh := p.old, p.fresh
	old.create("tuned", 1, "retention.ms=7200000", "segment.ms=7200000")
	old.create("outside", 1)
	old.write(numbered("tuned", 0, 5)...)
	old.commit("reset", "tuned", 4)
	old.grant(onTopic("tuned", kadm.OpRead).Allow("User:leaver"), onTopic("outside", kadm.OpRead).Allow("User:stranger"),
		kadm.NewACLs().Groups("g").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead).Allow("User:stranger"))
	old.setQuota("raised", 1000)
	old.setQuota("follows", 1000)
	for _, subject := range []string{"tuned-value", "outside-value"} {
		old.register(200, subject, `"string"`)
		old.ask(200, "PUT /config/"+subject, map[string]any{"compatibility": "FULL"})
	}
	p.migrate("copy tuned", 0)
	fresh.hasRule(true, "User:leaver")
	fresh.hasRule(false, "User:stranger")
	fresh.ask(404, "GET /config/outside-value", nil)

	fresh.configure("tuned", "retention.ms", "9000000")
	fresh.configure("tuned", "flush.ms", "5")
	fresh.commit("reset", "tuned", 1)
	testkit.Must[kadm.DeleteACLsResults](p.t)(fresh.DeleteACLs(fresh.ctx(), onTopic("tuned",
		kadm.OpRead).Allow("User:leaver").AllowHosts()))
	fresh.setQuota("raised", 5000)
	fresh.ask(200, "PUT /config/tuned-value", map[string]any{"compatibility": "NONE"})
	fresh.ask(200, "PUT /mode", map[string]any{"mode": "READWRITE"})
	old.configure("tuned", "retention.ms", "8000000")
	old.configure("tuned", "segment.ms", "8000000")
	old.setQuota("follows", 2000)
	p.migrate("copy tuned", 0, "retention.ms was changed on Geminga", "stay deleted", "raised")
	if mode := fresh.ask(200, "GET /mode", nil); !strings.Contains(mode, "READWRITE") {
		p.t.Error(mode)
	}
	p.migrate("switch --yes tuned", 0)

	fresh.hasConfig("tuned", "retention.ms", "9000000")
	fresh.hasConfig("tuned", "flush.ms", "5")
	fresh.hasConfig("tuned", "segment.ms", "8000000")
	fresh.hasCommitted("reset", "tuned", 1)
	fresh.hasRule(false, "User:leaver")
	fresh.hasRule(true, "raised", "5000")
	fresh.hasRule(true, "follows", "2000")
	if level := fresh.ask(200, "GET /config/tuned-value", nil); !strings.Contains(level, "NONE") {
		p.t.Error(level)
	}

	p.migrate("finish --yes --force", 0)
	testkit.AwaitTrue(p.t, "the journal is deleted", func() bool {
		return !testkit.Must[kadm.TopicDetails](p.t)(fresh.ListTopics(fresh.ctx())).Has("__geminga_migration")
	})
}
