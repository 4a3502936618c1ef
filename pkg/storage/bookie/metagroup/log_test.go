package metagroup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/testkit/storagetest"
)

const testTerm = 0x1122334455667788

// look compares what can be read with what was written: the same, or damage.
func look(t *testing.T, dir string) (damaged bool) {
	s, err := OpenBolt(dir)
	if err != nil {
		return true // bbolt has noticed
	}
	defer func() { _ = s.Close() }() // it was not written to
	noticed := func(err error) bool {
		if err != nil && !errors.Is(err, fault.ErrDamaged) {
			t.Errorf("%v is not ErrDamaged", err)
		}
		return err != nil
	}
	for _, want := range storagetest.GrowingLogs() {
		var got raft.Log
		err := s.GetLog(want.Index, &got)
		if err == raft.ErrLogNotFound { // the library compares so, too
			damaged = true // raft fails the replica when an entry between the first and the last is missing
			continue
		}
		if noticed(err) {
			damaged = true
			continue
		}
		if got.Index != want.Index || got.Term != want.Term || got.Type != want.Type || !bytes.Equal(got.Data, want.Data) ||
			len(got.Extensions) > 0 {
			t.Errorf("entry %d reads as %+v", want.Index, got)
		}
	}
	switch term, err := s.GetUint64([]byte(raftnode.TermKey)); {
	case noticed(err):
		damaged = true
	case term != testTerm:
		t.Errorf("term reads as %x", term)
	}
	return damaged
}

// Bits are flipped in what bbolt keeps of entries and values, one at a time: none changes what is read, and those that say
// something are noticed.
// For flips in keys and page headers see TestMetaLogOfDamagedPages.
func TestMetaLogNoticesFlips(t *testing.T) {
	dir := t.TempDir()
	s, err := OpenBolt(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.StoreLogs(storagetest.GrowingLogs()), s.Set([]byte("candidate"), []byte("a")),
		s.SetUint64([]byte(raftnode.TermKey), testTerm), s.Close()); err != nil {
		t.Fatal(err)
	}
	if look(t, dir) {
		t.Fatal("damaged as it was written")
	}
	path := filepath.Join(dir, BoltFile)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	term := bytes.Index(whole, []byte{0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77, 0x88})
	if term < 0 {
		t.Fatal("the term is not found")
	}
	type place struct {
		at   int
		must bool // it says something: it has to be noticed
	}
	places := []place{{term, true}, {term + 7, true}, {term + 8, true}, {term + 11, true}}
	// names and values, as the library encodes them, the data before index, term and type
	for _, log := range storagetest.GrowingLogs() {
		data := bytes.Index(whole, log.Data)
		if data < 0 {
			t.Fatalf("entry %d is not found", log.Index)
		}
		for range 4 {
			places = append(places, place{data + rng.IntN(len(log.Data)), true}, place{data + len(log.Data) + rng.IntN(35), false})
		}
	}
	noticed := 0
	for _, p := range places {
		b := bytes.Clone(whole)
		b[p.at] ^= 1 << rng.IntN(8)
		other := t.TempDir()
		if err := os.WriteFile(filepath.Join(other, BoltFile), b, 0o600); err != nil {
			t.Fatal(err)
		}
		if look(t, other) {
			noticed++
		} else if p.must {
			t.Errorf("the flip at %d was not noticed", p.at)
		}
	}
	t.Logf("%d flips of %d noticed, the others changed nothing", noticed, len(places))
}

// Nothing of the checksums is to be seen above, and entries without them are not believed.
func TestMetaLogStripsItsChecksums(t *testing.T) {
	s, err := OpenBolt(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }() // the test is over
	want := raft.Log{Index: 1, Term: 1, Data: []byte("x")}
	kept := want
	if err := s.StoreLog(&want); err != nil {
		t.Fatal(err)
	}
	var got raft.Log
	if err := s.GetLog(1, &got); err != nil || !reflect.DeepEqual(want, kept) || len(got.Extensions) > 0 {
		t.Errorf("%+v became %+v; read: %+v, %v", kept, want, got, err)
	}
	if err := s.bolt.StoreLog(&raft.Log{Index: 2, Term: 1}); err != nil {
		t.Fatal(err)
	}
	if err := s.GetLog(2, &got); !errors.Is(err, fault.ErrDamaged) {
		t.Errorf("an entry without a checksum: %v", err)
	}
	if _, err := s.Get([]byte("nothing")); err == nil || err.Error() != "not found" { // raft looks at the text
		t.Errorf("a value that is not there: %v", err)
	}
}

// A member comes back with a few entries that were never committed, and is sent a snapshot beyond them. Raft goes on behind that.
// What is before it goes: when the member leads, those who are behind would get it, and apply it.
func TestMetadataLogHasNoGaps(t *testing.T) {
	s, err := OpenBolt(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	for _, logs := range [][]*raft.Log{
		storagetest.Logs(1, 500, 1), storagetest.Logs(501, 503, 2), storagetest.Logs(900, 901, 3), storagetest.Logs(902, 902, 3),
	} {
		if err := s.StoreLogs(logs); err != nil {
			t.Fatal(err)
		}
	}
	first, err := s.FirstIndex()
	last, lerr := s.LastIndex()
	if err != nil || lerr != nil || first != 900 || last != 902 {
		t.Errorf("[%d, %d], %v, %v", first, last, err, lerr)
	}
	for i := uint64(1); i < 900; i++ {
		if err := s.GetLog(i, &raft.Log{}); !errors.Is(err, raft.ErrLogNotFound) {
			t.Fatalf("entry %d is still there: %v", i, err)
		}
	}
}

// The newest snapshot of the metadata has a description that cannot be read. It is not passed over unless the log has what it
// has.
func TestMetadataSnapshotThatIsNotRead(t *testing.T) {
	for last, want := range map[uint64]error{0: fault.ErrDamaged, 7: fault.ErrDamaged, 8: nil} {
		dir, log := t.TempDir(), raft.NewInmemStore()
		if err := log.StoreLogs(storagetest.Logs(1, last, 1)); err != nil {
			t.Fatal(err)
		}
		files, err := raft.NewFileSnapshotStoreWithLogger(dir, keepSnapshots, raftnode.NewRaftLogger(storagetest.Logger(t)))
		if err != nil {
			t.Fatal(err)
		}
		_, trans := raft.NewInmemTransport("a")
		newest := ""
		for _, index := range []uint64{4, 8} {
			sink, err := files.Create(1, index, 1, raft.Configuration{}, 1, trans)
			if err != nil {
				t.Fatal(err)
			}
			if err := sink.Close(); err != nil {
				t.Fatal(err)
			}
			newest = sink.ID()
		}
		s := metaSnapshots{files, dir, log}
		if all, err := s.List(); err != nil || len(all) != 2 {
			t.Errorf("the log ends at %d: %d snapshots, %v", last, len(all), err)
		}
		if err := os.Truncate(filepath.Join(dir, RaftSnapshots, newest, "meta.json"), 0); err != nil {
			t.Fatal(err)
		}
		if all, err := s.List(); !errors.Is(err, want) || want == nil && len(all) != 1 {
			t.Errorf("the log ends at %d: %d snapshots, %v", last, len(all), err)
		}
	}
}

// Whatever a bit of what pages say of one another becomes, the file is either refused or can be read to its end, and so it is
// when the file was cut off. A page that leads back to itself is refused before bbolt follows it.
func TestMetaLogOfDamagedPages(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, BoltFile)
	whole := storagetest.WriteGrowing(t, OpenBolt, filepath.Join(dir, BoltFile), testTerm)
	if got, err := ReadBoltTree(path); err != nil || len(got) != 40 || got[0] != 1 || got[39] != 40 {
		t.Fatalf("as it was written: %v, %v", got, err)
	}
	size := os.Getpagesize()
	pages := map[string][]int{}
	for at := 2 * size; at < len(whole); at += size {
		kind := map[uint16]string{boltBranch: "branch", boltLeaf: "leaf"}[binary.NativeEndian.Uint16(whole[at+8:])]
		pages[kind] = append(pages[kind], at)
	}
	if len(pages["branch"]) == 0 {
		t.Fatal("the log has too few pages for the test")
	}
	refused := 0
	for _, at := range pages["branch"] { // some are not in use any more
		b := bytes.Clone(whole)
		copy(b[at+boltHeaderLen+8:], b[at:at+8]) // the page below is the page itself
		storagetest.WriteFile(t, path, b)
		if s, err := OpenLog(dir, &bbolt.Options{ReadOnly: true}); errors.Is(err, fault.ErrDamaged) {
			refused++
		} else if err := errors.Join(err, s.Close()); err != nil { // nothing else may be asked of it
			t.Fatal(err)
		}
	}
	for _, name := range []string{boltValues, raftnode.TermKey} { // a value under another name would be forgotten
		b := bytes.ReplaceAll(whole, []byte(name), append([]byte{name[0] ^ 1}, name[1:]...))
		storagetest.WriteFile(t, path, b)
		if !look(t, dir) {
			t.Errorf("another name than %s is not noticed", name)
		}
	}
	if refused == 0 {
		t.Fatal("pages that lead to themselves are opened")
	}
	rng := rand.New(rand.NewPCG(3, 4))
	noticed := 0
	for range 600 {
		all := slices.Concat(pages["branch"], pages["leaf"])
		at := all[rng.IntN(len(all))] + rng.IntN(boltHeaderLen+20*boltElementLen)
		b := bytes.Clone(whole)
		b[at] ^= 1 << rng.IntN(8)
		storagetest.WriteFile(t, path, b)
		if look(t, dir) {
			noticed++
		}
	}
	if noticed == 0 {
		t.Error("no flip was noticed")
	}
	noticed = 0
	for n := range len(whole) / size { // the last pages are not in use
		storagetest.WriteFile(t, path, whole[:n*size+size/2])
		if look(t, dir) {
			noticed++
		}
	}
	if noticed < len(pages["leaf"]) {
		t.Errorf("%d cuts are noticed", noticed)
	}
}
