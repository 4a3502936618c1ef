package keyshared

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"geminga/pkg/messaging/refusal"
)

type consumer struct{ Name string }

// Whoever joins and leaves, however hashes are dealt out: every hash has one owner, who is there; a join takes hashes
// for the new consumer only, a leave gives away those of the one who leaves only.
func TestAssignments(t *testing.T) {
	for name, how := range map[string]Assignment{"ranges": {SplitRanges: true}, "ring": {RingPoints: 100}} {
		t.Run(name, func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(1, 2))
			var a Owners[consumer]
			a.Reset(how)
			var cs []*consumer
			for step := range 60 {
				before := slices.Clone(a.spans)
				var moved *consumer
				joined := len(cs) == 0 || rnd.IntN(5) < 3
				if joined {
					moved = &consumer{Name: fmt.Sprint("c", rnd.IntN(10))} // names need not be different
					if err := a.Join(moved, moved.Name, nil); err != nil {
						t.Fatal(err)
					}
					cs = append(cs, moved)
				} else {
					i := rnd.IntN(len(cs))
					moved = cs[i]
					a.Leave(moved)
					cs = slices.Delete(cs, i, i+1)
				}
				for h := 0; h < Hashes; h += 7 {
					was, is := before.owner(Hash(h)), a.Of(Hash(h))
					switch {
					case len(cs) == 0:
						if is != nil {
							t.Fatalf("step %d: hash %d belongs to nobody who is there", step, h)
						}
					case is == nil || !slices.Contains(cs, is):
						t.Fatalf("step %d: hash %d has no owner", step, h)
					case len(before) > 0 && was != is && is != moved && was != moved:
						t.Fatalf("step %d: hash %d moved from %s to %s", step, h, was.Name, is.Name)
					case joined && was == moved:
						t.Fatalf("step %d: hash %d was owned before the join", step, h)
					}
				}
			}
		})
	}
}

// Consistent hashing deals out about equal shares.
func TestRingIsFair(t *testing.T) {
	var a Owners[consumer]
	a.Reset(Assignment{RingPoints: 100})
	for i := range 10 {
		name := fmt.Sprint("consumer-", i)
		if err := a.Join(&consumer{name}, name, nil); err != nil {
			t.Fatal(err)
		}
	}
	share := map[*consumer]int{}
	for h := range Hashes {
		share[a.Of(Hash(h))]++
	}
	for c, n := range share {
		if n < Hashes/20 || n > Hashes/5 {
			t.Errorf("%s has %d of %d hashes", c.Name, n, Hashes)
		}
	}
}

func TestNoHashesLeft(t *testing.T) {
	a := &splitRanges[consumer]{ranges: space[consumer]{{1, &consumer{}}, {2, &consumer{}}}}
	if err := a.Join(&consumer{}, "", nil); !errors.Is(err, refusal.ErrConsumerAssign) {
		t.Errorf("%v, expected %v", err, refusal.ErrConsumerAssign)
	}
}
