package group

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// eachKindOfMember runs a test with a settled group of two, whose first member is of the kind.
func eachKindOfMember(t *testing.T, test func(f *fleet, all []*application, groupType string)) {
	for name, kind := range map[string]struct {
		instance, groupType string
		classic, eager      bool
	}{
		"eager":       {"", TypeClassic, true, true},
		"cooperative": {"", TypeClassic, true, false},
		"static":      {"i", TypeClassic, true, true},
		"consumer":    {"", TypeConsumer, false, false},
		"guest":       {"", TypeConsumer, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fleet{newRig(t, Options{}), rand.New(never{}), Topic{"t", idOf("t"), 2}, kind.eager, true}
			all := []*application{f.start(kind.instance, kind.classic), f.start("", kind.groupType == TypeClassic)}
			f.settle(all, kind.groupType)
			test(f, all, kind.groupType)
		})
	}
}

// byName is a commit as the front end passes it on: with the id that the topic's name has now.
func (f *fleet) byName(a *application, offset int64) Commit {
	return Commit{Member: a.Member, Offsets: []Offset{{Topic: "t", TopicID: f.topic.ID, Offset: offset}}, Known: f.known()}
}

func (f *fleet) wantOffsets(want string) {
	f.t.Helper()
	var got []int64
	offsets, _ := f.replayed().Offsets(Member{Group: "g", Generation: -1})
	for _, o := range append(offsets, f.s.Pending("g")...) {
		if o.TopicID == f.topic.ID {
			got = append(got, o.Offset)
		}
	}
	if fmt.Sprint(got) != want {
		f.t.Fatalf("the offsets are %v, want %s", got, want)
	}
}

func TestNoPositionInADeletedTopicIsCommittedInTheNext(t *testing.T) {
	for name, commit := range map[string]func(*fleet, []*application) Code{
		"at once": func(f *fleet, all []*application) Code { return f.s.Commit(f.now, f.byName(all[0], 9)) },
		"in a transaction": func(f *fleet, all []*application) Code {
			return f.s.CommitIn(f.now, Transaction{Serial: 1}, f.byName(all[0], 9))
		},
		"after a sweep and a move": func(f *fleet, all []*application) Code {
			f.s.ForgetTopic(f.now, TopicRef{"t", idOf("t")})
			f.move()
			return f.s.Commit(f.now, f.byName(all[0], 9))
		},
		"after another member has seen the new topic": func(f *fleet, all []*application) Code {
			third := f.start("", all[1].classic)
			f.act(third)
			f.act(third)
			defer f.stop(third)
			return f.s.Commit(f.now, f.byName(all[0], 9))
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachKindOfMember(t, func(f *fleet, all []*application, groupType string) {
				f.topic = Topic{"t", idOf("t2"), 3}
				if code := commit(f, all); code != UnknownMemberID {
					f.t.Fatalf("the old position is answered with %s", codeNames[code])
				}
				f.wantOffsets("[0 0 0]")
				f.settle(all, groupType)
				f.s.Commit(f.now, f.byName(all[0], 1))
				f.wantOffsets("[1 0 0]")
			})
		})
	}
}

func TestPartitionsThatAreKeptThroughARebalanceStillCountAsOld(t *testing.T) {
	eachKindOfMember(t, func(f *fleet, all []*application, groupType string) {
		f.topic.ID = idOf("t2")
		for _, a := range all {
			a.next = "join"
		}
		for _, a := range all { // classic clients see no difference between the two topics
			for i := 0; a.classic && i < len(a.told); i++ {
				a.told[i].Topic = f.topic.ID
			}
		}
		f.settle(all, groupType)
		f.s.Commit(f.now, f.byName(all[0], 9))
		if keeps := all[0].classic && !f.eager; keeps {
			f.wantOffsets("[0 0]")
		} else {
			f.wantOffsets("[9]")
		}
	})
}

// Kafka Streams creates its topics only after it has joined, and a record that it reads twice would be counted twice.
func TestMembersThatCameAfterTheDeletionAreNotExpelled(t *testing.T) {
	eachKindOfMember(t, func(f *fleet, all []*application, groupType string) {
		f.topic = Topic{Name: "t"}
		for i, a := range all {
			f.stop(a)
			all[i] = f.start("", a.classic)
		}
		f.settle(all, groupType)
		f.topic = Topic{"t", idOf("t2"), 2}
		all[0].next, all[1].next = "join", "join"
		f.settle(all, groupType)
		f.s.Commit(f.now, f.byName(all[0], 9))
		f.wantOffsets("[9]")
	})
}

func TestMembersThatOutliveARestoreGoBackToItsOffsets(t *testing.T) {
	eachKindOfMember(t, func(f *fleet, all []*application, groupType string) {
		f.s.Commit(f.now, f.byName(all[0], 100))
		f.s = f.replayed()
		f.s.ResumeRestored(f.now)
		for _, a := range all {
			if code := f.s.Commit(f.now, f.byName(a, 200)); code != UnknownMemberID {
				f.t.Errorf("a position from after the backup is answered with %s", codeNames[code])
			}
			f.act(a)
			if len(a.Owned) > 0 {
				f.t.Errorf("after its heartbeat a member still reads %v", showPartitions(a.Owned))
			}
		}
		f.wantOffsets("[100]")
		f.settle(all, groupType)
	})
}
