package groupstate

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
)

// SnapshotsDir in the data directory has a directory for each ledger group.
const SnapshotsDir = "snapshots"

// SnapshotDir is the directory of a group's snapshots and layers.
func SnapshotDir(dataDir string, id ledger.GroupID) string {
	return filepath.Join(dataDir, SnapshotsDir, fmt.Sprint(id))
}

// SnapshotStore keeps the snapshots of one ledger group, one file each. It is safe for concurrent use.
//
//	<index>-<term>-<number>.snap
//	┌─────────────┬────────────┬─────────────────┬───────────────────┬────────────┬─────────────────────────────────┐
//	│ magic "GSF" │ version u8 │ meta length u32 │ meta, JSON        │ crc32c u32 │ state, which ends with a crc32c │
//	└─────────────┴────────────┴─────────────────┴───────────────────┴────────────┴─────────────────────────────────┘
//
// A file is verified and synced before it gets its name. The newest two are kept, with the log from the older one on, so
// that a replica survives damage to either. Both may have the same index.
type SnapshotStore struct {
	fs       vfs.FS
	dir      string
	log      *slog.Logger
	OnDamage func(error)   // called, if not nil, when a layer cannot be read; must not block
	made     atomic.Uint64 // see Count

	mu      sync.Mutex
	number  uint64         // of the last file made
	intact  []SnapshotFile // newest first
	damaged []SnapshotFile // newest first; only Index, Term, ID and err are set
	pinned  []string       // new layers, which sweep must keep
}

// SnapshotFile describes a snapshot in a store. Its ID is the name of the file.
type SnapshotFile struct {
	raft.SnapshotMeta
	layers []layerHead // those in files
	bytes  int64       // of the state, without layers
	err    error       // why it is damaged
}

// The format and the names of the files.
const (
	fileMagic    = "GSF"
	fileVersion  = 1
	fileHeader   = len(fileMagic) + 1 + 4
	FileSuffix   = ".snap"
	TempSuffix   = ".tmp"
	maxFileMeta  = 1 << 20
	SnapshotKept = 2
)

type fileMeta struct {
	Version            int    `json:"version"` // raft.SnapshotVersion
	Index              uint64 `json:"index"`
	Term               uint64 `json:"term"`
	Configuration      []byte `json:"configuration"` // in raft's encoding
	ConfigurationIndex uint64 `json:"configurationIndex"`
}

// OpenSnapshotStore creates or opens a directory and verifies its snapshots. It logs and skips damaged ones.
func OpenSnapshotStore(fs vfs.FS, dir string, log *slog.Logger) (*SnapshotStore, error) {
	s := &SnapshotStore{fs: fs, dir: dir, log: log}
	if err := fs.MkdirAll(dir); err != nil {
		return nil, err
	}
	return s, s.load(true)
}

// ReadSnapshotStore is OpenSnapshotStore without any change to the directory.
func ReadSnapshotStore(fs vfs.FS, dir string) (*SnapshotStore, error) {
	s := &SnapshotStore{fs: fs, dir: dir, log: slog.New(slog.DiscardHandler)}
	return s, s.load(false)
}

func (s *SnapshotStore) load(clean bool) error {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, TempSuffix) && clean {
			if err := s.fs.Remove(filepath.Join(s.dir, name)); err != nil {
				return err
			}
		}
		meta, number, ok := parseSnapshotName(name)
		if !ok {
			s.number = max(s.number, layerNumber(name))
			continue
		}
		s.number = max(s.number, number)
		f, err := s.fs.Open(filepath.Join(s.dir, name))
		if err == nil {
			err = errors.Join(s.checkFile(f, &meta), f.Close())
		}
		if errors.Is(err, fault.ErrDamaged) || errors.Is(err, vfs.ErrUnreadable) || errors.Is(err, io.EOF) ||
			errors.Is(err, io.ErrUnexpectedEOF) {
			s.log.Error("snapshot is damaged", "file", filepath.Join(s.dir, name), "error", err)
			meta.err = err
			s.damaged = append(s.damaged, meta)
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", filepath.Join(s.dir, name), err)
		}
		s.intact = append(s.intact, meta)
	}
	slices.SortFunc(s.intact, newestFirst)
	slices.SortFunc(s.damaged, newestFirst)
	if clean && len(s.damaged) == 0 { // the layers of a damaged snapshot may still be salvaged
		return s.sweep()
	}
	return nil
}

// Damage returns a fault.ErrDamaged, which also wraps a snapshot's read error, since that may be transient.
func (s *SnapshotStore) Damage(what string) error {
	for _, d := range s.damaged {
		if errors.Is(d.err, vfs.ErrUnreadable) {
			return fmt.Errorf("%w: %s: %w", fault.ErrDamaged, what, d.err)
		}
	}
	return fmt.Errorf("%w: %s", fault.ErrDamaged, what)
}

func newestFirst(a, b SnapshotFile) int { return strings.Compare(b.ID, a.ID) }

func snapshotName(index, term, number uint64) string {
	return fmt.Sprintf("%020d-%020d-%08d%s", index, term, number, FileSuffix)
}

func parseSnapshotName(name string) (m SnapshotFile, number uint64, ok bool) {
	_, err := fmt.Sscanf(name, "%d-%d-%d", &m.Index, &m.Term, &number)
	m.ID = name
	return m, number, err == nil && name == snapshotName(m.Index, m.Term, number)
}

// checkFile verifies a snapshot and completes m; m.Size is the size with inline layers. Of a layer in a file it reads only the
// directory.
func (s *SnapshotStore) checkFile(f vfs.File, m *SnapshotFile) error {
	h, err := readFile(f, &m.SnapshotMeta, verifyState)
	if err != nil {
		return err
	}
	m.Size, m.bytes = h.inline().size(), h.length+h.machine+stateTrailer
	layers, err := h.openLayers(s.openLayer)
	if !h.isInline() {
		m.layers = h.layers
		return err
	}
	for i := 0; i < len(layers) && err == nil; i++ {
		err = layers[i].Verify()
	}
	return err
}

// readFile completes m from the head of a file, and has parse read the state behind it.
func readFile(f vfs.File, m *raft.SnapshotMeta, parse func(*io.SectionReader) (*stateHead, error)) (*stateHead, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	head := make([]byte, fileHeader)
	if _, err := io.ReadFull(io.NewSectionReader(f, 0, size), head); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[len(head)-4:])
	if string(head[:len(fileMagic)]) != fileMagic || n > maxFileMeta {
		return nil, fmt.Errorf("%w: head of a snapshot file", fault.ErrDamaged)
	}
	b := make([]byte, fileHeader+int(n)+4)
	if _, err := io.ReadFull(io.NewSectionReader(f, 0, size), b); err != nil {
		return nil, err
	}
	var meta fileMeta
	end := len(b) - 4
	if ledger.Checksum(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return nil, fmt.Errorf("%w: head of a snapshot file: checksum", fault.ErrDamaged)
	}
	if v := head[len(fileMagic)]; v != fileVersion {
		return nil, fmt.Errorf("%w: file version %d, this build reads %d", errStateVersion, v, fileVersion)
	}
	if err := json.Unmarshal(b[fileHeader:end], &meta); err != nil {
		return nil, fmt.Errorf("%w: head of a snapshot file: %w", fault.ErrDamaged, err)
	}
	if meta.Index != m.Index || meta.Term != m.Term {
		return nil, fmt.Errorf("%w: %s holds the snapshot of index %d, term %d", fault.ErrDamaged, m.ID, meta.Index, meta.Term)
	}
	m.Version, m.ConfigurationIndex = raft.SnapshotVersion(meta.Version), meta.ConfigurationIndex
	m.Configuration = raft.DecodeConfiguration(meta.Configuration)
	return parse(io.NewSectionReader(f, int64(len(b)), size-int64(len(b))))
}

// List implements raft.SnapshotStore.
func (s *SnapshotStore) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*raft.SnapshotMeta, len(s.intact))
	for i, m := range s.intact {
		out[i] = &m.SnapshotMeta
	}
	return out, nil
}

// Open implements raft.SnapshotStore. It verifies the file again, or damage would reach a peer under a fresh checksum. The
// reader stays valid if the snapshot is removed.
func (s *SnapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m, h, r, err := s.open(id)
	if err == nil {
		if err = checkState(h.src); err == nil {
			return m, r, nil
		}
		err = errors.Join(brokenState(err), r.Close())
	}
	if errors.Is(err, vfs.ErrUnreadable) {
		err = brokenState(err)
	}
	if errors.Is(err, fault.ErrDamaged) {
		s.reportDamage(err)
	}
	return nil, nil, err
}

// open is the part of Open that needs the lock.
func (s *SnapshotStore) open(id string) (_ *raft.SnapshotMeta, h *stateHead, r io.ReadCloser, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.intact, func(m SnapshotFile) bool { return m.ID == id })
	if i < 0 {
		return nil, nil, nil, fmt.Errorf("no snapshot %s", id)
	}
	f, err := s.fs.Open(filepath.Join(s.dir, id))
	if err != nil {
		return nil, nil, nil, err
	}
	m := s.intact[i].SnapshotMeta
	if h, err = readFile(f, &m, readStateHead); err == nil {
		r, err = s.reader(f, h)
	}
	if err != nil {
		return nil, nil, nil, errors.Join(err, f.Close())
	}
	return &m, h, r, nil
}

// Damaged returns the snapshots that cannot be restored, newest first.
func (s *SnapshotStore) Damaged() []SnapshotFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.damaged
}

// fromNewest returns the intact snapshot that n others follow, or a zero value.
func (s *SnapshotStore) fromNewest(n int) SnapshotFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n >= len(s.intact) {
		return SnapshotFile{}
	}
	return s.intact[n]
}

// Newest returns the latest intact snapshot, if any.
func (s *SnapshotStore) Newest() (raft.SnapshotMeta, bool) {
	m := s.fromNewest(0)
	return m.SnapshotMeta, m.ID != ""
}

// NewestIsLocal reports whether the newest snapshot was taken here: an installed one has its layers inline.
func (s *SnapshotStore) NewestIsLocal() bool { return len(s.fromNewest(0).layers) > 0 }

// Cost is the size of the newest snapshot without its layers, which each snapshot has to write again.
func (s *SnapshotStore) Cost() int64 { return s.fromNewest(0).bytes }

// Floor is the index of the older snapshot, up to which the log may be compacted; 0 if there is only one.
func (s *SnapshotStore) Floor() uint64 { return s.fromNewest(SnapshotKept - 1).Index }

// MatchedIndex returns the index of the oldest snapshot if the log matches it there, and otherwise 0. A damaged entry matches a
// snapshot taken locally. The error is fault.ErrLogUnavailable.
func (s *SnapshotStore) MatchedIndex(log raft.LogStore) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.intact) == 0 {
		return 0, nil
	}
	var at raft.Log
	oldest := s.intact[len(s.intact)-1]
	err := log.GetLog(oldest.Index, &at)
	if err == nil && at.Term == oldest.Term || fault.JudgeFinal(err) == fault.Rebuild && len(oldest.layers) > 0 {
		return oldest.Index, nil
	}
	return 0, fault.AsUnavailable(err)
}

// Create implements raft.SnapshotStore.
//
//nolint:revive // the library's signature
func (s *SnapshotStore) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	meta, err := json.Marshal(fileMeta{
		Version: int(v), Index: index, Term: term, Configuration: raft.EncodeConfiguration(c), ConfigurationIndex: ci,
	})
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.number++
	name := snapshotName(index, term, s.number)
	s.mu.Unlock()
	f, err := s.fs.Create(filepath.Join(s.dir, name+TempSuffix))
	if err != nil {
		return nil, err
	}
	k := &snapshotSink{
		Writer: io.NewOffsetWriter(f, 0), store: s, file: f, meta: SnapshotFile{
			SnapshotMeta: raft.SnapshotMeta{ID: name, Index: index, Term: term},
		},
	}
	head := append([]byte(fileMagic), fileVersion)
	head = binary.BigEndian.AppendUint32(head, uint32(len(meta)))
	head = append(head, meta...)
	if _, err := k.Write(binary.BigEndian.AppendUint32(head, ledger.Checksum(head))); err != nil {
		return nil, errors.Join(err, k.Cancel())
	}
	return k, nil
}

type snapshotSink struct {
	io.Writer
	store *SnapshotStore
	file  vfs.File // nil when closed or cancelled
	meta  SnapshotFile
}

func (k *snapshotSink) ID() string { return k.meta.ID }

func (k *snapshotSink) temporary() string { return filepath.Join(k.store.dir, k.meta.ID+TempSuffix) }

// Cancel implements raft.SnapshotSink. After Close it does nothing.
func (k *snapshotSink) Cancel() error {
	if k.file == nil {
		return nil
	}
	err := k.file.Close()
	k.file = nil
	return errors.Join(err, k.store.fs.Remove(k.temporary()))
}

// Close verifies the snapshot and makes it durable. Raft calls it twice; the second call does nothing.
func (k *snapshotSink) Close() error {
	if k.file == nil {
		return nil
	}
	err := k.store.checkFile(k.file, &k.meta)
	if err == nil {
		err = k.file.Sync()
	}
	if err != nil {
		return errors.Join(err, k.Cancel())
	}
	err = k.file.Close()
	k.file = nil
	if err != nil {
		return err
	}
	return k.store.add(k)
}

func (s *SnapshotStore) add(k *snapshotSink) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.fs.Rename(k.temporary(), filepath.Join(s.dir, k.meta.ID)); err != nil {
		return err
	}
	if err := s.fs.SyncDir(s.dir); err != nil {
		return err
	}
	s.intact = append(s.intact, k.meta)
	slices.SortFunc(s.intact, newestFirst)
	s.made.Add(1)
	stale := s.damaged
	if len(s.intact) > SnapshotKept {
		stale = append(stale, s.intact[SnapshotKept:]...)
		s.intact = s.intact[:SnapshotKept:SnapshotKept]
	}
	s.damaged = nil
	for _, m := range stale {
		if err := s.fs.Remove(filepath.Join(s.dir, m.ID)); err != nil && !errors.Is(err, os.ErrNotExist) {
			s.log.Warn("cannot remove an old snapshot", "file", m.ID, "error", err)
		}
	}
	if err := s.fs.SyncDir(s.dir); err != nil { // a snapshot must not come back without its layers
		return err
	}
	return s.sweepLocked()
}

// KeepOnly removes all snapshots but one.
func (s *SnapshotStore) KeepOnly(keep raft.SnapshotMeta) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	s.intact = slices.DeleteFunc(s.intact, func(m SnapshotFile) bool {
		if m.ID == keep.ID {
			return false
		}
		err = errors.Join(err, s.fs.Remove(filepath.Join(s.dir, m.ID)))
		return true
	})
	if err = errors.Join(err, s.fs.SyncDir(s.dir)); err != nil {
		return err
	}
	return s.sweepLocked()
}

// RemoveSnapshots deletes all snapshots of a group.
func RemoveSnapshots(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		err = errors.Join(err, fs.Remove(filepath.Join(dir, name)))
	}
	return errors.Join(err, fs.SyncDir(dir))
}

// Count is the number of snapshots added since the store was opened.
func (s *SnapshotStore) Count() uint64 { return s.made.Load() }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
