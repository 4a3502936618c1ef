package group

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fleet is applications of both protocols that read the topic t, which classic clients call by a short name.
type fleet struct {
	*rig
	random *rand.Rand
	topic  Topic
	eager  bool
	faulty bool // answers get lost, and members may have been removed
}

func (f *fleet) loses() bool   { return f.faulty && f.random.IntN(15) == 0 }
func (f *fleet) known() Topics { return Topics{"short": f.topic} }

// application commits what it has read before it gives a partition up.
type application struct {
	consumerClient
	classic bool
	next    string // of a classic one: join, sync, heartbeat or wait
	members []JoinedMember
}

func (f *fleet) start(instance string, classic bool) *application {
	a := &application{classic: classic, next: "join"}
	a.Member, a.RebalanceTimeout, a.HasOwned = Member{Group: "g", InstanceID: instance}, time.Minute, true
	if !classic {
		a.ID = f.s.newID()
	}
	return a
}

func (f *fleet) stop(a *application) {
	switch {
	case !a.classic:
		a.Generation = map[bool]int32{true: leaveEpoch, false: awayEpoch}[a.InstanceID == ""]
		f.s.ConsumerHeartbeat(f.now, a.ConsumerHeartbeat)
	case a.InstanceID == "":
		defer f.s.Leave(f.now, a.Member)
	}
	a.next = "stopped"
}

func (f *fleet) act(a *application) {
	switch {
	case !a.classic:
		a.Topics, a.Known = []Topic{f.topic}, f.known()
		a.act(f.rig, f.random.IntN(4) == 0, f.loses())
	case a.next == "join":
		f.join(a)
	case a.next == "sync":
		f.sync(a)
	case a.next == "heartbeat":
		f.s.UpdateGuestTopics(f.now, a.Member, f.known())
		f.accepted(a, f.s.Heartbeat(f.now, a.Member))
	}
}

func (f *fleet) accepted(a *application, code Code) bool {
	if code == OK || a.next == "stopped" {
		return a.next != "stopped"
	}
	a.next = "join"
	if code != RebalanceInProgress && code != MemberIDRequired {
		if !f.faulty {
			f.t.Fatalf("%+v is refused: %s", a.Member, codeNames[code])
		}
		a.ID, a.Owned, a.told = "", nil, nil
	}
	return false
}

func (f *fleet) join(a *application) {
	if f.eager {
		a.told = nil
	}
	if len(a.Owned) > len(a.told) {
		f.accepted(a, f.s.Commit(f.now, Commit{Member: a.Member, Offsets: []Offset{{Topic: "t", TopicID: f.topic.ID}}}))
	}
	a.Owned, a.next = a.told, "wait"
	owned := kmsg.ConsumerMemberMetadataOwnedPartition{Topic: "short"}
	for _, p := range a.Owned {
		owned.Partitions = append(owned.Partitions, p.Index)
	}
	metadata := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"short"}}
	metadata.OwnedPartitions = append(metadata.OwnedPartitions, owned)
	f.s.Join(f.now, Join{
		Member: a.Member, SessionTimeout: 30 * time.Second, RebalanceTimeout: time.Minute, RequireID: true, ProtocolType: "consumer",
		Protocols: []Protocol{{"p", metadata.AppendTo(nil)}}, Topics: []string{"t"}, Known: f.known(),
	}, func(r JoinResult) {
		if f.loses() {
			r = JoinResult{Code: RebalanceInProgress, MemberID: a.ID}
		}
		a.ID = r.MemberID
		if f.accepted(a, r.Code) {
			a.Generation, a.members, a.next = r.Generation, r.Members, "sync"
		}
	})
}

// lead deals the partitions out, except those that another member still owns.
func (f *fleet) lead(members []JoinedMember) map[string][]byte {
	owners, assignments := map[int32]string{}, map[string][]byte{}
	for _, m := range members {
		claim, _ := readClaim("consumer", []Protocol{{"p", m.Metadata}}, nil)
		for _, index := range claim.owned["short"] {
			owners[index] = m.ID
		}
	}
	for i, m := range members {
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "short"}}}
		for index := int32(i); index < f.topic.Partitions; index += int32(len(members)) {
			if owners[index] == "" || owners[index] == m.ID {
				a.Topics[0].Partitions = append(a.Topics[0].Partitions, index)
			}
		}
		assignments[m.ID] = a.AppendTo(nil)
	}
	return assignments
}

func (f *fleet) sync(a *application) {
	a.next = "wait"
	f.s.Sync(f.now, Sync{Member: a.Member, Assignments: f.lead(a.members)}, func(r SyncResult) {
		if f.loses() {
			r.Code = RebalanceInProgress
		}
		if !f.accepted(a, r.Code) {
			return
		}
		claim, _ := readClaim("consumer", nil, r.Assignment)
		a.told, a.next = f.known().partitions(claim.assigned), "heartbeat"
		a.Owned = partitionSet(slices.Concat(a.Owned, a.told))
		if len(a.Owned) > len(a.told) {
			a.next = "join"
		}
	})
}

// read counts the partitions that members read, and fails if two read one.
func (f *fleet) read(all []*application) int32 {
	readers, members := map[Partition]string{}, f.s.Describe("g").Members
	for _, a := range all {
		if !slices.ContainsFunc(members, func(m MemberDescription) bool { return m.ID == a.ID }) {
			continue
		}
		for _, p := range a.Owned {
			if readers[p] != "" {
				f.t.Fatalf("%s and %s both read partition %d", readers[p], a.ID, p.Index)
			}
			readers[p] = a.ID
		}
	}
	return int32(len(readers))
}

func (f *fleet) settle(all []*application, wantType string) Description {
	f.t.Helper()
	for range 100 {
		for _, a := range all {
			f.act(a)
		}
		f.read(all)
		f.wait(time.Second)
	}
	d := f.s.Describe("g")
	if d.Type != wantType || d.State != "Stable" || len(d.Members) != len(all) || f.read(all) != f.topic.Partitions {
		f.t.Fatalf("the group does not settle as %s, and reads %d partitions: %+v", wantType, f.read(all), d)
	}
	return d
}

// Applications restart with either protocol at any moment, and the coordinator moves. No partition has two readers. Without
// crashes and lost answers, no classic member is fenced either, so each can commit before it hands a partition over.
func TestRandomChangesOfProtocol(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		f := &fleet{newRig(t, Options{}), random, Topic{"t", idOf("t"), 7}, random.IntN(2) == 0, random.IntN(2) == 0}
		all := []*application{f.start("i", true), f.start("", true), f.start("", true)}
		restart := func(i int, classic bool) {
			f.stop(all[i])
			all[i] = f.start(all[i].InstanceID, classic)
		}
		// A move forgets the ids that have only been handed out.
		isJoining := func(a *application) bool { return a.next == "join" && a.Generation == 0 && a.classic }
		for range 600 {
			switch i, n := random.IntN(len(all)), random.IntN(100); {
			case n < 2 && !slices.ContainsFunc(all, isJoining):
				f.move()
				for _, a := range all {
					if a.next == "wait" {
						a.next = "join"
					}
				}
			case n < 8:
				restart(i, random.IntN(3) > 0)
			case n < 9 && f.faulty:
				all[i].next = "stopped"
				all[i] = f.start(all[i].InstanceID, random.IntN(2) == 0)
			case n < 14 && f.faulty:
				f.wait(time.Duration(random.IntN(15)) * time.Second)
			default:
				f.act(all[i])
			}
			f.replayed()
			f.read(all)
		}
		f.random = rand.New(never{})
		restart(0, true)
		restart(1, false)
		restart(2, true)
		f.topic.Partitions++
		mixed := f.settle(all, TypeConsumer)
		f.move()
		if f.settle(all, TypeConsumer).Generation != mixed.Generation {
			t.Fatal("a move has caused a rebalance")
		}
		restart(1, true)
		f.settle(all, TypeClassic)
	})
}

// never is a source of randomness with which no answer is lost.
type never struct{}

func (never) Uint64() uint64 { return 1<<64 - 1 }

func TestAGuestAloneInItsTopic(t *testing.T) {
	f := &fleet{rig: newRig(t, Options{}), random: rand.New(never{}), topic: Topic{Name: "t"}}
	guest, other := f.start("", true), f.start("", false)
	run := func(seconds int, step func()) {
		for range seconds {
			other.act(f.rig, false, false)
			step()
			f.wait(time.Second)
			f.replayed()
		}
	}
	for _, f.topic = range []Topic{{Name: "t"}, {"t", idOf("t"), 2}, {"t", idOf("t"), 5}, {"t", idOf("t2"), 1}} {
		run(10, func() { f.act(guest) })
		if len(guest.Owned) != int(f.topic.Partitions) {
			t.Fatalf("it reads %v of %v", showPartitions(guest.Owned), f.topic)
		}
	}
	stale := Commit{Member: Member{Group: "g", ID: guest.ID, Generation: guest.Generation - 1}}
	if a, b := f.s.Commit(f.now, stale), f.s.CommitIn(f.now, Transaction{}, stale); a != IllegalGeneration || b != a {
		t.Errorf("commits of an old generation: %d and %d", a, b)
	}

	// It sends heartbeats, but no longer polls.
	other.Topics = []Topic{f.topic}
	run(62, func() { f.s.Heartbeat(f.now, guest.Member) })
	if len(other.Owned) != 1 || f.s.Heartbeat(f.now, guest.Member) != UnknownMemberID {
		t.Errorf("it is not removed: %+v", f.s.Describe("g"))
	}
}

func TestAGroupOfStreamsKeepsItsProtocol(t *testing.T) {
	r := newRig(t, Options{})
	metadata := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}, UserData: []byte("tasks")}
	join := func(group string) (code Code) {
		r.s.Join(r.now, Join{
			Member: Member{Group: group}, SessionTimeout: time.Minute, ProtocolType: "consumer",
			Protocols: []Protocol{{"stream", metadata.AppendTo(nil)}},
		}, func(r JoinResult) { code = r.Code })
		return code
	}
	beat := func(group string) Code {
		return r.s.ConsumerHeartbeat(r.now, ConsumerHeartbeat{Member: Member{Group: group}, RebalanceTimeout: time.Minute}).Code
	}
	join("streams")
	beat("consumers")
	before := r.s.Snapshot()
	if beat("streams") != GroupIDNotFound || join("consumers") != InconsistentGroupProtocol || !bytes.Equal(before, r.s.Snapshot()) {
		t.Errorf("the groups have mixed: %+v", r.s.List())
	}
}
