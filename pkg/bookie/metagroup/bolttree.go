package metagroup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"math"
	"os"

	"geminga/pkg/bookie/fault"
)

// boltTree walks through the pages of a file of bbolt as bbolt does, and believes nothing. bbolt itself has checksums for its
// two meta pages only, and trusts what the others say of one another: a bit that flipped there makes it go round in circles
// until the memory is used up, or ends the process. So the file is looked at before it is opened.
//
//	page           id u64 | flags u16 | count u16 | overflow u32 | element … | keys and values …
//	branch element offset u32 | key length u32 | page u64
//	leaf element   flags u32 | offset u32 | key length u32 | value length u32
//
// Offsets are counted from the element, and keys and values lie one behind the other. Numbers are in the byte order of the
// machine. The value of a bucket begins with the page that its own tree begins with, and a sequence; page 0: it follows.
type boltTree struct {
	file  io.ReaderAt
	size  int64  // of the file
	page  int64  // size of a page
	root  uint64 // page of the tree of the buckets
	limit uint64 // no page is at or above
	seen  map[uint64]bool
	logs  []IndexRange
}

// IndexRange is some indexes of a log that follow one another.
type IndexRange struct{ First, Last uint64 }

const (
	boltMagic      = 0xED0CDAED
	boltHeaderLen  = 16
	boltElementLen = 16
	boltMetaLen    = 64
	boltBranch     = 1
	boltLeaf       = 2
	boltIsBucket   = 1

	// The buckets of the library: the entries of a log, by index, and its values.
	boltLogs, boltValues = "logs", "conf"
)

// ReadBoltTree returns the indexes of the entries in a file. Pages that do not make a tree are fault.ErrDamaged. Of a file without
// a meta page that is whole, or of none at all, bbolt says what is wrong with it.
func ReadBoltTree(path string) (_ []IndexRange, err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	t := &boltTree{file: f, size: info.Size(), seen: map[uint64]bool{0: true, 1: true}}
	if !t.begin() {
		return nil, nil
	}
	err = t.walk(t.root, nil, keyRange{})
	return t.logs, err
}

// begin takes the meta page that was written last.
func (t *boltTree) begin() bool {
	newest := uint64(0)
	if size := t.meta(0, &newest); size > 0 {
		t.meta(size, &newest) // the other one: it may be newer
		return true
	}
	for size := int64(1 << 10); size <= 1<<24; size <<= 1 { // the size of a page is not known
		if t.meta(size, &newest) == size {
			return true
		}
	}
	return false
}

// meta takes over what a meta page says if it is newer, and returns the size of a page; 0: it is not whole.
func (t *boltTree) meta(at int64, newest *uint64) int64 {
	b := make([]byte, boltMetaLen)
	if _, err := t.file.ReadAt(b, at+boltHeaderLen); err != nil {
		return 0
	}
	ne := binary.NativeEndian
	sum := fnv.New64a()
	_, _ = sum.Write(b[:56]) // never fails
	size := int64(ne.Uint32(b[8:]))
	if ne.Uint32(b) != boltMagic || ne.Uint64(b[56:]) != sum.Sum64() || size < boltHeaderLen+boltMetaLen {
		return 0
	}
	if id := ne.Uint64(b[48:]); t.page == 0 || id > *newest {
		*newest, t.page, t.root, t.limit = id, size, ne.Uint64(b[16:]), ne.Uint64(b[40:])
	}
	return size
}

// keyRange is what the keys below a page have to be within. Nil: no bound.
type keyRange struct{ from, before []byte }

func (r keyRange) holds(key []byte) bool {
	return bytes.Compare(key, r.from) >= 0 && (r.before == nil || bytes.Compare(key, r.before) < 0)
}

func badPage(id uint64, what string) error {
	return fmt.Errorf("%w: page %d of the metadata log: %s", fault.ErrDamaged, id, what)
}

// walk visits a page and all below it. Bucket is the one that it belongs to, nil that of the buckets.
func (t *boltTree) walk(id uint64, bucket []byte, keys keyRange) error {
	b, err := t.read(id)
	if err != nil {
		return err
	}
	return t.visit(id, b, bucket, keys)
}

// read returns a page with those that it goes on in.
func (t *boltTree) read(id uint64) ([]byte, error) {
	head := make([]byte, boltHeaderLen)
	if id >= t.limit || id > math.MaxInt64/uint64(t.page) {
		return nil, badPage(id, "it is beyond the end")
	}
	at := int64(id) * t.page
	if at > t.size-t.page {
		return nil, badPage(id, "the file ends before it")
	}
	if _, err := t.file.ReadAt(head, at); err != nil {
		return nil, err
	}
	more := uint64(binary.NativeEndian.Uint32(head[12:]))
	switch {
	case binary.NativeEndian.Uint64(head) != id:
		return nil, badPage(id, "it has the number of another")
	case more >= t.limit-id || int64(more) >= (t.size-at)/t.page:
		return nil, badPage(id, "it goes on beyond the end")
	}
	for i := id; i <= id+more; i++ {
		if t.seen[i] {
			return nil, badPage(id, "it is met twice")
		}
		t.seen[i] = true
	}
	b := make([]byte, int64(more+1)*t.page)
	_, err := t.file.ReadAt(b, at)
	return b, err
}

// visit looks at the elements of a page.
func (t *boltTree) visit(id uint64, b, bucket []byte, keys keyRange) error {
	if len(b) < boltHeaderLen {
		return badPage(id, "it is too short")
	}
	flags, count := binary.NativeEndian.Uint16(b[8:]), int(binary.NativeEndian.Uint16(b[10:]))
	switch {
	case flags != boltBranch && flags != boltLeaf:
		return badPage(id, "it is of no known kind")
	case count > (len(b)-boltHeaderLen)/boltElementLen || count == 0 && (flags == boltBranch || !isZero(b[boltHeaderLen:])):
		return badPage(id, "number of elements")
	}
	elements, ok := elementsOf(b, count, flags, keys)
	if !ok {
		return badPage(id, fmt.Sprintf("element %d", len(elements)))
	}
	if flags == boltBranch {
		return t.branch(elements, bucket, keys)
	}
	for _, e := range elements {
		if err := t.leaf(id, e, bucket); err != nil {
			return err
		}
	}
	return nil
}

// elementsOf returns the elements of a page up to the first that is not as it should be.
func elementsOf(b []byte, count int, flags uint16, keys keyRange) ([]boltElement, bool) {
	elements := make([]boltElement, 0, count)
	next := uint64(boltHeaderLen + count*boltElementLen)
	for i := range count {
		e, ok := elementAt(b, uint64(boltHeaderLen+i*boltElementLen), next, flags)
		next += uint64(len(e.key) + len(e.value))
		if !ok || i > 0 && bytes.Compare(elements[i-1].key, e.key) >= 0 || !keys.holds(e.key) {
			return elements, false
		}
		elements = append(elements, e)
	}
	return elements, true
}

func isZero(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }

// branch visits the pages below one. From the key of an element on, before that of the next one, are the keys of its page.
func (t *boltTree) branch(elements []boltElement, bucket []byte, keys keyRange) error {
	for i, e := range elements {
		below := keyRange{e.key, keys.before}
		if i+1 < len(elements) {
			below.before = elements[i+1].key
		}
		if err := t.walk(e.page, bucket, below); err != nil {
			return err
		}
	}
	return nil
}

// leaf goes on with a bucket, takes note of an entry of the log, or compares a value with its checksum: under another name
// it would not be missed.
func (t *boltTree) leaf(id uint64, e boltElement, bucket []byte) error {
	switch {
	case (bucket == nil) != (e.flags&boltIsBucket != 0):
		return badPage(id, "bucket")
	case bucket == nil:
		return t.bucket(id, e)
	case string(bucket) == boltLogs:
		if len(e.key) != 8 {
			return badPage(id, "index of an entry")
		}
		t.note(binary.BigEndian.Uint64(e.key))
	default:
		_, err := checkValue(e.key, e.value)
		return err
	}
	return nil
}

// bucket visits what is in a bucket.
func (t *boltTree) bucket(id uint64, e boltElement) error {
	if len(e.value) < boltHeaderLen || string(e.key) != boltLogs && string(e.key) != boltValues {
		return badPage(id, "bucket")
	}
	if root := binary.NativeEndian.Uint64(e.value); root != 0 {
		return t.walk(root, e.key, keyRange{})
	}
	return t.visit(id, e.value[boltHeaderLen:], e.key, keyRange{})
}

// note adds an index, which is above all before.
func (t *boltTree) note(index uint64) {
	if n := len(t.logs); n > 0 && t.logs[n-1].Last+1 == index {
		t.logs[n-1].Last = index
		return
	}
	t.logs = append(t.logs, IndexRange{index, index})
}

// boltElement is an element of a page.
type boltElement struct {
	flags uint32
	page  uint64
	key   []byte
	value []byte
}

// elementAt reads the element at a place in a page. False: its key is not at next, where the one before ended, or the page
// ends before it does.
func elementAt(b []byte, at, next uint64, kind uint16) (e boltElement, ok bool) {
	ne, d := binary.NativeEndian, b[at:]
	off, key, value := uint64(ne.Uint32(d)), uint64(ne.Uint32(d[4:])), uint64(0)
	if kind == boltBranch {
		e.page = ne.Uint64(d[8:])
	} else {
		e.flags = ne.Uint32(d)
		off, key, value = key, uint64(ne.Uint32(d[8:])), uint64(ne.Uint32(d[12:]))
	}
	if at+off != next || next+key+value > uint64(len(b)) {
		return e, false
	}
	e.key, e.value = b[next:next+key], b[next+key:next+key+value]
	return e, true
}
