package statelog

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/bubble"
)

// The groups' coordinator tests snapshots, moves and kills with a real machine.

// text is a machine whose changes append to it.
type text struct{ all, changes []byte }

func (m *text) Changes() (b []byte) {
	b, m.changes = m.changes, nil
	return b
}

// Apply refuses a comma that nothing precedes.
func (m *text) Apply(b []byte) error {
	if len(m.all) == 0 && len(b) > 0 && b[0] == ',' {
		return ErrBadEntry
	}
	m.all = append(m.all, b...)
	return nil
}

func (m *text) Snapshot() []byte { return m.all }
func (*text) Resume(time.Time)   {}
func (*text) Tick(time.Time)     {}
func (*text) Due() time.Time     { return time.Time{} }

// withBrokers gives run a function that starts a broker, which takes the partition without telling the last one.
func withBrokers(t *testing.T, run func(t *testing.T, next func() *Set[*text])) {
	bubble.Test(t, func(t *testing.T) {
		bookies := bookietest.New(bookietest.Options{})
		t.Cleanup(bookies.Close)
		var epoch ledger.Epoch
		run(t, func() *Set[*text] {
			epoch++
			client, lease := bookies.Client(), Lease{Epoch: epoch, Lost: func() {}}
			env := Env{
				Bookies: client, Store: client, Logger: slog.New(slog.DiscardHandler),
				Acquire: func(context.Context, string) (Lease, error) { return lease, nil },
			}
			s := NewSet(env, Layout{Prefix: "/logs/", Partitions: 1}, Hooks[*text]{New: func(int) *text { return &text{} }})
			t.Cleanup(s.Close)
			return s
		})
	})
}

// step returns the text after do.
func step(t *testing.T, s *Set[*text], do func(*Partition[*text])) (string, error) {
	p, err := s.Partition(t.Context(), 0)
	if err != nil {
		return "", err
	}
	return Ask(t.Context(), p, func(_ time.Time, answer func(string)) {
		do(p)
		answer(string(p.Machine.all))
	})
}

func add(s string) func(*Partition[*text]) {
	return func(p *Partition[*text]) { p.Machine.all, p.Machine.changes = append(p.Machine.all, s...), []byte(s) }
}

func addEntry(entry ...byte) func(*Partition[*text]) {
	return func(p *Partition[*text]) { p.log.add([][]byte{entry}) }
}

func wantText(t *testing.T, s *Set[*text], do func(*Partition[*text]), want string) {
	t.Helper()
	if got, err := step(t, s, do); got != want || err != nil {
		t.Fatalf("%q, %v instead of %q", got, err, want)
	}
}

func TestABatchWithoutItsEndDoesNotCount(t *testing.T) {
	withBrokers(t, func(t *testing.T, next func() *Set[*text]) {
		a := next()
		wantText(t, a, add("a"), "a")
		wantText(t, a, addEntry(entryVersion, firstPart|snapshotPart, 'x'), "a")
		wantText(t, next(), add("b"), "ab")
		wantText(t, next(), add("c"), "abc")
	})
}

func TestABatchBeforeASnapshotMayReferToWhatIsTrimmed(t *testing.T) {
	withBrokers(t, func(t *testing.T, next func() *Set[*text]) {
		a := next()
		wantText(t, a, add("a"), "a")
		wantText(t, a, func(p *Partition[*text]) {
			p.log.ledger.Roll(func() {
				p.step(func(time.Time) { add(",b")(p) })
				p.exec.PostFunc(p.log.writeSnapshot)
			})
		}, "a")
		time.Sleep(time.Second)
		b := next()
		wantText(t, b, add(",c"), "a,b,c")
		wantText(t, b, addEntry(entryVersion, firstPart|lastPart|snapshotPart, ','), "a,b,c")
		if _, err := step(t, next(), add("d")); !errors.Is(err, ErrBadEntry) {
			t.Fatal(err)
		}
	})
}

func TestALogOfANewerBuildIsRefused(t *testing.T) {
	withBrokers(t, func(t *testing.T, next func() *Set[*text]) {
		wantText(t, next(), addEntry(entryVersion+1, firstPart|lastPart), "")
		if _, err := step(t, next(), add("a")); !errors.Is(err, ErrBadEntry) {
			t.Fatal(err)
		}
	})
}

func TestAReplacedBrokerCannotConfirm(t *testing.T) {
	withBrokers(t, func(t *testing.T, next func() *Set[*text]) {
		a := next()
		wantText(t, a, add("a"), "a")
		wantText(t, next(), add("b"), "ab")
		if got, err := step(t, a, (*Partition[*text]).Confirm); !errors.Is(err, ErrNotCoordinator) {
			t.Fatal(got, err)
		}
	})
}
