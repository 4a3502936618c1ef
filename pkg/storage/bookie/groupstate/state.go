package groupstate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/ledger"
)

// A snapshot holds a group's ledger machine and index. The entries stay in the journal.
//
//	┌─────────────┬────────────┬─────────────┬──────────┬────────────┬──────────────────┬─────────┬─────────┬────────┬────────────┐
//	│ magic "GBS" │ version u8 │ applied u64 │ flags u8 │ layers u32 │ machine size u64 │ layer … │ machine │ inline │ crc32c u32 │
//	└─────────────┴────────────┴─────────────┴──────────┴────────────┴──────────────────┴─────────┴─────────┴────────┴────────────┘
//	layer: size u64 | sum u32 | name size u8 | name
//
// Numbers are big endian, and the checksum covers everything before it. A local snapshot names its layers, which are
// separate files, so it writes only what is new. A snapshot sent to a peer has them unnamed and inline. With one layer and
// no flags, equal states encode to equal bytes.
const (
	stateMagic   = "GBS"
	stateVersion = 2
	stateHeader  = len(stateMagic) + 1 + 8 + 1 + 4 + 8
	stateLayer   = 8 + 4 + 1
	stateTrailer = 4
	maxLayers    = 1024

	stateComplete = 1 << 0 // the replica had all entries: see repair.Backfiller
)

type stateHead struct {
	applied uint64
	flags   uint8
	machine int64 // size
	layers  []layerHead
	length  int64             // of the head
	src     *io.SectionReader // the whole state, if the head was read
}

// layerHead identifies a layer; size and sum detect a different file under its name.
type layerHead struct {
	size int64
	sum  uint32
	name string // empty: inline
}

func (h *stateHead) encode() []byte {
	b := append([]byte(stateMagic), stateVersion)
	b = binary.BigEndian.AppendUint64(b, h.applied)
	b = append(b, h.flags)
	b = binary.BigEndian.AppendUint32(b, uint32(len(h.layers)))
	b = binary.BigEndian.AppendUint64(b, uint64(h.machine))
	for _, l := range h.layers {
		b = binary.BigEndian.AppendUint64(b, uint64(l.size))
		b = binary.BigEndian.AppendUint32(b, l.sum)
		b = append(b, byte(len(l.name)))
		b = append(b, l.name...)
	}
	return b
}

// inline describes the same state with all layers in it.
func (h *stateHead) inline() *stateHead {
	out := &stateHead{applied: h.applied, machine: h.machine, layers: make([]layerHead, len(h.layers))}
	for i, l := range h.layers {
		out.layers[i] = layerHead{size: l.size, sum: l.sum}
	}
	out.length = int64(stateHeader + stateLayer*len(out.layers))
	return out
}

func (h *stateHead) isInline() bool { return len(h.layers) > 0 && h.layers[0].name == "" }

func (h *stateHead) size() int64 {
	n := h.length + h.machine + stateTrailer
	for _, l := range h.layers {
		if l.name == "" {
			n += l.size
		}
	}
	return n
}

func badState(what string) error { return fmt.Errorf("%w: snapshot: %s", fault.ErrDamaged, what) }

func brokenState(cause error) error { return fmt.Errorf("%w: snapshot: %w", fault.ErrDamaged, cause) }

// errStateVersion stops the bookie from starting. It is not fault.ErrDamaged, which would discard a snapshot that another
// build can read.
var errStateVersion = errors.New("snapshot of a ledger group")

// readStateHead parses the head of a verified snapshot. Errors are fault.ErrDamaged or errStateVersion.
func readStateHead(src *io.SectionReader) (*stateHead, error) {
	size := src.Size()
	in := io.NewSectionReader(src, 0, size)
	b := make([]byte, stateHeader)
	if _, err := io.ReadFull(in, b); err != nil {
		return nil, brokenState(err)
	}
	if string(b[:len(stateMagic)]) != stateMagic {
		return nil, badState("not that of a ledger group")
	}
	if v := b[len(stateMagic)]; v != stateVersion {
		return nil, fmt.Errorf("%w: version %d, this build reads %d", errStateVersion, v, stateVersion)
	}
	b = b[len(stateMagic)+1:]
	h := &stateHead{
		src: src, length: int64(stateHeader), applied: binary.BigEndian.Uint64(b), flags: b[8],
		machine: int64(binary.BigEndian.Uint64(b[13:])),
	}
	n := binary.BigEndian.Uint32(b[9:])
	if n > maxLayers || h.machine < 0 || h.machine > size {
		return nil, badState("head")
	}
	for range n {
		l, err := readLayerHead(in)
		if err != nil {
			return nil, err
		}
		if l.name == "" && l.size > size || len(h.layers) > 0 && (h.layers[0].name == "") != (l.name == "") {
			return nil, badState("layers")
		}
		h.layers = append(h.layers, l)
		h.length += int64(stateLayer + len(l.name))
	}
	if h.size() != size {
		return nil, badState(fmt.Sprintf("%d bytes of %d", size, h.size()))
	}
	return h, nil
}

func readLayerHead(in io.Reader) (l layerHead, err error) {
	var b [stateLayer + 255]byte
	if _, err := io.ReadFull(in, b[:stateLayer]); err != nil {
		return l, brokenState(err)
	}
	name := b[stateLayer : stateLayer+int(b[stateLayer-1])]
	if _, err := io.ReadFull(in, name); err != nil {
		return l, brokenState(err)
	}
	l = layerHead{size: int64(binary.BigEndian.Uint64(b[:])), sum: binary.BigEndian.Uint32(b[8:]), name: string(name)}
	if l.size < 0 {
		return l, badState("size of a layer")
	}
	return l, nil
}

func checkState(src *io.SectionReader) error {
	size := src.Size()
	if size < stateTrailer {
		return fmt.Errorf("%w: snapshot of %d bytes", fault.ErrDamaged, size)
	}
	sum := crc32.New(castagnoli)
	if _, err := io.CopyN(sum, io.NewSectionReader(src, 0, size), size-stateTrailer); err != nil {
		return err
	}
	var trailer [stateTrailer]byte
	if _, err := src.ReadAt(trailer[:], size-stateTrailer); err != nil {
		return err
	}
	if binary.BigEndian.Uint32(trailer[:]) != sum.Sum32() {
		return fmt.Errorf("%w: snapshot: checksum", fault.ErrDamaged)
	}
	return nil
}

// State is what a snapshot holds.
type State struct {
	Applied  uint64 // index of the last command applied
	Complete bool   // all indexed entries are stored locally
	Machine  *ledger.Machine
	Index    *runindex.Index

	Generation int                                      // see FSM.generation
	files      *SnapshotStore                           // nil: snapshots are inline
	persisted  func(s *State, layers []*runindex.Layer) // called when it is durable
}

// Persist implements raft.FSMSnapshot.
func (s *State) Persist(sink raft.SnapshotSink) error {
	if s.files == nil {
		if err := s.encode(sink); err != nil {
			return errors.Join(err, sink.Cancel())
		}
		return sink.Close()
	}
	layers, made, err := s.flushTail()
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if made != nil {
		defer s.files.unpin(made.Name)
	}
	if err := s.write(sink, layers); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	s.persisted(s, layers)
	return nil
}

// Release implements raft.FSMSnapshot.
func (s *State) Release() {}

// flushTail writes the tail to a new layer, merged with each older layer that is no larger than all newer ones together. A
// run is therefore rewritten once each time the index doubles.
func (s *State) flushTail() (layers []*runindex.Layer, made *runindex.Layer, err error) {
	old := s.Index.Layers
	n, keep := s.Index.TailRuns(), len(old)
	for keep > 0 && (old[keep-1].Name == "" || n > 0 && old[keep-1].Runs <= n) {
		keep--
		n += old[keep].Runs
	}
	if i := slices.IndexFunc(old[:keep], func(l *runindex.Layer) bool { return l.Name == "" }); i >= 0 {
		keep = i // a layer in memory must be written too, with all newer ones
	}
	if n == 0 && keep == len(old) {
		return old, nil, nil
	}
	made, err = s.files.writeLayer(func(w *runindex.LayerWriter) error { return s.merge(old[keep:], w.Add) })
	if err != nil || made == nil {
		return old[:keep:keep], nil, err
	}
	return append(old[:keep:keep], made), made, nil
}

// write writes a snapshot that names its layers.
func (s *State) write(to io.Writer, layers []*runindex.Layer) error {
	machine := s.Machine.AppendSnapshot(nil)
	h := stateHead{applied: s.Applied, machine: int64(len(machine))}
	if s.Complete {
		h.flags |= stateComplete
	}
	for _, l := range layers {
		h.layers = append(h.layers, layerHead{l.Size, l.Sum, l.Name})
	}
	return writeState(to, &h, machine, nil)
}

func writeState(to io.Writer, h *stateHead, machine, inline []byte) error {
	sum := crc32.New(castagnoli)
	both := io.MultiWriter(to, sum)
	for _, b := range [][]byte{h.encode(), machine, inline} {
		if _, err := both.Write(b); err != nil {
			return err
		}
	}
	_, err := to.Write(sum.Sum(nil))
	return err
}

// encode writes the snapshot with one layer, inline.
func (s *State) encode(to io.Writer) error {
	var inline bytes.Buffer
	w := runindex.NewLayerWriter(&inline)
	if err := errors.Join(s.Each(0, w.Add), w.Finish()); err != nil {
		return err
	}
	machine, b := s.Machine.AppendSnapshot(nil), inline.Bytes()
	sum := binary.BigEndian.Uint32(b[len(b)-4:])
	h := stateHead{applied: s.Applied, machine: int64(len(machine)), layers: []layerHead{{size: int64(len(b)), sum: sum}}}
	return writeState(to, &h, machine, b)
}

// decodeState parses a peer's snapshot, whose layers are inline.
func decodeState(b []byte) (*State, error) {
	h, err := verifyState(io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b))))
	if err != nil {
		return nil, err
	}
	layers, err := h.openLayers(func(layerHead) (*runindex.Layer, error) { return nil, badState("an index layer is not inline") })
	if err != nil {
		return nil, err
	}
	s, err := h.restore(layers)
	if err != nil {
		return nil, err
	}
	s.Complete = false // the peer's entries are not ours
	return s, s.check()
}

func verifyState(src *io.SectionReader) (*stateHead, error) {
	if err := checkState(src); err != nil {
		return nil, err
	}
	return readStateHead(src)
}

// openLayers opens the inline layers, and has open do so for those in files.
func (h *stateHead) openLayers(open func(layerHead) (*runindex.Layer, error)) (layers []*runindex.Layer, err error) {
	layers = make([]*runindex.Layer, len(h.layers))
	for i, at := 0, h.length+h.machine; i < len(layers) && err == nil; i++ {
		if lh := h.layers[i]; lh.name != "" {
			layers[i], err = open(lh)
		} else {
			layers[i], err = runindex.OpenLayer("", io.NewSectionReader(h.src, at, lh.size), lh.size)
			at += lh.size
		}
	}
	return layers, err
}

// restore makes the state, without reading the runs.
func (h *stateHead) restore(layers []*runindex.Layer) (*State, error) {
	b := make([]byte, h.machine)
	if _, err := h.src.ReadAt(b, h.length); err != nil {
		return nil, err
	}
	s := &State{Applied: h.applied, Complete: h.flags&stateComplete != 0, Machine: ledger.NewMachine(), Index: runindex.New()}
	s.Index.Layers = layers
	if err := s.Machine.Restore(b); err != nil {
		return nil, brokenState(err)
	}
	return s, nil
}

// check verifies that each ledger's runs are in order and do not overlap. Gaps are allowed, so that a replica that has lost
// some entries can still replicate the rest.
func (s *State) check() error {
	for _, l := range s.Index.Layers {
		if err := l.Verify(); err != nil {
			return err
		}
	}
	next := map[ledger.ID]ledger.EntryID{}
	return s.Each(0, func(id ledger.ID, r runindex.Run) error {
		if r.First < next[id] {
			return badState(fmt.Sprintf("index of ledger %d: entry %d after %d", id, r.First, next[id]-1))
		}
		next[id] = r.End() + 1
		return nil
	})
}

// Each visits the live runs. It may skip those below log index low.
func (s *State) Each(low uint64, visit func(ledger.ID, runindex.Run) error) error {
	layers := slices.DeleteFunc(slices.Clone(s.Index.Layers), func(l *runindex.Layer) bool { return l.High < low })
	return s.merge(layers, visit)
}

// merge visits the runs of layers and the tail, and reports unreadable layers to the store.
func (s *State) merge(layers []*runindex.Layer, visit func(ledger.ID, runindex.Run) error) error {
	return runindex.Merge(layers, s.Index.Tail, s.Last, visit, s.files.reportDamage)
}

// Last returns a ledger's last entry, and whether the ledger exists.
func (s *State) Last(id ledger.ID) (ledger.EntryID, bool) {
	st, ok := s.Machine.State(id)
	return st.Last, ok
}

// Runs visits a ledger's runs, in order.
func (s *State) Runs(id ledger.ID, visit func(runindex.Run) error) error {
	last, exists := s.Last(id)
	for next := ledger.EntryID(0); exists && next <= last; {
		r, ok := s.Index.FindTail(id, next)
		if !ok {
			var err error
			if r, ok, err = runindex.FindLayer(s.Index.Layers, id, next); err != nil {
				return err
			}
		}
		if r = r.Clipped(last); !ok || r.Count == 0 {
			return fmt.Errorf("%w: index: entry %d of ledger %d is not in it", fault.ErrDamaged, next, id)
		}
		if err := visit(r); err != nil {
			return err
		}
		next = r.End() + 1
	}
	return nil
}
