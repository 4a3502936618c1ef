package journal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"geminga/pkg/storage/vfs"
)

// Exists reports whether a directory holds a segment, and returns the journal's unique id, or 0 if no header is readable. A
// missing directory is no error.
func Exists(fsys vfs.FS, dir string) (id uint64, present bool, err error) {
	names, err := fsys.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, false, fmt.Errorf("journal: list %s: %w", dir, err)
	}
	for _, name := range names {
		number, ok := parseName(name, segmentSuffix)
		if !ok {
			continue
		}
		present = true
		if id, err = idIn(fsys, filepath.Join(dir, name), number); id != 0 || err != nil {
			return id, true, err
		}
	}
	return 0, present, nil
}

// idIn reads the id in a segment's header, or 0 if that is invalid. Open reports an unknown version.
func idIn(fsys vfs.FS, path string, number uint64) (uint64, error) {
	f, err := fsys.Open(path)
	if errors.Is(err, vfs.ErrUnreadable) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("journal: open segment %d: %w", number, err)
	}
	b := make([]byte, segmentHeaderLen)
	_, err = f.ReadAt(b, 0)
	if errors.Is(err, io.EOF) || errors.Is(err, vfs.ErrUnreadable) { // Open handles it
		err = nil
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, fmt.Errorf("journal: read segment %d: %w", number, err)
	}
	var h segmentHeader
	if valid, err := h.parse(b, number); err != nil || !valid {
		return 0, nil //nolint:nilerr // see above
	}
	return h.id, nil
}
