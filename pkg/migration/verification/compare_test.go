package verification

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/topics/entrycopy"
	"geminga/rpc/pulsarpb"
)

// memoryLog is a partition on one side. The source's entries are in ledger 7, and the target's in ledger 2.
type memoryLog struct {
	cluster string
	ledger  int64
	entries []*Entry
}

func parse(section []byte) *Entry {
	e := &Entry{}
	if e.Section.Parse(section) != nil || e.Metadata.Parse(e.Section.Metadata) != nil {
		return nil
	}
	return e
}

func (l *memoryLog) add(section []byte) *Entry {
	e := parse(section)
	e.Position = client.Position{Ledger: l.ledger, Entry: int64(len(l.entries))}
	l.entries = append(l.entries, e)
	return e
}

func (l *memoryLog) publish(body string, change ...func(*pulsarpb.MessageMetadata)) *Entry {
	n := uint64(len(l.entries))
	m := &pulsarpb.MessageMetadata{ProducerName: &l.cluster, SequenceId: &n, PublishTime: new(1000 + n)}
	for _, c := range change {
		c(m)
	}
	section, _ := entryformat.AppendSection(nil, m, []byte(body))
	return l.add(section)
}

// receive stores the copy of an entry of another log.
func (l *memoryLog) receive(from *memoryLog, e *Entry) *Entry {
	c := entrycopy.Changes{From: from.cluster, Ledger: e.Position.Ledger, Entry: e.Position.Entry,
		SchemaVersion: e.Metadata.SchemaVersion}
	return l.add(c.Append(nil, &e.Section))
}

type cursor struct{ rest []*Entry }

func (l *memoryLog) after(p Position) Log {
	return &cursor{slices.DeleteFunc(slices.Clone(l.entries), func(e *Entry) bool { return !p.Before(positionOf(e.Position)) })}
}

func (c *cursor) Next(context.Context) (*Entry, error) {
	if len(c.rest) == 0 {
		return nil, nil
	}
	e := c.rest[0]
	c.rest = c.rest[1:]
	return e, nil
}

type scene struct {
	source, target, west *memoryLog
	Partition
	checkpoints []Checkpoint
}

func newScene() *scene {
	billing := Subscription{Name: "billing", Source: adminclient.Cursor{Acknowledged: adminclient.Earliest}}
	billing.Passed = Unrecorded(billing.Source)
	return &scene{
		source: &memoryLog{cluster: "old", ledger: 7}, target: &memoryLog{cluster: "new", ledger: 2},
		west:      &memoryLog{cluster: "west", ledger: 7},
		Partition: Partition{Source: "old", Target: "new", Through: adminclient.Latest, Subscriptions: []Subscription{billing}},
	}
}

func (s *scene) replicate(bodies ...string) {
	for _, body := range bodies {
		s.target.receive(s.source, s.source.publish(body))
	}
}

func (s *scene) compare(t *testing.T, from Checkpoint) Result {
	t.Helper()
	c := Comparison{
		Partition: s.Partition, From: from, SourceLog: s.source.after(from.Source), TargetLog: s.target.after(from.Target),
		SameSchema: func(_ context.Context, source, target int64) (bool, error) { return source == target, nil },
		Progress: func(_ int64, c *Checkpoint) {
			if c != nil {
				s.checkpoints = append(s.checkpoints, *c)
			}
		},
	}
	result, err := c.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func summary(r Result) string {
	var all []string
	for _, p := range r.Problems {
		text := strings.TrimSpace(string(p.Kind) + " " + p.Subscription)
		for _, sample := range p.First {
			text += " " + sample.ID
		}
		if p.Acknowledged {
			text += " acknowledged"
		}
		all = append(all, text)
	}
	return strings.Join(all, "; ")
}

func at(ledger, entry int64) Position { return Position{Ledger: ledger, Entry: entry} }

func localOnly(m *pulsarpb.MessageMetadata) { m.ReplicateTo = []string{"__local__"} }

// batchOf takes payloads. One that begins with "-" is compacted out.
func batchOf(payloads ...string) (string, func(*pulsarpb.MessageMetadata)) {
	var body []byte
	for _, payload := range payloads {
		single := &pulsarpb.SingleMessageMetadata{PartitionKey: new(strings.TrimPrefix(payload, "-")[:1])}
		if strings.HasPrefix(payload, "-") {
			single.CompactedOut, payload = new(true), ""
		}
		single.PayloadSize = new(int32(len(payload)))
		meta, _ := proto.Marshal(single)
		body = append(append(binary.BigEndian.AppendUint32(body, uint32(len(meta))), meta...), payload...)
	}
	return string(body), func(m *pulsarpb.MessageMetadata) { m.NumMessagesInBatch = new(int32(len(payloads))) }
}

// replace puts another entry in the place of the source's last one.
func (s *scene) replace(body string, change ...func(*pulsarpb.MessageMetadata)) *Entry {
	s.source.entries = s.source.entries[:len(s.source.entries)-1]
	return s.source.publish(body, change...)
}

func TestWhatIsAProblem(t *testing.T) {
	for name, c := range map[string]struct {
		build func(*scene)
		want  string
	}{
		"nothing at all": {func(*scene) {}, ""},
		"one removed": {func(s *scene) {
			s.replicate("a")
			s.source.publish("b")
			s.replicate("c")
		}, "missing 7:1"},
		"the last ones": {func(s *scene) {
			s.replicate("a")
			s.source.publish("b")
			s.source.publish("c")
		}, "missing 7:1 7:2"},
		"still on its way": {func(s *scene) {
			s.replicate("a")
			s.source.publish("b")
			s.Through = at(7, 0)
		}, ""},
		"another body": {func(s *scene) {
			s.replicate("a")
			s.replace("A")
		}, "changed 7:0"},
		"another key": {func(s *scene) {
			s.replicate("a")
			s.replace("a", func(m *pulsarpb.MessageMetadata) { m.PartitionKey = new("k") })
		}, "changed 7:0"},
		"another schema": {func(s *scene) {
			s.replicate("a")
			s.replace("a", func(m *pulsarpb.MessageMetadata) { m.SchemaVersion = make([]byte, 8) })
		}, "otherSchema 7:0"},
		"of a transaction": {func(s *scene) {
			s.replicate("a")
			s.replace("a", func(m *pulsarpb.MessageMetadata) { m.TxnidMostBits, m.TxnidLeastBits = new(uint64(1)), new(uint64(2)) })
		}, ""},
		"trimmed on the source": {func(s *scene) {
			s.replicate("a", "b")
			s.source.entries = s.source.entries[1:]
		}, ""},
		"sent again later": {func(s *scene) {
			late := s.source.publish("a")
			s.replicate("b")
			s.target.receive(s.source, late)
		}, ""},
		"kept from replication": {func(s *scene) { s.source.publish("a", localOnly) }, "notReplicated 7:0"},
		"kept from replication, and consumed": {func(s *scene) {
			s.source.publish("a", localOnly)
			s.Subscriptions[0].Source.Acknowledged = at(7, 0)
		}, "notReplicated 7:0 acknowledged"},
		"from a third cluster": {func(s *scene) { s.source.receive(s.west, s.west.publish("a")) }, "fromElsewhere 7:0"},
		"returned twice": {func(s *scene) {
			e := s.target.publish("a")
			s.source.receive(s.target, e)
			s.source.receive(s.target, e)
		}, ""},
		"too large for consumers": {func(s *scene) {
			s.replicate("12345", "1234")
			s.MaxBody = 4
		}, "tooLarge 7:0"},
		"a batch that compaction has thinned out": {func(s *scene) {
			s.target.receive(s.source, s.source.publish(batchOf("a1", "b1", "c1")))
			s.replace(batchOf("-a", "b1", "-c")).Compacted = true
		}, ""},
		"and whose kept message differs": {func(s *scene) {
			s.target.receive(s.source, s.source.publish(batchOf("a1", "b1")))
			s.replace(batchOf("-a", "b2")).Compacted = true
		}, "changed 7:0"},
		"a third cluster's key, sent with the compacted view": {func(s *scene) {
			key := s.source.receive(s.west, s.west.publish("a"))
			key.Compacted = true
			s.target.receive(s.source, key)
		}, ""},
		"consumed on the target": {func(s *scene) { s.replicate("a", "b") }, ""},
		"skipped on the target": {func(s *scene) {
			s.replicate("a", "b", "c", "d")
			s.Subscriptions[0].Passed.Skipped = []adminclient.Range{{After: at(2, 0), Through: at(2, 2)}}
			s.Subscriptions[0].Source.Ranges = []adminclient.Range{{After: at(7, 0), Through: at(7, 1)}}
		}, "passed billing 7:2"},
		"carried too far": {func(s *scene) {
			s.replicate("a")
			s.source.receive(s.target, s.target.publish("consumed on the target"))
			s.replicate("b", "c")
			s.Subscriptions[0].Source.Acknowledged = at(7, 0)
			s.Subscriptions[0].Passed = adminclient.Passed{CarriedFrom: at(7, 2), CarriedTo: at(2, 2)}
		}, "passed billing 7:2"},
		"no record of the subscription": {func(s *scene) {
			s.replicate("a", "b")
			s.Subscriptions[0].Passed = Unrecorded(adminclient.Cursor{Acknowledged: at(2, 0)})
		}, "passed billing 7:0"},
	} {
		s := newScene()
		c.build(s)
		if got := summary(s.compare(t, Start())); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// busyScene has three clusters that publish and replicate to each other with random delays.
func busyScene(random *rand.Rand, entries int) *scene {
	s := newScene()
	type link struct {
		from, to *memoryLog
		waiting  []*Entry
	}
	links := []*link{{from: s.source, to: s.target}, {from: s.target, to: s.source}, {from: s.west, to: s.source},
		{from: s.west, to: s.target}}
	deliver := func(l *link, n int) {
		for _, e := range l.waiting[:n] {
			l.to.receive(l.from, e)
		}
		l.waiting = l.waiting[n:]
	}
	for i := range entries {
		from := []*memoryLog{s.source, s.source, s.target, s.west}[random.IntN(4)]
		e := from.publish(fmt.Sprint("m", i))
		for _, l := range links {
			if l.from == from {
				l.waiting = append(l.waiting, e)
			}
			if random.IntN(10) == 0 {
				deliver(l, random.IntN(len(l.waiting)+1))
			}
		}
	}
	for _, l := range links {
		deliver(l, len(l.waiting))
	}
	return s
}

func TestEveryFaultIsFound(t *testing.T) {
	for seed := range uint64(5) {
		s := busyScene(rand.New(rand.NewPCG(seed, 1)), 60)
		if result := s.compare(t, Start()); len(result.Problems) > 0 || result.Entries != 60 {
			t.Fatalf("seed %d: %d entries, %s", seed, result.Entries, summary(result))
		}
		whole := s.target.entries
		for i, e := range whole {
			onSource := slices.IndexFunc(s.source.entries, func(o *Entry) bool { return string(o.Section.Body) == string(e.Section.Body) })
			changed := *e
			changed.Section.Body = []byte("other")
			for _, faulty := range [][]*Entry{nil, {&changed}} {
				s.target.entries = slices.Concat(whole[:i], faulty, whole[i+1:])
				problems := s.compare(t, Start()).Problems
				if len(problems) != 1 || problems[0].Entries != 1 || problems[0].First[0].ID != fmt.Sprint("7:", onSource) ||
					(problems[0].Kind == Changed) != (faulty != nil) {
					t.Fatalf("seed %d, the copy of 7:%d: %+v", seed, onSource, problems)
				}
			}
		}
	}
}

func TestAComparisonGoesOnAtEachCheckpoint(t *testing.T) {
	s := busyScene(rand.New(rand.NewPCG(1, 2)), 10*progressEvery)
	whole := s.compare(t, Start())
	checkpoints := s.checkpoints
	if len(checkpoints) < 4 {
		t.Fatalf("only %d checkpoints", len(checkpoints))
	}
	last := s.source.publish("lost")
	for _, c := range checkpoints {
		var stored Checkpoint
		text, _ := json.Marshal(c)
		if err := json.Unmarshal(text, &stored); err != nil || !stored.Holds(&s.Partition) {
			t.Fatal(err)
		}
		got := s.compare(t, stored)
		if got.Entries != whole.Entries+1 || summary(got) != fmt.Sprint("missing 7:", last.Position.Entry) {
			t.Errorf("from %v: %d entries, %s", c.Source, got.Entries, summary(got))
		}
	}
}

func TestNoCheckpointPassesAProblem(t *testing.T) {
	s := newScene()
	s.replicate(make([]string, progressEvery+5)...)
	s.source.publish("lost")
	s.replicate(make([]string, progressEvery)...)
	s.compare(t, Start())
	if len(s.checkpoints) != 1 || s.checkpoints[0].Source != at(7, progressEvery-1) {
		t.Errorf("%+v", s.checkpoints)
	}
}

func TestWhatVoidsACheckpoint(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Partition)
		holds  bool
	}{
		"consumers go on":        {func(p *Partition) { p.Subscriptions[0].Source.Acknowledged = at(7, 9) }, true},
		"a subscription is gone": {func(p *Partition) { p.Subscriptions = nil }, true},
		"the target has trimmed": {func(p *Partition) { p.TargetStart++ }, false},
		"a new subscription":     {func(p *Partition) { p.Subscriptions[0].Name = "audit" }, false},
		"a rewind on the source": {func(p *Partition) { p.Subscriptions[0].Source.Acknowledged = at(7, 0) }, false},
		"a skip on the target":   {func(p *Partition) { p.Subscriptions[0].Passed.Skipped[0].Through = at(2, 2) }, false},
		"a carry too far":        {func(p *Partition) { p.Subscriptions[0].Passed.CarriedFrom = at(7, 2) }, false},
	} {
		s := newScene()
		s.replicate("a", "b", "c")
		s.Subscriptions[0].Source.Acknowledged = at(7, 1)
		s.compare(t, Start())
		c.change(&s.Partition)
		if s.checkpoints[0].Holds(&s.Partition) != c.holds {
			t.Errorf("%s: want %t", name, c.holds)
		}
	}
}

func TestTheCompactedViewComesBeforeTheLog(t *testing.T) {
	l := &memoryLog{cluster: "old", ledger: 7}
	for _, body := range strings.Fields("a b c d e") {
		l.publish(body)
	}
	e := l.entries
	for want, joined := range map[string]Log{
		"acde": WithCompacted(&cursor{e[2:]}, &cursor{[]*Entry{e[0], e[3], e[4]}}),
		"ad":   WithCompacted(&cursor{}, &cursor{[]*Entry{e[0], e[3]}}),
		"de":   WithCompacted(&cursor{e[3:]}, &cursor{}),
	} {
		got := ""
		for e, _ := joined.Next(t.Context()); e != nil; e, _ = joined.Next(t.Context()) {
			got += string(e.Section.Body)
		}
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
