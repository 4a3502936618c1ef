package schema

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"testing"

	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
)

// numbered schemas are all compatible with one another.
func numbered(n int) Schema { return user(fmt.Sprintf("f%05d 'int','default':0", n)) }

func wantVersion(t *testing.T, r *Registry, s Schema, want int64) {
	t.Helper()
	if got, err := r.Register(t.Context(), topic, s, policy.SchemaFull); got != want || err != nil {
		t.Fatalf("registered as %d, %v; want %d", got, err, want)
	}
	if got, err := r.Get(t.Context(), topic, want); string(got.Data) != string(s.Data) || err != nil {
		t.Fatalf("version %d is %s, %v; want %s", want, got.Data, err, s.Data)
	}
}

func wantDeleted(t *testing.T, r *Registry, force bool, want int64) {
	t.Helper()
	if got, err := r.Delete(t.Context(), topic, force); got != want || err != nil {
		t.Fatalf("deleted as %d, %v; want %d", got, err, want)
	}
}

func wantKeys(t *testing.T, s *testStore, want int) {
	t.Helper()
	if got := s.machine.Len(); got != want {
		t.Fatalf("the metadata has %d keys, want %d", got, want)
	}
}

func TestIDOf(t *testing.T) {
	name, err := naming.ParseTopicName("non-persistent://t/n/a b+*~-partition-3")
	if got := IDOf(name).String(); err != nil || got != "t/n/a+b%2B*%7E" {
		t.Error(got, err)
	}
}

func TestASchemaComesBackAsItWasGiven(t *testing.T) {
	store, s := newStore(), Schema{External, []byte{0, 0xff}, map[string]string{"": "", "a": "\xff"}}
	wantVersion(t, NewRegistry(store), s, 0)
	got, err := NewRegistry(store).Get(t.Context(), topic, Latest)
	if err != nil || !reflect.DeepEqual(got.Schema, s) || got.Timestamp == 0 {
		t.Error(got, err)
	}
}

// Fingerprints are stored. With other ones, every producer would add its schema again after an upgrade.
func TestFingerprintsDoNotChange(t *testing.T) {
	d, err := parse(user("a ['null','R'],'default':null", "b "+array(enum("n.E", "'A'")), "c "+fixed("F", 2)+",'x':[1,1.5,true]"), 0)
	must(t, err)
	if d.fingerprint != "4-d72e17e68609c7d4d2fe9c44658439a27bfc730dce60bdf1d4ef4774396aa3cb" {
		t.Error(d.fingerprint)
	}
}

func TestAnotherRegistrySeesADeletion(t *testing.T) {
	store, ctx := newStore(), t.Context()
	a, b := NewRegistry(store), NewRegistry(store)
	first, second := user("a 'int'"), user("a 'string'")
	wantVersion(t, a, first, 0)
	if err := a.CheckConsumer(ctx, topic, second, policy.SchemaFull); !errors.Is(err, ErrIncompatible) {
		t.Fatal(err)
	}
	wantDeleted(t, b, true, -1)
	wantKeys(t, store, 0)
	wantVersion(t, b, second, 0)
	wantVersion(t, a, second, 0)
	must(t, a.CheckConsumer(ctx, topic, second, policy.SchemaFull))

	wantDeleted(t, b, false, 1)
	wantKeys(t, store, 1)
	_, byNumber := a.Get(ctx, topic, 0)
	_, latest := a.Get(ctx, topic, Latest)
	_, found := a.Find(ctx, topic, second)
	for i, err := range []error{byNumber, latest, found, a.CheckConsumer(ctx, topic, second, policy.SchemaFull)} {
		if !errors.Is(err, ErrNotFound) {
			t.Errorf("call %d after the deletion: %v", i, err)
		}
	}
	if exists, err := a.Exists(ctx, topic); exists || err != nil {
		t.Error(exists, err)
	}
	wantVersion(t, a, first, 2)
}

func TestDeleteNamespaceLeavesOthers(t *testing.T) {
	store := newStore()
	r := NewRegistry(store)
	wantVersion(t, r, user(), 0)
	_, err := r.Register(t.Context(), ID{"public", "def", "a/ b"}, user(), policy.SchemaFull)
	must(t, err)
	must(t, r.State().Delete(t.Context(), keyspace.Path{"public", "def"}))
	wantKeys(t, store, 3)
}

func TestCostDoesNotGrowWithVersions(t *testing.T) {
	store := newStore()
	r := NewRegistry(store)
	wantDeleted(t, r, true, -1)
	if store.cost != (cost{reads: 1}) {
		t.Errorf("deleting no schema: %+v", store.cost)
	}
	cold := func() cost {
		store.cost = cost{}
		wantVersion(t, NewRegistry(store), numbered(0), 0)
		return store.cost
	}
	wantVersion(t, r, numbered(0), 0)
	one := cold()
	for n := range metadata.MaxTxnParts/2 + 10 { // more than one transaction can delete
		wantVersion(t, r, numbered(n), int64(n))
	}
	if many := cold(); many.reads != one.reads || many.commits != 0 || many.bytesRead > one.bytesRead+10 {
		t.Errorf("with one version %+v, with many %+v", one, many)
	}
	wantDeleted(t, r, true, -1)
	wantKeys(t, store, 0)
}

func TestRacingProducersGetOneVersionForEachSchema(t *testing.T) {
	const schemas = 10
	store := newStore()
	registries := []*Registry{NewRegistry(store), NewRegistry(store)}
	versions := make([]int64, 40*schemas)
	var wg sync.WaitGroup
	for i := range versions {
		wg.Go(func() {
			var err error
			versions[i], err = registries[i/schemas%2].Register(t.Context(), topic, numbered(i%schemas), policy.SchemaFullTransitive)
			if err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for i, version := range versions {
		wantVersion(t, registries[0], numbered(i%schemas), version)
	}
	if slices.Max(versions) != schemas-1 || store.commits > 2*schemas {
		t.Errorf("versions up to %d with %d commits", slices.Max(versions), store.commits)
	}
}

func TestRacingDeletionsLeaveNoKeys(t *testing.T) {
	store, ctx := newStore(), t.Context()
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			r := NewRegistry(store)
			for n := range 200 {
				_, registered := r.Register(ctx, topic, numbered(n%5), policy.SchemaFullTransitive)
				_, listed := r.All(ctx, topic)
				var deleted error
				if n%4 == i {
					_, deleted = r.Delete(ctx, topic, n%3 == 0)
				}
				if err := errors.Join(registered, listed, deleted); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	wantDeleted(t, NewRegistry(store), true, -1)
	wantKeys(t, store, 0)
}

// faultyStore lets a test decide when the nth commit is applied, and whether it is answered.
type faultyStore struct {
	*testStore
	n     int
	fault func(n int, apply func()) (answered bool)
}

func faulty(store *testStore, fault func(n int, apply func()) bool) *Registry {
	return NewRegistry(&faultyStore{testStore: store, fault: fault})
}

func (s *faultyStore) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	var outcome metadata.Outcome
	s.n++
	if s.fault(s.n, func() { outcome, _ = s.machine.Apply(txn) }) {
		done(outcome, nil)
	} else {
		done(metadata.Outcome{}, errors.New("no answer"))
	}
}

func TestTheLoserOfARaceIsCheckedAgain(t *testing.T) {
	store := newStore()
	r := faulty(store, func(_ int, apply func()) bool {
		wantVersion(t, NewRegistry(store), user("a 'string'"), 0)
		apply()
		return true
	})
	if _, err := r.Register(t.Context(), topic, user("a 'int'"), policy.SchemaFull); !errors.Is(err, ErrIncompatible) {
		t.Fatal(err)
	}
}

func TestACommitWithoutAnAnswerCountsOnce(t *testing.T) {
	for _, applied := range []string{"never", "at once", "before the next"} {
		for unanswered := 1; unanswered <= 8; unanswered++ {
			t.Run(fmt.Sprint(applied, unanswered), func(t *testing.T) {
				store, late := newStore(), func() {}
				r := faulty(store, func(n int, apply func()) bool {
					if n == unanswered+1 && applied == "before the next" {
						late()
					}
					late = apply
					if n != unanswered || applied == "at once" {
						apply()
					}
					return n != unanswered
				})
				wantVersion(t, r, numbered(0), 0)
				wantVersion(t, r, numbered(1), 1)
				wantDeleted(t, r, false, 2)
				wantVersion(t, r, numbered(0), 3)
				wantDeleted(t, r, true, -1)
				wantKeys(t, store, 0)
			})
		}
	}
}

func TestARetriedDeletionSparesTheNextSchema(t *testing.T) {
	store := newStore()
	other := NewRegistry(store)
	wantVersion(t, other, numbered(0), 0)
	wantDeleted(t, faulty(store, func(n int, apply func()) bool {
		apply()
		if n == 1 {
			wantVersion(t, other, numbered(1), 0)
		}
		return n != 1
	}), true, -1)
	wantKeys(t, store, 3)
}

func TestTheNextSchemaSweepsWhatADeletionLeft(t *testing.T) {
	store := newStore()
	r := faulty(store, func(n int, apply func()) bool {
		if n <= 2 {
			apply()
		}
		return n <= 2
	})
	wantVersion(t, r, numbered(0), 0)
	if _, err := r.Delete(t.Context(), topic, true); !errors.Is(err, ErrUnavailable) {
		t.Fatal(err)
	}
	wantVersion(t, NewRegistry(store), numbered(1), 0)
	wantKeys(t, store, 3)
}

func TestALostVersionIsAnError(t *testing.T) {
	store := newStore()
	wantVersion(t, NewRegistry(store), user(), 0)
	items, _ := store.machine.List(metadata.SchemaVersionsPrefix, "", 0)
	store.machine.Apply(metadata.Txn{}.Then(metadata.Delete(items[0].Key)))
	if _, err := NewRegistry(store).Get(t.Context(), topic, 0); !errors.Is(err, errDamaged) {
		t.Fatal(err)
	}
}

type silentStore struct {
	Store
	asked func()
}

func (s silentStore) Get(string, func(metadata.Item, error)) { s.asked() }

func TestACallEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := NewRegistry(silentStore{asked: cancel}).Register(ctx, topic, user(), policy.SchemaFull); !errors.Is(err, ErrUnavailable) {
		t.Fatal(err)
	}
}
