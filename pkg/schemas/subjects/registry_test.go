package subjects

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

func TestLimits(t *testing.T) {
	for name, fill := range map[string]func(s *State, room int){
		"200000 versions": func(s *State, room int) { s.Size.Versions = MaxVersions - room },
		"256 MiB":         func(s *State, room int) { s.Size.Bytes = MaxBytes - room },
		"2000 versions": func(s *State, room int) {
			for n := range MaxSubjectVersions - room {
				v := &Version{Subject: "s", Number: int32(n + 1), ID: 7}
				s.set(v.key(), v)
			}
		},
	} {
		for room := range 2 {
			s, c := newState(), &Candidate{Schema: Schema{Content: Content{Text: "x"}}, version: Version{Subject: "s"}}
			fill(s, room)
			_, err := c.add(s, changes{})
			if room == 1 && err != nil || room == 0 && (!errors.Is(err, ErrFull) || !strings.Contains(err.Error(), name)) {
				t.Errorf("%s with room for %d: %v", name, room, err)
			}
		}
	}
}

// A watch may split a transaction, and after a reconnect it delivers the deletions last.
func TestOnlyWholeStatesAreShown(t *testing.T) {
	var deliver func([]metadata.Item, bool)
	watch := func(_ context.Context, _ string, take func([]metadata.Item, bool)) { deliver = take }
	r, machine := New(&metastore.Store{Watch: watch}, naming.NamespaceName{}), metadata.NewMachine()
	r.Follow(t.Context())
	deliver(nil, true)
	oneByOne := func(items []metadata.Item) {
		t.Helper()
		before := r.Cached()
		for i := range items {
			deliver(items[i:i+1], true)
			if shown := r.Cached() != before; shown != (i == len(items)-1) {
				t.Fatalf("after %d of %v: shown is %v", i+1, items, shown)
			}
		}
	}
	s, v := &Schema{ID: 1}, &Version{Subject: "s", Number: 1, ID: 1}
	for range 2 {
		_, events := machine.Apply(changes{s.key(): s, v.key(): v}.txn(r.Cached()))
		oneByOne(events)
	}
	_, events := machine.Apply(changes{s.key(): nil, v.key(): nil}.txn(r.Cached()))
	oneByOne(append(events[2:], events[:2]...))
	if size := fmt.Sprint(r.Cached().Size, r.Cached().tree.Len()); size != "{0 0 0 0 0} 0" {
		t.Errorf("left over: %s", size)
	}
	_, events = machine.Apply(changes{Prefix + "format": v}.txn(r.Cached()))
	oneByOne(events)
	if _, err := r.await(t.Context(), 0); !errors.Is(err, ErrUnreadable) {
		t.Errorf("a newer format: %v", err)
	}
}
