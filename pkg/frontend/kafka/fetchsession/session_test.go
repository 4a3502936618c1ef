package fetchsession

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/offsetlog"
)

// idleLog has the waiters that rest at it.
type idleLog map[*offsetlog.Waiter]bool

func (l idleLog) Wait(w *offsetlog.Waiter, _ int64) bool {
	l[w] = true
	return true
}

func (l idleLog) Cancel(w *offsetlog.Waiter) { delete(l, w) }

func naming(partitions int) *kmsg.FetchRequest {
	topic := kmsg.FetchRequestTopic{Topic: "t"}
	for i := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.FetchRequestTopicPartition{Partition: i})
	}
	return &kmsg.FetchRequest{Version: 12, Topics: []kmsg.FetchRequestTopic{topic}}
}

var opened = time.Unix(1000, 0)

func resting(partitions int) (*Session, idleLog, *kmsg.FetchRequest) {
	s, log := &Session{}, idleLog{}
	plan := s.Begin(naming(partitions), false, opened)
	for _, p := range plan.Visit {
		s.Rest(p, log)
	}
	return s, log, &kmsg.FetchRequest{Version: 12, SessionID: plan.ID, SessionEpoch: 1}
}

func TestWhatEndsARest(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*kmsg.FetchRequest, idleLog)
		visitAll bool
		later    time.Duration
		visits   int
	}{
		"nothing":           {later: restFor},
		"time":              {later: restFor + 1, visits: 100},
		"a long wait":       {change: func(r *kmsg.FetchRequest, _ idleLog) { r.MaxWaitMillis = 60_000 }, visits: 100},
		"other permissions": {visitAll: true, visits: 100},
		"another isolation": {change: func(r *kmsg.FetchRequest, _ idleLog) { r.IsolationLevel = 1 }, visits: 100},
		"a seek":            {change: func(r *kmsg.FetchRequest, _ idleLog) { r.Topics = naming(3).Topics }, visits: 3},
		"a record": {visits: 1, change: func(_ *kmsg.FetchRequest, log idleLog) {
			for w := range log {
				w.Wake()
				w.Wake()
				return
			}
		}},
	} {
		s, log, next := resting(100)
		if c.change != nil {
			c.change(next, log)
		}
		plan := s.Begin(next, c.visitAll, opened.Add(c.later))
		if len(plan.Visit) != c.visits || len(log) != 100-c.visits || !plan.Incremental {
			t.Errorf("%s: %d visits while %d rest, want %d", name, len(plan.Visit), len(log), c.visits)
		}
	}
}

func TestNothingWaitsAtALogAfterTheEnd(t *testing.T) {
	for name, end := range map[string]func(*Session, *kmsg.FetchRequest){
		"close":       func(s *Session, _ *kmsg.FetchRequest) { s.Close() },
		"expiry":      func(s *Session, _ *kmsg.FetchRequest) { s.Expire(opened.Add(keepFor + 1)) },
		"new session": func(s *Session, _ *kmsg.FetchRequest) { s.Begin(naming(1), false, opened) },
		"last epoch": func(s *Session, next *kmsg.FetchRequest) {
			next.SessionEpoch = -1
			s.Begin(next, false, opened)
		},
		"all forgotten": func(s *Session, next *kmsg.FetchRequest) {
			next.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "t", Partitions: []int32{0, 1, 2}}}
			s.Begin(next, false, opened)
		},
		"too large": func(s *Session, next *kmsg.FetchRequest) {
			next.Topics = naming(maxBytes / partitionBytes).Topics
			s.Begin(next, false, opened)
		},
	} {
		s, log, next := resting(3)
		id := next.SessionID
		end(s, next)
		plan := s.Begin(&kmsg.FetchRequest{Version: 12, SessionID: id, SessionEpoch: 2}, false, opened)
		if len(log) > 0 || plan.ErrorCode != codeNotFound {
			t.Errorf("%s: %d partitions rest, and the next request gets error %d", name, len(log), plan.ErrorCode)
		}
	}
}

func TestTooManyPartitionsAreServedWithoutASession(t *testing.T) {
	const many = maxBytes / partitionBytes
	if plan := new(Session).Begin(naming(many), false, opened); plan.ID != 0 || plan.ErrorCode != 0 || len(plan.Visit) != many {
		t.Errorf("session %d, error %d, %d visits", plan.ID, plan.ErrorCode, len(plan.Visit))
	}
}
