package bookie

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
)

// emptyBookies returns three members and a later bookie, all with empty directories.
func emptyBookies(t *testing.T) (a, b, c, later FirstStartOptions) {
	var all []FirstStartOptions
	members := make([]Member, 4)
	for i, id := range []string{"a", "b", "c", "later"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		members[i] = datadir.Member{ID: id, Address: l.Addr().String()}
		all = append(all, FirstStartOptions{
			DataDir: t.TempDir(), BookieID: id, ClusterID: "test", Metadata: members[:3], ListenAddress: members[i].Address,
			Waiting: func(error) {},
		})
	}
	return all[0], all[1], all[2], all[3]
}

func wantFirstStart(t *testing.T, o FirstStartOptions, want error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := FirstStart(ctx, o); !errors.Is(err, want) {
		t.Fatalf("%s: %v, want %v", o.BookieID, err, want)
	}
}

// heldAtFirstStart lets a bookie ask until it waits for the reason given. Then it only answers, until it is stopped.
func heldAtFirstStart(t *testing.T, o FirstStartOptions, reason string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	held, ended := make(chan struct{}), make(chan error, 1)
	o.Waiting = func(err error) {
		if strings.Contains(err.Error(), reason) {
			close(held)
			<-ctx.Done()
		}
	}
	go func() { ended <- FirstStart(ctx, o) }()
	select {
	case <-held:
	case err := <-ended:
		t.Fatalf("%s does not wait for %q: %v", o.BookieID, reason, err)
	}
	return func() {
		cancel()
		<-ended
	}
}

func runAfterFirstStart(t *testing.T, o FirstStartOptions) *Bookie {
	t.Helper()
	wantFirstStart(t, o, nil)
	b, err := Open(t.Context(), Options{
		DataDir: o.DataDir, ListenAddress: o.ListenAddress, Journal: JournalOptions{SegmentSize: 1 << 20, NoSync: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close(context.WithoutCancel(t.Context())) })
	return b
}

func TestFirstStartAndLostDirectories(t *testing.T) {
	a, b, c, later := emptyBookies(t)
	stopB, stopC := heldAtFirstStart(t, b, "a at"), heldAtFirstStart(t, c, "a at")
	all := []*Bookie{runAfterFirstStart(t, a)}

	// b and c are restarted after a has recorded them; b as if it had crashed while writing its directory.
	stopB()
	os.MkdirAll(filepath.Join(b.DataDir, "metadata", "half-made"), 0o755)
	all = append(all, runAfterFirstStart(t, b))
	stopC()
	all = append(all, runAfterFirstStart(t, c), runAfterFirstStart(t, later))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := all[3].Ready(ctx); err != nil {
		t.Fatal(err)
	}
	all[3].Close(ctx)
	later.DataDir = t.TempDir()
	wantFirstStart(t, later, ErrNotFirstStart)

	// Two of three are lost while all are down: a majority of empty directories founds nothing.
	for _, running := range all {
		running.Close(ctx)
	}
	b.DataDir, c.DataDir = t.TempDir(), t.TempDir()
	stopB = heldAtFirstStart(t, b, "a at")
	heldAtFirstStart(t, c, "a at")()
	stopB()
	runAfterFirstStart(t, a)
	wantFirstStart(t, b, ErrNotFirstStart)
	wantFirstStart(t, c, ErrNotFirstStart)
	if _, err := Init(InitOptions{DataDir: c.DataDir, BookieID: "new", ClusterID: "test", Metadata: c.Metadata}); err != nil {
		t.Errorf("a refused directory cannot be given a new id: %v", err)
	}
}

func TestFirstStartNeedsTheSameCluster(t *testing.T) {
	a, b, c, later := emptyBookies(t)
	b.ClusterID = "other"
	c.Metadata = []Member{c.Metadata[0], c.Metadata[2], {ID: "later", Address: later.ListenAddress}}
	defer heldAtFirstStart(t, b, "a at")()
	defer heldAtFirstStart(t, c, "a at")()
	heldAtFirstStart(t, a, `of cluster "other"`)()
	heldAtFirstStart(t, a, "other members, ")()
}

func TestFirstStartDeletesNoData(t *testing.T) {
	a, b, _, _ := emptyBookies(t)
	heldAtFirstStart(t, b, "a at")()
	a.Metadata = a.Metadata[:1]
	wantFirstStart(t, a, nil)
	os.Remove(filepath.Join(a.DataDir, datadir.ClusterFile))
	wantFirstStart(t, a, fault.ErrExistingState)
	os.Mkdir(filepath.Join(b.DataDir, "journal"), 0o755)
	wantFirstStart(t, b, fault.ErrExistingState)
}

func TestALoneFounderBeginsOnceItsWitnessIsEmptyToo(t *testing.T) {
	a, b, _, _ := emptyBookies(t)
	a.Metadata, b.Metadata, a.Witnesses = a.Metadata[:1], a.Metadata[:1], []string{b.ListenAddress}
	heldAtFirstStart(t, a, "the witness at")()
	joined := make(chan error, 1)
	go func() { joined <- FirstStart(t.Context(), b) }()
	runAfterFirstStart(t, a)
	if err := <-joined; err != nil {
		t.Error(err)
	}
}
