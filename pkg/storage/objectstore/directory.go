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

// directory is a store with a file for each object. A crash may leave a temporary file, which is listed like an object so that it
// is deleted with its neighbors.
type directory string

func (d directory) path(key string) (string, error) {
	if !filepath.IsLocal(key) {
		return "", fmt.Errorf("%.200q is no key of an object", key)
	}
	return filepath.Join(string(d), key), nil
}

func (d directory) Put(_ context.Context, key string, data []byte) error {
	path, err := d.path(key)
	if err != nil {
		return err
	}
	f, err := createBeside(path)
	if errors.Is(err, fs.ErrNotExist) { // Delete has just removed an empty folder on the way
		f, err = createBeside(path)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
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
func (d directory) syncFolders(path string) error {
	for path != string(d) {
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

func (d directory) Get(_ context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	path, err := d.path(key)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%w: %s", ErrNotFound, key)
	case err != nil:
		return nil, err
	case length == 0:
		return f, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, offset, length), f}, nil
}

func (d directory) List(ctx context.Context, prefix string) (all []Object, _ error) {
	root, err := d.path(prefix)
	if err != nil {
		return nil, err
	}
	err = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && !e.IsDir() {
			info, err = e.Info()
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if info != nil {
			key, _ := filepath.Rel(string(d), path) // it lies below
			all = append(all, Object{filepath.ToSlash(key), info.Size()})
		}
		return ctx.Err()
	})
	return all, err
}

func (d directory) Delete(_ context.Context, keys ...string) error {
	for _, key := range keys {
		path, err := d.path(key)
		if err != nil {
			return err
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		folder := filepath.Dir(path)
		for folder != string(d) && os.Remove(folder) == nil { // it fails at the first that is not empty
			folder = filepath.Dir(folder)
		}
	}
	return nil
}
