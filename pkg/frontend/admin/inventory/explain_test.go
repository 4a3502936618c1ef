package inventory

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/topicstats"
)

func TestEveryReasonHasWords(t *testing.T) {
	source, err := os.ReadFile("../../../topics/topicstats/reason.go")
	reasons := regexp.MustCompile(`Reason = "(\w+)"`).FindAllSubmatch(source, -1)
	if len(reasons) == 0 {
		t.Fatal("no reasons found: ", err)
	}
	for _, m := range reasons {
		if reason := topicstats.Reason(m[1]); wordsOf(reason).why == "" && reason != topicstats.ReasonClosed { // which stats never show
			t.Errorf("%s has no words", reason)
		}
	}
}

func verdict(c *commitWatch, st *topicstats.Topic, now time.Time) string {
	s := topicOf(naming.TopicName{}, 0, new(c.openPart("t", st, now))).subscriptions[0].explained()
	return string(s.State) + ": " + s.Why + " " + s.Advice
}

func TestWhenABacklogIsStuck(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(seconds int64) int64 { return now.UnixMilli() - 1000*seconds }
	for _, c := range []struct {
		reason                      topicstats.Reason
		age, acked, delivered, seen int64 // seconds ago; seen: since stats have found it without acknowledgements
		want                        string
	}{
		{topicstats.ReasonNoConsumers, 1, 1, 1, 0, "stuck: No consumer is connected. Start"},
		{
			topicstats.ReasonNoPermits, 600, 300, 300, 0,
			"are full. Nothing has been acknowledged for at least 5 minutes. The application",
		},
		{topicstats.ReasonNoPermits, 600, 1, 1, 0, "moving: The consumers take messages as fast"},
		{topicstats.ReasonNoPermits, 600, 9999, 1, 0, "waiting"},                   // a consumer has just come
		{topicstats.ReasonUnacked, 2, 9999, 2, 0, "waiting"},                       // a message after a long silence
		{topicstats.ReasonUnacked, 600, 9999, 0, 40, "stuck: Everything has been"}, // it receives and never acknowledges
		{topicstats.ReasonUnacked, 600, 1, 1, 0, "moving: Messages are being acknowledged, but one of 10 minutes ago"},
		{topicstats.ReasonDelayed, 600, 9999, 9999, 600, "waiting: Messages wait for the time"},
		{topicstats.ReasonTransaction, 13, 13, 13, 0, "waiting: Messages wait for the end of a transaction. It ends"},
		{topicstats.ReasonRate, 600, 1, 1, 0, "raise the policy dispatchRate"},
	} {
		sub := &topicstats.Subscription{
			IsDurable: true, MsgBacklog: 1, BlockedOn: c.reason, BacklogAge: c.age, Stalled: time.Duration(c.seen) * time.Second,
		}
		sub.LastAckedTimestamp, sub.LastConsumedTimestamp = ago(c.acked), ago(c.delivered)
		got := verdict(nil, &topicstats.Topic{Subscriptions: map[string]*topicstats.Subscription{"s": sub}}, now)
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestAKafkaGroupIsJudgedByItsCommits(t *testing.T) {
	watch := &New(Sources{}).commits
	for _, step := range []struct {
		second, end, committed int64
		want                   string
	}{
		{0, 10, 10, "empty"}, {100, 20, 10, "waiting"}, {105, 30, 15, "moving"}, {120, 40, 15, "moving"},
		{
			140, 50, 15, "stuck: The Kafka group has messages to read, and has committed nothing for at least 35 seconds",
		}, {141, 50, 16, "moving"},
	} {
		st := &topicstats.Topic{EndOffset: step.end, Subscriptions: map[string]*topicstats.Subscription{}}
		summary := kafkareaders.Summary{Claim: kafkareaders.Claim{Any: true}}
		groups := summary.GroupStats([]kafkareaders.Group{{ID: "g", Offset: step.committed}}, step.end)
		st.AddKafkaReaders(kafkareaders.Stats{Groups: groups}, topicstats.Options{})
		if got := verdict(watch, st, time.Unix(1e9+step.second, 0)); !strings.HasPrefix(got, step.want) {
			t.Errorf("%+v: %s", step, got)
		}
	}
}
