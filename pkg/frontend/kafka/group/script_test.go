package group

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
)

// rig is a set of groups with a clock, and the log that a coordinator would keep.
type rig struct {
	t   *testing.T
	s   *Groups
	now time.Time
	log []byte
	ids int
}

func newRig(t *testing.T, o Options) *rig {
	r := &rig{t: t, now: time.Unix(1_700_000_000, 0)}
	r.s = New(o, func() string {
		r.ids++
		return strconv.Itoa(r.ids)
	})
	return r
}

// replayed checks that the log describes the groups, and returns what it describes.
func (r *rig) replayed() *Groups {
	r.t.Helper()
	r.log = append(r.log, r.s.Changes()...)
	s := New(r.s.opts, r.s.newID)
	if err := s.Apply(r.log); err != nil {
		r.t.Fatal(err)
	}
	want := r.s.Snapshot()
	if got := s.Snapshot(); !bytes.Equal(got, want) {
		r.t.Fatalf("the log gives\n%q\nand the groups are\n%q", got, want)
	}
	r.log = want
	return s
}

func (r *rig) move() {
	r.s = r.replayed()
	r.s.Resume(r.now)
}

// wait ticks only when the groups ask for it.
func (r *rig) wait(d time.Duration) {
	end := r.now.Add(d)
	for due := r.s.Due(); !due.IsZero() && !due.After(end); due = r.s.Due() {
		if due.After(r.now) {
			r.now = due
		}
		r.s.Tick(r.now)
	}
	r.now = end
}

var codeNames = map[Code]string{
	OK: "ok", OffsetMetadataTooLarge: "metadata-too-large", IllegalGeneration: "illegal-generation",
	InconsistentGroupProtocol: "inconsistent-protocol", InvalidGroupID: "invalid-group", UnknownMemberID: "unknown-member",
	InvalidSessionTimeout: "invalid-session-timeout", RebalanceInProgress: "rebalancing", InvalidRequest: "invalid-request",
	NonEmptyGroup: "not-empty", GroupIDNotFound: "no-group", MemberIDRequired: "id-required", GroupMaxSizeReached: "full",
	FencedInstanceID: "fenced-instance", FencedMemberEpoch: "fenced-epoch", UnreleasedInstanceID: "unreleased-instance",
	UnsupportedAssignor: "unsupported-assignor", StaleMemberEpoch: "stale-epoch",
}

// script runs commands on the group g. A member is named by its client id, and remembers its id and generation as a client does.
// A topic is a letter, with a digit for a later topic of that name; t:3 has three partitions, and t/3 is its fourth.
type script struct {
	*rig
	td      *datadriven.TestData
	members map[string]*Member
	topics  map[string]string // what each member of the consumer protocol subscribes to
	out     strings.Builder
}

func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &script{members: map[string]*Member{}, topics: map[string]string{}}
		s.rig = newRig(t, Options{InitialRebalanceDelay: 3 * time.Second, MaxMembers: 4})
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
			s.td, s.t = td, t
			s.out.Reset()
			s.run()
			s.replayed()
			return s.out.String()
		})
	})
}

func (s *script) say(format string, args ...any) { fmt.Fprintf(&s.out, format+"\n", args...) }

func (s *script) arg(key, otherwise string) string {
	if a, ok := s.td.Arg(key); ok {
		return strings.Join(a.Vals, " ")
	}
	return otherwise
}

func (s *script) duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		s.t.Fatal(err)
	}
	return d
}

func atoi(text string) int32 {
	n, _ := strconv.Atoi(text)
	return int32(n)
}

func idOf(topic string) (id TopicID) {
	copy(id[:], topic)
	return id
}

func showPartitions(ps []Partition) (out []string) {
	for _, p := range ps {
		out = append(out, fmt.Sprintf("%s/%d", bytes.TrimRight(p.Topic[:], "\x00"), p.Index))
	}
	return out
}

func (s *script) run() {
	var name string
	if len(s.td.CmdArgs) > 0 {
		name = s.td.CmdArgs[0].Key
	}
	if s.members[name] == nil {
		s.members[name] = &Member{Group: "g", InstanceID: s.arg("instance", "")}
	}
	from := *s.members[name]
	from.ID, from.Generation = s.arg("id", from.ID), atoi(s.arg("gen", fmt.Sprint(from.Generation)))
	switch s.td.Cmd {
	case "join":
		s.join(name, from)
	case "sync":
		assignments := map[string][]byte{}
		for _, to := range strings.Fields(s.arg("assign", "")) {
			member, what, _ := strings.Cut(to, ":")
			assignments[s.members[member].ID] = []byte(what)
		}
		s.s.Sync(s.now, Sync{Member: from, Protocol: s.arg("protocol", ""), Assignments: assignments}, func(r SyncResult) {
			s.say("%s synced: %s %q", name, codeNames[r.Code], r.Assignment)
		})
	case "heartbeat":
		s.say("%s", codeNames[s.s.Heartbeat(s.now, from)])
	case "leave":
		s.say("%s", codeNames[s.s.Leave(s.now, from)])
	case "beat":
		s.beat(name, from)
	case "wait":
		s.wait(s.duration(name))
	case "move":
		s.move()
	case "describe":
		d := s.s.Describe("g")
		s.say("%s", strings.Join(strings.Fields(fmt.Sprintln(d.State, d.Type, d.Generation, d.Protocol)), " "))
		for _, m := range d.Members {
			s.say("  %s %q %v", m.ID, m.Assignment, showPartitions(m.Assigned))
		}
	case "scope":
		s.say("topics %v roles %v", s.s.Scope("g").Topics, s.s.Scope("g").Owners)
	default:
		s.runOnOffsets(name, from)
	}
}

func (s *script) runOnOffsets(name string, from Member) {
	topic, partition, _ := strings.Cut(s.arg("at", "t/0"), "/")
	switch s.td.Cmd {
	case "commit":
		o := Offset{Topic: topic[:1], TopicID: idOf(topic), Partition: atoi(partition), Offset: int64(atoi(s.arg("offset", "0")))}
		o.Metadata = strings.Repeat("m", int(atoi(s.arg("metadata", "0"))))
		s.say("%s", codeNames[s.s.Commit(s.now, Commit{from, s.duration(s.arg("retention", "0s")), []Offset{o}, nil})])
	case "offsets":
		offsets, code := s.s.Offsets(from)
		s.say("%s", codeNames[code])
		for _, o := range offsets {
			s.say("  %s at %d", showPartitions([]Partition{{o.TopicID, o.Partition}})[0], o.Offset)
		}
	case "delete-offset":
		subscribed, code := s.s.DeleteOffsets(s.now, "g", map[string][]int32{topic: {atoi(partition)}})
		s.say("%s, subscribed %v", codeNames[code], subscribed)
	case "forget":
		s.s.ForgetTopic(s.now, TopicRef{name[:1], idOf(name)})
	case "delete":
		s.say("%s", codeNames[s.s.Delete("g")])
	default:
		s.t.Fatalf("unknown command %s", s.td.Cmd)
	}
}

func (s *script) join(name string, from Member) {
	r := Join{
		Member: from, Client: Client{ID: name, Role: "role-" + name}, ProtocolType: s.arg("type", "consumer"),
		SessionTimeout: s.duration(s.arg("session", "10s")), RebalanceTimeout: time.Minute,
		RequireID: s.td.HasArg("require-id"), CanSkipAssignment: s.td.HasArg("can-skip"),
	}
	r.Opaque = r.ProtocolType != "consumer"
	if !r.Opaque {
		r.Topics = strings.Fields(s.arg("topics", "t"))
	}
	for _, p := range strings.Fields(s.arg("protocols", "range")) {
		r.Protocols = append(r.Protocols, Protocol{p, []byte(s.arg("owned", "") + s.arg("topics", "t"))})
	}
	s.s.Join(s.now, r, func(r JoinResult) {
		if r.Code == OK || r.Code == MemberIDRequired {
			s.members[name].ID, s.members[name].Generation = r.MemberID, r.Generation
		}
		if r.Code != OK {
			s.say("%s joined: %s", name, codeNames[r.Code])
			return
		}
		s.say("%s joined: as %s in %d, %s, led by %s, sees %d, skip %t", name, r.MemberID, r.Generation, r.Protocol, r.Leader,
			len(r.Members), r.SkipAssignment)
	})
}

func (s *script) beat(name string, from Member) {
	from.ID = cmp.Or(from.ID, name)
	s.topics[name] = s.arg("topics", s.topics[name])
	r := ConsumerHeartbeat{
		Member: from, Assignor: s.arg("assignor", ""), RebalanceTimeout: 20 * time.Second, HasOwned: s.td.HasArg("owned"),
	}
	for _, text := range strings.Fields(s.topics[name]) {
		topic, n, _ := strings.Cut(text, ":")
		r.Topics = append(r.Topics, Topic{topic[:1], idOf(topic), atoi(n)})
	}
	for _, text := range strings.Fields(s.arg("owned", "")) {
		topic, index, _ := strings.Cut(text, "/")
		r.Owned = append(r.Owned, Partition{idOf(topic), atoi(index)})
	}
	switch result := s.s.ConsumerHeartbeat(s.now, r); {
	case result.Code != OK:
		s.say("%s", codeNames[result.Code])
	case result.HasAssignment:
		s.members[name].ID, s.members[name].Generation = result.MemberID, result.Epoch
		s.say("epoch %d has %v, next in %s", result.Epoch, showPartitions(result.Assigned), result.Interval)
	default:
		s.say("epoch %d", result.Epoch)
	}
}
