package replication

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/pulsarpb"
)

func at(entry int) ledger.Position { return ledger.Position{Ledger: 1, Entry: ledger.EntryID(entry)} }

func sectionOf(t *testing.T, entry []byte) (s entryformat.Section) {
	t.Helper()
	if err := errors.Join(s.Parse(entry), s.Verify()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestCopyChangesOnlyWhatItMustWithoutAllocating(t *testing.T) {
	pair := func(key, value string) *pulsarpb.KeyValue { return &pulsarpb.KeyValue{Key: &key, Value: &value} }
	want := &pulsarpb.MessageMetadata{
		ProducerName: new("p"), SequenceId: new(uint64(3)), PublishTime: new(uint64(4)), PartitionKey: new("key"),
		ReplicateTo: []string{"west"},
		Properties:  []*pulsarpb.KeyValue{pair(SourceProperty, "1:1"), pair("a", "b")}, SchemaVersion: []byte("ours"),
		TxnidMostBits: new(uint64(1)), TxnidLeastBits: new(uint64(2)), KafkaBatch: new(true),
	}
	entry, _ := entryformat.AppendSection(entryformat.AppendBrokerEntry(nil, entryformat.BrokerEntry{HasIndex: true}),
		want, []byte("body"))
	original := sectionOf(t, entry)
	c := Copy{From: "east", Position: ledger.Position{Ledger: 1<<63 - 1, Entry: 1<<63 - 1}, SchemaVersion: []byte("12345678")}
	out := c.Append(nil, &original)

	want.Properties = []*pulsarpb.KeyValue{pair("a", "b"), pair(SourceProperty, c.Position.String())}
	want.ReplicatedFrom, want.SchemaVersion, want.TxnidMostBits, want.TxnidLeastBits, want.KafkaBatch = new("east"),
		c.SchemaVersion, nil, nil, nil
	var got pulsarpb.MessageMetadata
	copied := sectionOf(t, out)
	err := proto.Unmarshal(copied.Metadata, &got)
	if err != nil || !proto.Equal(&got, want) || string(copied.Body) != "body" || copied.BrokerEntry != nil {
		t.Fatalf("%v, %v", &got, err)
	}
	if len(out) > len(original.Metadata)+len(original.Body)+len(c.From)+CopyOverhead {
		t.Errorf("%d bytes", len(out))
	}
	var origin Origin
	if n := testing.AllocsPerRun(10, func() { origin, _ = StoredOrigin(c.Append(out[:0], &original)) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	if string(origin.Cluster) != "east" || origin.Position != c.Position || !origin.HasPosition {
		t.Errorf("%+v", origin)
	}
}

func TestWatermark(t *testing.T) {
	w := Watermark{Stored: ledger.Earliest}
	for i, step := range []struct {
		entry     int
		published uint64
		want      Verdict
	}{
		{5, 100, Append}, {5, 100, Duplicate}, {9, 90, Append}, {5, 100, Duplicate}, {9, 90, Duplicate}, {0, 101, Restart},
		{1, 50, Append}, {1, 50, Duplicate},
	} {
		if got := w.Admit(at(step.entry), step.published); got != step.want {
			t.Fatalf("step %d: %d, want %d", i, got, step.want)
		}
	}
	if w.Stored != ledger.Earliest {
		t.Fatalf("entries in flight count as stored: %v", w.Stored)
	}
}

func TestMarkers(t *testing.T) {
	for _, m := range []Marker{
		{Type: Request, Snapshot: "id"}, {Type: Response, Snapshot: "id", Position: at(-1)},
		{Type: Update, Subscription: "s", Position: at(7)},
	} {
		entry, _ := m.Append(nil, "east", "west", time.Now())
		if got, err := ParseMarker(entry, "west"); got != m || err != nil {
			t.Errorf("%+v came as %+v, %v", m, got, err)
		}
		if _, err := ParseMarker(entry, "north"); (err != nil) != (m.Type == Update) {
			t.Errorf("%+v in a third cluster: %v", m, err)
		}
		if _, err := ParseMarker(entry[:len(entry)-1], "west"); !errors.Is(err, ErrBadMarker) {
			t.Errorf("%+v, cut: %v", m, err)
		}
	}
	long, _ := (&Marker{Type: Request, Snapshot: string(bytes.Repeat([]byte("x"), maxMarkerText+1))}).Append(nil,
		"east", "west", time.Now())
	if _, err := ParseMarker(long, "west"); !errors.Is(err, ErrBadMarker) {
		t.Error(err)
	}
}

// Clusters publish and relay in random order, and some markers are lost or repeated. Cluster 0 takes the snapshots.
func TestNoSnapshotSkipsAMessage(t *testing.T) {
	type item struct {
		message int
		marker  Marker
	}
	completed := 0
	for seed := range uint64(200) {
		random, n := rand.New(rand.NewPCG(seed, 0)), 2+int(seed%3)
		logs, wires, s, peers := make([][]int, n), map[[2]int][]item{}, Snapshots{}, []string{"1", "2", "3"}[:n-1]
		toOthers := func(from int, it item) {
			for to := range n {
				if to != from {
					wires[[2]int{from, to}] = append(wires[[2]int{from, to}], it)
				}
			}
		}
		for step := 1; step < 2000; step++ {
			from, to, now := random.IntN(n), random.IntN(n), time.UnixMilli(int64(step))
			switch wire := wires[[2]int{from, to}]; {
			case step%100 == 0:
				s.Start(fmt.Sprint(step), peers, at(len(logs[0])-1), now)
				toOthers(0, item{marker: Marker{Type: Request, Snapshot: fmt.Sprint(step)}})
			case random.IntN(7) == 0:
				logs[from] = append(logs[from], step)
				toOthers(from, item{message: step})
			case len(wire) > 0:
				it, last := wire[0], at(len(logs[to])-1)
				if it.message != 0 || random.IntN(20) > 0 {
					wires[[2]int{from, to}] = wire[1:]
				}
				switch {
				case it.message != 0:
					logs[to] = append(logs[to], it.message)
				case random.IntN(20) == 0:
				case it.marker.Type == Request:
					wires[[2]int{to, 0}] = append(wires[[2]int{to, 0}], item{
						marker: Marker{Type: Response, Snapshot: it.marker.Snapshot, Position: last},
					})
				default:
					if again := s.Answer(fmt.Sprint(from), it.marker, last, now); again != "" {
						toOthers(0, item{marker: Marker{Type: Request, Snapshot: again}})
					}
				}
			}
		}
		for _, snapshot := range s.Complete {
			completed++
			for i, peer := range peers {
				for _, message := range logs[i+1][:snapshot.Remote[peer].Entry+1] {
					if !slices.Contains(logs[0][:snapshot.Local.Entry+1], message) {
						t.Fatalf("seed %d: %+v skips message %d in cluster %s", seed, snapshot, message, peer)
					}
				}
			}
		}
	}
	if completed < 1000 {
		t.Fatalf("only %d snapshots", completed)
	}
}

func TestSlowSubscriptionFindsSnapshotsAllTheWay(t *testing.T) {
	const taken = 20 * MaxSnapshots
	var s Snapshots
	for i := range taken {
		now := time.Unix(int64(i), 0)
		s.Start("id", []string{"west"}, at(i), now)
		s.Answer("west", Marker{Snapshot: "id", Position: at(i)}, at(i), now)
		s.Keep([]string{"slow"})
	}
	if len(s.Complete) != MaxSnapshots || s.Due(at(taken-1)) || !s.Due(at(taken)) {
		t.Fatalf("%d snapshots, up to %v", len(s.Complete), s.Covered)
	}
	for i := range taken {
		if got, ok := s.Passed("slow", at(i)); !ok || i-int(got.Local.Entry) > 3*taken/MaxSnapshots {
			t.Fatalf("at %d: %+v, %t", i, got, ok)
		}
	}
	s.Confirm("slow", at(taken-1))
	s.Keep([]string{"slow"})
	if _, again := s.Passed("slow", at(taken)); again || len(s.Complete) != 1 {
		t.Fatalf("%d snapshots are left; an update is due: %t", len(s.Complete), again)
	}
}

// Entry 1 arrives while the first snapshot is made, and nothing follows it.
func TestEntryThatArrivesDuringTheLastSnapshotIsPassedOn(t *testing.T) {
	var s Snapshots
	now := time.Now()
	for i := range 2 {
		s.Start("id", []string{"west"}, at(i), now)
		s.Answer("west", Marker{Snapshot: "id", Position: at(i)}, at(1), now)
		if snapshot, ok := s.Passed("billing", at(1)); !ok || snapshot.Remote["west"] != at(i) {
			t.Fatalf("snapshot %d: %v, %v", i, snapshot, ok)
		}
		s.Confirm("billing", at(1))
	}
	if _, ok := s.Passed("billing", at(1)); ok {
		t.Error("it is passed on again")
	}
}
