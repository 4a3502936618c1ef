package objectstore

import (
	"context"
	"errors"
	"io"
)

// ErrNotFound says that a store has answered that it has no such object. A store that cannot tell gives another error.
var ErrNotFound = errors.New("no such object")

// BulkPrefix begins the keys of the objects that get the storage class of an Address. The others are small or short-lived, and a
// class for infrequent access would bill them for its minimum size and duration.
const BulkPrefix = "ledgers/"

// Object is an item of a listing.
type Object struct {
	Key  string
	Size int64
}

// Store holds objects under keys whose parts are separated by slashes. Its methods block, and may be called from any goroutine.
type Store interface {
	// Put stores an object whole or not at all. After an error it may still appear.
	Put(ctx context.Context, key string, data []byte) error
	// Get reads a range of an object. A length of 0 means the whole object. The context also applies to the body.
	Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error)
	// List returns all objects below a prefix that ends with a slash, in any order.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Delete removes objects. One that does not exist is no error.
	Delete(ctx context.Context, keys ...string) error
}

// Versioned is a Store that may keep what is deleted. A store that wraps another one should pass the question on.
type Versioned interface {
	KeepsVersions(ctx context.Context) (bool, error)
}

// KeepsVersions reports whether deleted objects may stay in a store as old versions, which still take space. That is also so in
// a bucket whose versioning is suspended. After an error the answer is not known: many roles may not ask.
func KeepsVersions(ctx context.Context, s Store) (bool, error) {
	if v, ok := s.(Versioned); ok {
		return v.KeepsVersions(ctx)
	}
	return false, nil
}

type progressKey struct{}

// WithProgress returns a context for List or Delete, whose duration depends on the number of objects. The store calls report,
// from any goroutine, whenever a part of the work is done. So the caller can tell a long call from one that hangs.
func WithProgress(ctx context.Context, report func()) context.Context {
	return context.WithValue(ctx, progressKey{}, report)
}

// ReportProgress is how a Store calls the function of WithProgress, if there is one.
func ReportProgress(ctx context.Context) {
	if report, ok := ctx.Value(progressKey{}).(func()); ok {
		report()
	}
}

// ReadAll returns a whole object.
func ReadAll(ctx context.Context, s Store, key string) ([]byte, error) {
	body, err := s.Get(ctx, key, 0, 0)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}
