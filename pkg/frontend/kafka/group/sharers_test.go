package group

import (
	"bytes"
	"crypto/rand"
	"testing"
	"time"
)

func shareJoin(member string, topics ...Topic) ShareHeartbeat {
	return ShareHeartbeat{Member: Member{Group: "g", ID: member}, Names: []string{"t"}, Topics: topics, SessionTimeout: time.Minute}
}

func TestShareGroupsAreTheSameAfterAReplay(t *testing.T) {
	now, s := time.Now(), New(Options{}, rand.Text)
	first, second := Topic{"first", TopicID{1}, 2}, Topic{"second", TopicID{2}, 1}
	s.ShareHeartbeat(now, shareJoin("gone", first))
	s.ShareHeartbeat(now.Add(time.Second), shareJoin("stays", second))
	s.Tick(now.Add(time.Minute))
	for _, records := range [][]byte{s.Changes(), s.Snapshot()} {
		next := New(Options{}, rand.Text)
		if err := next.Apply(records); err != nil || !bytes.Equal(next.Snapshot(), s.Snapshot()) {
			t.Fatal("the groups differ:", err)
		}
		if d := next.Describe("g"); d.Type != TypeShare || len(d.Members) != 1 || len(d.Shared) != 2 {
			t.Errorf("%+v", d)
		}
	}
}

func TestAShareGroupForgetsNoTopicThatAMemberMayHaveUsedAgain(t *testing.T) {
	now, s, topic := time.Now(), New(Options{}, rand.Text), Topic{"t", TopicID{1}, 1}
	r := Reservation{Group: "g", Token: "x", Until: now.Add(time.Second), Add: []Topic{topic}}
	topics, _ := s.ReserveShare(now, r)
	if got := s.ShareHeartbeat(now, shareJoin("m", topic)).Code; got != CoordinatorLoading {
		t.Errorf("a join during the reservation: %d", got)
	}
	if got := s.ShareHeartbeat(r.Until, shareJoin("m", topic)).Code; got != OK {
		t.Errorf("a join after it: %d", got)
	}
	if got := s.ReleaseShare(r.Until, r, topics); got == OK || len(s.Describe("g").Shared) != 1 {
		t.Errorf("a late release: %d", got)
	}
}
