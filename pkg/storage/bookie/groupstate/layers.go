package groupstate

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/vfs"
)

// LayerSuffix ends the file names of layers. Unreferenced layers are removed at the next snapshot or start.
const LayerSuffix = ".idx"

// layerNumber parses a layer's file name. It returns 0 for other files.
func layerNumber(name string) uint64 {
	digits, ok := strings.CutSuffix(name, LayerSuffix)
	n, err := strconv.ParseUint(digits, 10, 64)
	if !ok || err != nil {
		return 0
	}
	return n
}

// fileAt is a file that the garbage collector closes, because readers of a replaced index are not counted.
type fileAt struct{ file vfs.File }

func newFileAt(f vfs.File) *fileAt {
	at := &fileAt{f}
	runtime.AddCleanup(at, func(f vfs.File) { _ = f.Close() }, f) // it was only read
	return at
}

func (f *fileAt) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.file.ReadAt(b, off)
	runtime.KeepAlive(f)
	return n, err
}

func (f *fileAt) layer(name string) (*runindex.Layer, error) {
	size, err := f.file.Size()
	if err != nil {
		return nil, err
	}
	return runindex.OpenLayer(name, f, size)
}

// openLayer opens a layer that a snapshot names. A missing or wrong one is fault.ErrDamaged.
func (s *SnapshotStore) openLayer(h layerHead) (*runindex.Layer, error) {
	f, err := s.fs.Open(filepath.Join(s.dir, h.name))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: index %s: it is gone", fault.ErrDamaged, h.name)
	}
	if err != nil {
		return nil, err
	}
	l, err := newFileAt(f).layer(h.name)
	if err == nil && (l.Sum != h.sum || l.Size != h.size) {
		return nil, fmt.Errorf("%w: index %s does not match its snapshot", fault.ErrDamaged, h.name)
	}
	return l, err
}

// Verify reports the damaged snapshots and layers of a store opened by ReadSnapshotStore, and counts the snapshots.
func (s *SnapshotStore) Verify(report func(file string, index uint64, reason string)) (snapshots int, err error) {
	for _, m := range s.damaged {
		report(m.ID, m.Index, m.err.Error())
	}
	seen := map[string]bool{}
	for _, m := range s.intact {
		for _, h := range m.layers {
			if seen[h.name] {
				continue
			}
			seen[h.name] = true
			l, err := s.openLayer(h)
			if err == nil {
				err = l.Verify()
			}
			if errors.Is(err, fault.ErrDamaged) {
				report(h.name, m.Index, err.Error())
			} else if err != nil {
				return 0, err
			}
		}
	}
	return len(s.intact) + len(s.damaged), nil
}

// writeLayer writes, verifies and syncs a layer; an empty one is nil. The layer is safe from sweep until unpin.
func (s *SnapshotStore) writeLayer(fill func(*runindex.LayerWriter) error) (*runindex.Layer, error) {
	s.mu.Lock()
	s.number++
	name := fmt.Sprintf("%08d%s", s.number, LayerSuffix)
	s.pinned = append(s.pinned, name)
	s.mu.Unlock()
	l, err := s.makeLayer(name, fill)
	if err != nil || l == nil {
		s.unpin(name)
		return nil, errors.Join(err, s.sweep())
	}
	return l, nil
}

func (s *SnapshotStore) makeLayer(name string, fill func(*runindex.LayerWriter) error) (*runindex.Layer, error) {
	f, err := s.fs.Create(filepath.Join(s.dir, name))
	if err != nil {
		return nil, err
	}
	at := newFileAt(f)
	w := runindex.NewLayerWriter(io.NewOffsetWriter(f, 0))
	if err := fill(w); err != nil || w.Runs == 0 {
		return nil, err
	}
	if err := w.Finish(); err != nil {
		return nil, err
	}
	l, err := at.layer(name)
	if err == nil {
		err = l.Verify()
	}
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = s.fs.SyncDir(s.dir) // before a snapshot refers to the file
	}
	return l, err
}

// reportDamage reports a layer that cannot be read, so that it is rebuilt. s may be nil.
func (s *SnapshotStore) reportDamage(err error) {
	if s != nil && s.OnDamage != nil {
		s.OnDamage(err)
	}
}

// unpin lets sweep remove a new layer if no snapshot refers to it.
func (s *SnapshotStore) unpin(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pinned = slices.DeleteFunc(s.pinned, func(n string) bool { return n == name })
}

func (s *SnapshotStore) sweep() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sweepLocked()
}

func (s *SnapshotStore) sweepLocked() error {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !strings.HasSuffix(name, LayerSuffix) || slices.Contains(s.pinned, name) || s.referencedLocked(name) {
			continue
		}
		if err := s.fs.Remove(filepath.Join(s.dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			s.log.Warn("cannot remove an old index file", "file", name, "error", err)
		}
	}
	return nil
}

func (s *SnapshotStore) referencedLocked(layer string) bool {
	return slices.ContainsFunc(s.intact, func(m SnapshotFile) bool {
		return slices.ContainsFunc(m.layers, func(h layerHead) bool { return h.name == layer })
	})
}

// localSnapshot is an open snapshot whose layers are in files. As an io.Reader, for a peer, it has them inline.
type localSnapshot struct {
	io.Reader
	io.Closer
	head   *stateHead
	layers []*runindex.Layer
}

// reader returns the content of an open snapshot file as a peer gets it. Closing it closes f.
func (s *SnapshotStore) reader(f vfs.File, h *stateHead) (io.ReadCloser, error) {
	if h.isInline() {
		return struct {
			io.Reader
			io.Closer
		}{h.src, f}, nil
	}
	layers, err := h.openLayers(s.openLayer)
	if err != nil {
		return nil, err
	}
	parts := []io.Reader{bytes.NewReader(h.inline().encode()), io.NewSectionReader(h.src, h.length, h.machine)}
	for _, l := range layers {
		parts = append(parts, &peers.ChunkReader{Next: l.Chunks(s.reportDamage)})
	}
	sum := crc32.New(castagnoli)
	trailer := &peers.ChunkReader{Next: func() ([]byte, error) { return sum.Sum(nil), nil }} // asked when all parts are read
	return &localSnapshot{
		io.MultiReader(io.TeeReader(io.MultiReader(parts...), sum), io.LimitReader(trailer, stateTrailer)), f, h, layers,
	}, nil
}

// Salvage reads a snapshot with what is left of its damaged layers. from is the position of the first damaged one.
func (s *SnapshotStore) Salvage(m *raft.SnapshotMeta) (_ *State, from int, err error) {
	f, err := s.fs.Open(filepath.Join(s.dir, m.ID))
	if err != nil {
		return nil, 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	h, err := readFile(f, m, verifyState)
	switch {
	case errors.Is(err, errStateVersion):
		return nil, 0, err
	case err != nil:
		return nil, 0, fmt.Errorf("%w: %w", fault.ErrDamaged, err)
	}
	if len(h.layers) == 0 || h.isInline() {
		return nil, 0, badState("its index is inline and cannot be salvaged")
	}
	state, err := h.restore(nil)
	if err != nil {
		return nil, 0, err
	}
	state.files, state.persisted = s, func(*State, []*runindex.Layer) {}
	from = len(h.layers)
	for i, lh := range h.layers {
		l, intact, err := s.salvageLayer(lh)
		if err != nil {
			return nil, 0, err
		}
		state.Index.Layers = append(state.Index.Layers, l)
		if !intact {
			from = min(from, i)
		}
	}
	if from == len(h.layers) {
		return nil, 0, badState("its index files are intact")
	}
	return state, from, nil
}

func (s *SnapshotStore) salvageLayer(h layerHead) (l *runindex.Layer, intact bool, err error) {
	l, err = s.openLayer(h)
	switch {
	case err == nil && l.Verify() == nil:
		return l, true, nil
	case err == nil:
		l, err = l.Salvaged()
		return l, false, err
	case !errors.Is(err, fault.ErrDamaged) && !errors.Is(err, vfs.ErrUnreadable):
		return nil, false, err
	}
	f, err := s.fs.Open(filepath.Join(s.dir, h.name))
	if errors.Is(err, os.ErrNotExist) {
		l, err = runindex.LayerOfBlocks(nil)
		return l, false, err
	}
	if err != nil {
		return nil, false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	l, err = runindex.SalvageFile(f)
	return l, false, err
}
