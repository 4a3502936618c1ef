package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// chunkBytes is the most that one call reads from a file or writes to it.
const chunkBytes = 256 << 10

// directory is a store with a file for each object. A crash may leave a temporary file, which is listed like an object so that it
// is deleted with its neighbors.
type directory struct {
	root  string
	calls fsCalls
}

func (d *directory) path(key string) (string, error) {
	if !filepath.IsLocal(key) {
		return "", fmt.Errorf("%.200q is no key of an object", key)
	}
	return filepath.Join(d.root, key), nil
}

func (d *directory) Put(ctx context.Context, key string, data []byte) error {
	path, err := d.path(key)
	if err != nil {
		return err
	}
	content := lend(data)
	defer content.end()
	buffer := make([]byte, min(len(data)+1, chunkBytes))
	return d.calls.run(ctx, &fsCall{changes: path, do: func() error { return d.write(ctx, path, content, buffer) }})
}

func (d *directory) write(ctx context.Context, path string, content io.Reader, buffer []byte) error {
	f, err := createBeside(path)
	if errors.Is(err, fs.ErrNotExist) { // Delete has just removed an empty folder on the way
		f, err = createBeside(path)
	}
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{f}, content, buffer) // the file's ReadFrom would use a smaller buffer
	if err = errors.Join(err, f.Sync(), f.Close(), ctx.Err()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	return d.syncFolders(path)
}

func createBeside(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return nil, err
	}
	return os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".tmp*")
}

// syncFolders makes the names on the way to a file durable.
func (d *directory) syncFolders(path string) error {
	for path != d.root {
		path = filepath.Dir(path)
		folder, err := os.Open(path)
		if err != nil {
			return err
		}
		if err := errors.Join(folder.Sync(), folder.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (d *directory) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	path, err := d.path(key)
	if err != nil {
		return nil, err
	}
	var f *os.File
	open := func() (err error) {
		f, err = os.Open(path)
		return err
	}
	err = d.calls.run(ctx, &fsCall{do: open, abandoned: func() { _ = f.Close() }})
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%w: %s", ErrNotFound, key)
	case err != nil:
		return nil, err
	}
	body := &fileBody{ctx: ctx, calls: &d.calls, file: f, from: f}
	if length > 0 {
		body.from = io.NewSectionReader(f, offset, length)
	}
	return body, nil
}

// fileBody reads into a buffer of its own, since a read that is stuck may still write to it. No read follows such a one, because
// the context has ended.
type fileBody struct {
	ctx    context.Context
	calls  *fsCalls
	file   io.Closer
	from   io.Reader
	buffer []byte
}

func (b *fileBody) Read(p []byte) (int, error) {
	size := min(len(p), chunkBytes)
	if len(b.buffer) < size {
		b.buffer = make([]byte, size)
	}
	buffer := b.buffer[:size]
	var n int
	var readErr error
	read := func() error {
		n, readErr = b.from.Read(buffer)
		return nil
	}
	if err := b.calls.run(b.ctx, &fsCall{do: read}); err != nil {
		return 0, err
	}
	return copy(p, buffer[:n]), readErr
}

func (b *fileBody) Close() error { return b.calls.await(b.ctx, &fsCall{do: b.file.Close}) }

func (d *directory) List(ctx context.Context, prefix string) ([]Object, error) {
	root, err := d.path(prefix)
	if err != nil {
		return nil, err
	}
	var all []Object
	visit := func(path string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && !e.IsDir() {
			info, err = e.Info()
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if info != nil {
			key, _ := filepath.Rel(d.root, path) // it lies below
			all = append(all, Object{filepath.ToSlash(key), info.Size()})
		}
		ReportProgress(ctx)
		return ctx.Err()
	}
	if err := d.calls.run(ctx, &fsCall{do: func() error { return filepath.WalkDir(root, visit) }}); err != nil {
		return nil, err
	}
	return all, nil
}

// Delete makes a call for each key, so that one which was stuck removes no further objects.
func (d *directory) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		path, err := d.path(key)
		if err != nil {
			return err
		}
		if err := d.calls.run(ctx, &fsCall{changes: path, do: func() error { return d.remove(path) }}); err != nil {
			return err
		}
		ReportProgress(ctx)
	}
	return nil
}

func (d *directory) remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	folder := filepath.Dir(path)
	for folder != d.root && os.Remove(folder) == nil { // it fails at the first that is not empty
		folder = filepath.Dir(folder)
	}
	return nil
}
