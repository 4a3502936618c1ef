package simdisk

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"

	"geminga/pkg/storage/vfs"
)

// ErrInjected is the default error of Inject.
var ErrInjected = errors.New("injected fault")

// OpKind is what an operation does.
type OpKind uint8

// The kinds of operations that Inject tells apart.
const (
	OpCreate OpKind = iota
	OpOpen
	OpRename
	OpRemove
	OpList
	OpMkdir
	OpSyncDir
	OpLock
	OpFreeSpace
	OpRead
	OpWrite
	OpSync // SyncData and Sync
	OpPreallocate
	OpTruncate
	OpSize
	OpClose
)

// Op is an operation that is about to happen.
type Op struct {
	Kind OpKind
	Name string // base name of the file or directory
	N    int64  // 1 for the first operation that passed through this Inject
	From int64  // of a read: the first byte
	To   int64  // of a read: the end, exclusive
}

// Touches reports whether the operation reads any byte in [from, to) of a file.
func (op Op) Touches(name string, from, to int64) bool {
	return op.Kind == OpRead && op.Name == name && op.From < to && op.To > from
}

// Inject passes operations on to another FS, except where a rule says otherwise. Rules are asked in the order in which
// they were added; the first that matches decides.
type Inject struct {
	fs vfs.FS

	mu    sync.Mutex
	n     int64
	count map[OpKind]int64
	rules []*Fault
}

var _ vfs.FS = (*Inject)(nil)

// NewInject wraps fs.
func NewInject(fs vfs.FS) *Inject { return &Inject{fs: fs, count: map[OpKind]int64{}} }

// Fault is a rule in force.
type Fault struct {
	match   func(Op) bool
	err     error
	hang    bool
	delay   time.Duration
	tear    bool
	reached chan struct{}
	release chan struct{}
	once    sync.Once
	freed   sync.Once
}

// Reached is closed when the fault has hit for the first time.
func (f *Fault) Reached() <-chan struct{} { return f.reached }

// Release lets hanging operations, and all later ones that match, go on. They then run normally.
func (f *Fault) Release() { f.freed.Do(func() { close(f.release) }) }

// FailIf makes matching operations fail with err (ErrInjected if nil) without reaching the FS below. As in the kernel, a
// failed sync of a Mem file marks its unsynced writes clean, so no later sync saves them.
func (i *Inject) FailIf(match func(Op) bool, err error) *Fault {
	if err == nil {
		err = ErrInjected
	}
	return i.add(&Fault{match: match, err: err})
}

// HangIf makes operations that match wait for Release.
func (i *Inject) HangIf(match func(Op) bool) *Fault {
	return i.add(&Fault{match: match, hang: true})
}

// DelayIf makes operations that match take some time, or until Release.
func (i *Inject) DelayIf(match func(Op) bool, d time.Duration) *Fault {
	return i.add(&Fault{match: match, delay: d})
}

// TearIf makes writes that match fail with ErrInjected after their first half reached the FS below.
func (i *Inject) TearIf(match func(Op) bool) *Fault {
	writes := func(op Op) bool { return op.Kind == OpWrite && match(op) }
	return i.add(&Fault{match: writes, err: ErrInjected, tear: true})
}

func (i *Inject) add(f *Fault) *Fault {
	f.reached, f.release = make(chan struct{}), make(chan struct{})
	i.mu.Lock()
	defer i.mu.Unlock()
	i.rules = append(i.rules, f)
	return f
}

// Nth matches only the n-th operation of those that match (all of them if match is nil).
func Nth(n int64, match func(Op) bool) func(Op) bool {
	var seen int64 // the rules are asked under one lock
	return func(op Op) bool {
		if match != nil && !match(op) {
			return false
		}
		seen++
		return seen == n
	}
}

// Kinds matches operations by kind.
func Kinds(kinds ...OpKind) func(Op) bool {
	return func(op Op) bool {
		for _, k := range kinds {
			if op.Kind == k {
				return true
			}
		}
		return false
	}
}

// Heal removes all rules. Operations that hang go on hanging until their Release.
func (i *Inject) Heal() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.rules = nil
}

// Count returns how many operations of the kinds were asked for (of all kinds if none is named).
func (i *Inject) Count(kinds ...OpKind) int64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(kinds) == 0 {
		return i.n
	}
	var n int64
	for _, k := range kinds {
		n += i.count[k]
	}
	return n
}

// before counts the operation and lets the rules act.
func (i *Inject) before(kind OpKind, name string) error {
	return i.decide(Op{Kind: kind, Name: filepath.Base(name)}).act(name)
}

// act makes an operation hang or fail. A nil Fault lets it pass.
func (f *Fault) act(name string) error {
	if f == nil {
		return nil
	}
	f.once.Do(func() { close(f.reached) })
	if f.delay > 0 {
		select {
		case <-f.release:
		case <-time.After(f.delay):
		}
		return nil
	}
	if f.hang {
		<-f.release
		return nil
	}
	return fmt.Errorf("%s: %w", name, f.err)
}

func (i *Inject) decide(op Op) *Fault {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.n++
	i.count[op.Kind]++
	op.N = i.n
	for _, f := range i.rules {
		if f.match(op) {
			return f
		}
	}
	return nil
}

// Create implements FS.
func (i *Inject) Create(name string) (vfs.File, error) { return i.open(OpCreate, name, i.fs.Create) }

// Open implements FS.
func (i *Inject) Open(name string) (vfs.File, error) { return i.open(OpOpen, name, i.fs.Open) }

func (i *Inject) open(kind OpKind, name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	if err := i.before(kind, name); err != nil {
		return nil, err
	}
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	return &injectFile{i: i, f: f, name: name}, nil
}

// Rename implements FS.
func (i *Inject) Rename(from, to string) error {
	if err := i.before(OpRename, from); err != nil {
		return err
	}
	return i.fs.Rename(from, to)
}

// Remove implements FS.
func (i *Inject) Remove(name string) error {
	if err := i.before(OpRemove, name); err != nil {
		return err
	}
	return i.fs.Remove(name)
}

// List implements FS.
func (i *Inject) List(dir string) ([]string, error) {
	if err := i.before(OpList, dir); err != nil {
		return nil, err
	}
	return i.fs.List(dir)
}

// MkdirAll implements FS.
func (i *Inject) MkdirAll(dir string) error {
	if err := i.before(OpMkdir, dir); err != nil {
		return err
	}
	return i.fs.MkdirAll(dir)
}

// SyncDir implements FS.
func (i *Inject) SyncDir(dir string) error {
	if err := i.before(OpSyncDir, dir); err != nil {
		return err
	}
	return i.fs.SyncDir(dir)
}

// Lock implements FS.
func (i *Inject) Lock(name string) (io.Closer, error) {
	if err := i.before(OpLock, name); err != nil {
		return nil, err
	}
	return i.fs.Lock(name)
}

// FreeSpace implements FS.
func (i *Inject) FreeSpace(dir string) (uint64, error) {
	if err := i.before(OpFreeSpace, dir); err != nil {
		return 0, err
	}
	return i.fs.FreeSpace(dir)
}

// TotalSpace implements FS.
func (i *Inject) TotalSpace(dir string) (uint64, error) { return i.fs.TotalSpace(dir) }

type injectFile struct {
	i    *Inject
	f    vfs.File
	name string
}

func (f *injectFile) ReadAt(p []byte, off int64) (int, error) {
	op := Op{Kind: OpRead, Name: filepath.Base(f.name), From: off, To: off + int64(len(p))}
	if err := f.i.decide(op).act(f.name); err != nil {
		return 0, err
	}
	return f.f.ReadAt(p, off)
}

func (f *injectFile) WriteAt(p []byte, off int64) (int, error) { return f.write(f.f.WriteAt, p, off) }

func (f *injectFile) WriteDirect(p []byte, off int64) (int, error) {
	return f.write(f.f.WriteDirect, p, off)
}

func (f *injectFile) write(to func([]byte, int64) (int, error), p []byte, off int64) (int, error) {
	fault := f.i.decide(Op{Kind: OpWrite, Name: filepath.Base(f.name)})
	if err := fault.act(f.name); err != nil {
		if fault.tear {
			n, werr := to(p[:len(p)/2], off)
			return n, errors.Join(err, werr)
		}
		return 0, err
	}
	return to(p, off)
}

func (f *injectFile) SyncData() error { return f.sync(f.f.SyncData) }
func (f *injectFile) Sync() error     { return f.sync(f.f.Sync) }

func (f *injectFile) sync(do func() error) error {
	err := f.i.before(OpSync, f.name)
	if err == nil {
		return do()
	}
	if m, ok := f.f.(*memFile); ok {
		m.failSync()
	}
	return err
}

func (f *injectFile) Preallocate(size int64) error {
	if err := f.i.before(OpPreallocate, f.name); err != nil {
		return err
	}
	return f.f.Preallocate(size)
}

func (f *injectFile) Truncate(size int64) error {
	if err := f.i.before(OpTruncate, f.name); err != nil {
		return err
	}
	return f.f.Truncate(size)
}

func (f *injectFile) Size() (int64, error) {
	if err := f.i.before(OpSize, f.name); err != nil {
		return 0, err
	}
	return f.f.Size()
}

func (f *injectFile) Close() error {
	if err := f.i.before(OpClose, f.name); err != nil {
		return err
	}
	return f.f.Close()
}
