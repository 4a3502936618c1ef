package group

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var propertySeeds = flag.Int("properties.seeds", 30, "how many seeds each property is tried with")

func eachSeed(t *testing.T, run func(*testing.T, *rand.Rand)) {
	for seed := range *propertySeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { run(t, rand.New(rand.NewPCG(uint64(seed), 0))) })
	}
}

// classicClient behaves as Kafka's consumers do. Its assignment names its id and generation.
type classicClient struct {
	Member
	next    string // join, sync, heartbeat, or wait
	members []JoinedMember
}

func (c *classicClient) act(r *rig, lose func() bool) {
	refused := func(code Code) {
		c.next = "join"
		if code == UnknownMemberID || code == FencedInstanceID {
			c.ID = ""
		}
	}
	answered := func(request string) bool {
		if c.next != "wait" {
			r.t.Fatalf("a %s is answered twice", request)
		}
		c.next = request
		return !lose()
	}
	switch c.next {
	case "join":
		c.next = "wait"
		join := Join{
			Member: c.Member, SessionTimeout: 10 * time.Second, RebalanceTimeout: 20 * time.Second, RequireID: true,
			CanSkipAssignment: true,
		}
		join.ProtocolType, join.Protocols, join.Topics = "consumer", []Protocol{{Name: "range"}}, []string{"t"}
		r.s.Join(r.now, join, func(j JoinResult) {
			if !answered("join") {
				return
			}
			c.ID, c.Generation, c.members, c.next = j.MemberID, j.Generation, j.Members, "sync"
			if j.Code != OK {
				refused(j.Code)
			}
		})
	case "sync":
		c.next = "wait"
		sync := Sync{Member: c.Member, Assignments: map[string][]byte{}}
		for _, m := range c.members {
			sync.Assignments[m.ID] = fmt.Append(nil, c.Generation, " ", m.ID)
		}
		r.s.Sync(r.now, sync, func(s SyncResult) {
			switch want := fmt.Sprint(c.Generation, " ", c.InstanceID); {
			case !answered("sync"):
			case s.Code != OK:
				refused(s.Code)
			case !strings.HasPrefix(string(s.Assignment), want) || c.InstanceID == "" && string(s.Assignment) != want+c.ID:
				r.t.Fatalf("%+v gets the assignment %q", c.Member, s.Assignment)
			default:
				c.next = "heartbeat"
			}
		})
	case "heartbeat":
		if code := r.s.Heartbeat(r.now, c.Member); code != OK {
			refused(code)
		}
	}
}

// Clients crash, leave and lose answers, and the coordinator moves. Once that ends, the group settles with all of them.
func TestRandomClassicGroups(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		r := newRig(t, Options{InitialRebalanceDelay: time.Second})
		clients := make([]*classicClient, 5)
		start := func(i int) {
			clients[i] = &classicClient{Member: Member{Group: "g", InstanceID: []string{"i", "j", "", "", ""}[i]}, next: "join"}
		}
		move := func() {
			r.move()
			for _, c := range clients {
				if c.next == "wait" {
					c.next = "join"
				}
			}
		}
		for i := range clients {
			start(i)
		}
		r.s.Commit(r.now, Commit{Member: Member{Group: "g", Generation: -1}, Offsets: []Offset{{Topic: "t"}}})
		var generation int32
		for range 500 {
			switch i, n := random.IntN(len(clients)), random.IntN(100); {
			case n < 2:
				move()
			case n < 4:
				r.s.Leave(r.now, clients[i].Member)
			case n < 6:
				start(i)
			case n < 16:
				r.wait(time.Duration(random.IntN(6000)) * time.Millisecond)
			default:
				clients[i].act(r, func() bool { return random.IntN(20) == 0 })
			}
			r.replayed()
			now := r.s.Describe("g").Generation
			if now < generation {
				t.Fatalf("the generation goes from %d back to %d", generation, now)
			}
			generation = now
		}
		calm := func() Description {
			for range 100 {
				for _, c := range clients {
					c.act(r, func() bool { return false })
				}
				r.wait(time.Second)
			}
			return r.s.Describe("g")
		}
		settled := calm()
		if settled.State != "Stable" || len(settled.Members) != len(clients) ||
			slices.ContainsFunc(clients, func(c *classicClient) bool { return c.next != "heartbeat" }) {
			t.Fatalf("the group does not settle: %+v", settled)
		}
		move()
		if calm().Generation != settled.Generation {
			t.Fatal("a move has caused a rebalance")
		}
	})
}

// consumerClient holds what it was last told to, and gives the rest up before its next heartbeat.
type consumerClient struct {
	ConsumerHeartbeat
	told []Partition
}

func (c *consumerClient) act(r *rig, slow, lose bool) {
	if !slow {
		c.Owned = c.told
	}
	switch result := r.s.ConsumerHeartbeat(r.now, c.ConsumerHeartbeat); {
	case lose:
		c.Full = true
	case result.Code != OK:
		c.Generation, c.Owned, c.told = joinEpoch, nil, nil
	case result.HasAssignment:
		c.Generation, c.Full, c.told = result.Epoch, false, result.Assigned
		c.Owned = partitionSet(slices.Concat(c.Owned, c.told))
	}
}

func randomTopics(random *rand.Rand) (topics []Topic) {
	for i, name := range []string{"t", "u", "v"} {
		if random.IntN(3) > 0 {
			topics = append(topics, Topic{name, idOf(name), int32(3 + 4*i)})
		}
	}
	return topics
}

func TestRandomConsumerGroups(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		r := newRig(t, Options{})
		clients, assignor := make([]*consumerClient, 5), []string{"uniform", "range"}[random.IntN(2)]
		start := func(i int) {
			clients[i] = &consumerClient{ConsumerHeartbeat: ConsumerHeartbeat{
				Member:           Member{Group: "g", ID: r.s.newID(), InstanceID: []string{"i", "j", "", "", ""}[i]},
				RebalanceTimeout: 20 * time.Second, Topics: randomTopics(random), HasOwned: true, Assignor: assignor,
			}}
		}
		for i := range clients {
			start(i)
		}
		held := func() map[Partition]string {
			holders := map[Partition]string{}
			for _, c := range clients {
				if g := r.s.byID["g"]; g == nil || g.consumers.members[c.ID] == nil {
					continue // removed for its silence: it can commit nothing
				}
				for _, p := range c.Owned {
					if holders[p] != "" {
						t.Fatalf("%s and %s both hold %v", holders[p], c.ID, p)
					}
					holders[p] = c.ID
				}
			}
			return holders
		}
		for range 500 {
			switch i, n := random.IntN(len(clients)), random.IntN(100); {
			case n < 2:
				r.move()
			case n < 5:
				clients[i].Generation = -1 - random.Int32N(2)
				clients[i].act(r, false, true)
				start(i)
			case n < 6:
				start(i)
			case n < 9:
				clients[i].Topics = randomTopics(random)
			case n < 19:
				r.wait(time.Duration(random.IntN(10)) * time.Second)
			default:
				clients[i].act(r, random.IntN(4) == 0, random.IntN(10) == 0)
			}
			r.replayed()
			held()
		}
		for range 20 {
			for _, c := range clients {
				c.act(r, false, false)
			}
			r.wait(5 * time.Second)
		}
		holders := held()
		for _, c := range clients {
			for _, topic := range c.Topics {
				for index := range topic.Partitions {
					if holders[Partition{topic.ID, index}] == "" {
						t.Fatalf("nobody reads %s/%d", topic.Name, index)
					}
				}
			}
		}
		if d := r.s.Describe("g"); d.State != "Stable" || len(d.Members) != len(clients) {
			t.Fatalf("the group does not settle: %+v", d)
		}
	})
}

func TestRandomUniformAssignments(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		alike, same := random.IntN(2) == 0, []Topic{{"t", idOf("t"), 1 + random.Int32N(60)}, {"u", idOf("u"), 5}}
		var members []*consumer
		for range 12 {
			m := &consumer{topics: same}
			if !alike {
				m.topics = randomTopics(random)
			}
			members = append(members, m)
			targets := assignUniformly(members)
			byID, _ := demands(members)
			for i, target := range targets {
				if gained := target.without(members[i].target); alike && members[i] != m && len(gained) > 0 {
					t.Fatalf("%v has moved between two old members", showPartitions(gained))
				}
				for _, p := range target {
					if d := byID[p.Topic]; !d.wantedBy(i) || len(target) > len(targets[loads(targets).lightest(d)])+1 {
						t.Fatalf("member %d should not have %v: %v", i, p, targets)
					}
				}
				members[i].target = target
			}
		}
	})
}

// FuzzApply checks that no stored bytes make Apply panic, and that a cut record is an error.
func FuzzApply(f *testing.F) {
	s := New(Options{}, func() string { return "1" })
	now := time.Unix(1, 0)
	s.Commit(now, Commit{Member: Member{Group: "a", Generation: -1}, Offsets: []Offset{{Topic: "t"}}})
	s.Join(now, Join{Member: Member{Group: "b"}, SessionTimeout: time.Minute, ProtocolType: "p", Protocols: []Protocol{{Name: "q"}}},
		func(JoinResult) {})
	s.ConsumerHeartbeat(now, ConsumerHeartbeat{
		Member: Member{Group: "c"}, RebalanceTimeout: 1, Topics: []Topic{{"t", idOf("t"), 2}},
	})
	records := s.Changes()
	for _, bad := range [][]byte{records[:len(records)-1], {2 * byte(offsetRemoved+1), 0}} {
		if err := New(Options{}, nil).Apply(bad); !errors.Is(err, ErrBadRecord) {
			f.Fatalf("%q: %v", bad, err)
		}
	}
	f.Add(records)
	f.Fuzz(func(_ *testing.T, records []byte) {
		if s := New(Options{}, nil); s.Apply(records) == nil {
			s.List()
			s.Snapshot()
		}
	})
}
