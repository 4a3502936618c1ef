package layout

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"geminga/pkg/testkit/seeds"
)

func randomChange(rnd *rand.Rand, g *Graph) (*Change, error) {
	active := g.Active()
	i := rnd.IntN(len(active))
	switch kind := rnd.IntN(5); {
	case kind < 2 && i > 0:
		return g.Merge(active[i].ID, active[i-1].ID)
	case kind == 2:
		return g.Rebucket(active[i].ID, active[i].Buckets%7+1)
	}
	return g.Split(active[i].ID)
}

func TestRandomChangesKeepTheGraphWhole(t *testing.T) {
	for seed := range seeds.Each(50) {
		rnd := rand.New(rand.NewPCG(uint64(seed), 0))
		g, _ := NewGraph(1+rnd.IntN(7), 4, 1)
		if seed%3 == 0 {
			g = GraphOfPartitions(rnd.IntN(5))
			migration, _ := g.Migration(4)
			g = g.After(migration, 1)
		}
		for range 40 {
			before := (&Record{Graph: g}).Encode()
			next, old := g, g
			if prunable := g.Prunable(); len(prunable) > 0 && rnd.IntN(4) == 0 {
				next = g.Without(prunable[rnd.IntN(len(prunable))].ID)
			} else if change, err := randomChange(rnd, &g); err == nil {
				next = g.After(change, 2)
			}
			if !slices.Equal(before, (&Record{Graph: old}).Encode()) {
				t.Fatalf("seed %d: a method has changed its graph", seed)
			}
			g = next
			drained := map[int64]bool{}
			for _, s := range g.Segments {
				drained[s.ID] = rnd.IntN(4) > 0
			}
			if err := errors.Join(checkCover(&g), checkReadable(&g, drained)); err != nil {
				t.Fatalf("seed %d: %v in %+v", seed, err, g)
			}
		}
	}
}

func checkCover(g *Graph) error {
	next := 0
	for _, s := range g.Active() {
		if s.Start != next || s.End < s.Start {
			return fmt.Errorf("segment %d does not begin at %d", s.ID, next)
		}
		next = s.End + 1
	}
	if next != Hashes {
		return fmt.Errorf("the hashes end at %d", next)
	}
	return nil
}

// checkReadable goes by ranges and not by links: of two segments that share a key, the one with the lower id has its earlier messages.
func checkReadable(g *Graph, drained map[int64]bool) error {
	readable := g.Readable(drained)
	if len(readable) == 0 {
		return errors.New("nothing is readable")
	}
	for _, s := range readable {
		for _, earlier := range g.Segments {
			shares := earlier.Start <= s.End && s.Start <= earlier.End && (!earlier.Legacy || !s.Legacy)
			if earlier.ID < s.ID && shares && !drained[earlier.ID] {
				return fmt.Errorf("%d is readable before %d is drained", s.ID, earlier.ID)
			}
		}
	}
	return nil
}

func TestRangesAreThoseThatPulsarMakes(t *testing.T) {
	g, _ := NewGraph(3, 4, 0)
	split, _ := g.Split(2)
	var got []string
	for _, s := range slices.Concat(g.Segments, split.Children) {
		got = append(got, fmt.Sprintf("%04x-%04x-%d", s.Start, s.End, s.ID))
	}
	if want := []string{"0000-5554-0", "5555-aaa9-1", "aaaa-ffff-2", "aaaa-d554-3", "d555-ffff-4"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestRandomGroupsAreDealtEvenlyAndStayPut(t *testing.T) {
	for seed := range seeds.Each(300) {
		rnd := rand.New(rand.NewPCG(uint64(seed), 0))
		g, _ := NewGraph(1+rnd.IntN(8), 1+rnd.IntN(12), 0)
		held, share := map[string][]int64{}, seed%2 == 0
		for i := range 1 + rnd.IntN(12) {
			held[fmt.Sprint("c", i)] = []int64{rnd.Int64N(10), rnd.Int64N(10)}
		}
		assigned, readers := Assign(g.Segments, held, share), map[int64]int{}
		least, most, places := len(g.Segments), 0, 0
		for member := range held {
			least, most = min(least, len(assigned[member])), max(most, len(assigned[member]))
			for _, id := range assigned[member] {
				readers[id]++
			}
			held[member] = assigned[member]
		}
		for _, s := range g.Segments {
			places += s.Buckets
			if n := readers[s.ID]; n < 1 || n > s.Buckets || n > 1 && (!share || most > 1) {
				t.Fatalf("seed %d: segment %d has %d readers in %v", seed, s.ID, n, assigned)
			}
		}
		if most-least > 1 || len(readers) != len(g.Segments) || share && least == 0 && len(held) <= places {
			t.Fatalf("seed %d: %v", seed, assigned)
		}
		if again := Assign(g.Segments, held, share); !maps.EqualFunc(again, assigned, slices.Equal) {
			t.Fatalf("seed %d: %v became %v without a reason", seed, assigned, again)
		}
	}
}

func TestDecisions(t *testing.T) {
	const now = 10_000_000
	cold := map[int64]int64{0: 0, 1: 0, 2: 0}
	for name, c := range map[string]struct {
		policy  map[string]any
		changed map[Kind]int64
		Observation
		want string
	}{
		"idle for a moment": {Observation: Observation{ColdSince: map[int64]int64{0: now - 1000, 1: 0, 2: now}}},
		"the hottest splits": {
			Observation: Observation{Loads: map[int64]Load{0: {MessagesIn: 11_000}, 1: {BytesOut: 500e6}}}, want: "split [1] 1",
		},
		"cooling down": {changed: map[Kind]int64{Split: now - 59_000}, Observation: Observation{Loads: map[int64]Load{0: {BytesIn: 1e9}}}},
		"at the most":  {policy: map[string]any{"maxSegments": 3}, Observation: Observation{Loads: map[int64]Load{0: {BytesIn: 1e9}}}},
		"switched off": {policy: map[string]any{"enabled": false}, Observation: Observation{Loads: map[int64]Load{0: {BytesIn: 1e9}}}},
		"too few":      {policy: map[string]any{"minSegments": 4}, want: "split [2] 1"},
		"busy consumers": {
			Observation: Observation{Consumers: 4, Loads: map[int64]Load{2: {MessagesIn: 1000}}}, want: "split [2] 1",
		},
		"idle consumers": {Observation: Observation{Consumers: 7, ColdSince: cold}, want: "rebucket [0] 4"},
		"the coldest merge": {
			Observation: Observation{ColdSince: cold, Loads: map[int64]Load{0: {MessagesIn: 5}}}, want: "merge [1 2] 2",
		},
		"at the fewest": {policy: map[string]any{"minSegments": 3}, Observation: Observation{ColdSince: cold}},
		"too deep":      {policy: map[string]any{"maxDagDepth": 0}, Observation: Observation{ColdSince: cold}},
	} {
		g, _ := NewGraph(3, 3, 0)
		rules, err := DefaultRules().With(c.policy)
		c.Now = now
		got := ""
		if change := Decide(&Record{Graph: g, ChangedAt: c.changed}, rules, c.Observation); change != nil {
			got = fmt.Sprint(change.Kind, " ", change.Parents, " ", change.Children[0].Buckets)
		}
		if got != c.want || err != nil {
			t.Errorf("%s: %q, want %q: %v", name, got, c.want, err)
		}
	}
}

func TestPoliciesThatContradictThemselvesAreRefused(t *testing.T) {
	for _, policy := range []map[string]any{
		{"minSegments": 65}, {"maxSegments": 0}, {"mergeMsgRateInThreshold": 10_000}, {"mergeWindowSeconds": -1}, {"maxSegmnts": 3},
		{"enabled": "yes"},
	} {
		if _, err := DefaultRules().With(policy); !errors.Is(err, ErrRefused) {
			t.Errorf("%v: %v", policy, err)
		}
	}
}

func TestARecordOfALaterBuildIsRefused(t *testing.T) {
	r := RecordOfPartitions(2)
	r.Pending, _ = r.Migration(4)
	r.Renew("s", Subscription{State: Creating})
	got, err := Decode(r.Encode())
	r.Format = format
	if err != nil || !reflect.DeepEqual(got, r) {
		t.Errorf("%+v came back as %+v: %v", r, got, err)
	}
	if _, err := Decode([]byte(`{"format":2}`)); !errors.Is(err, ErrUnreadable) {
		t.Error(err)
	}
}
