package tiering

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"geminga/pkg/broker/metastore"
	"geminga/pkg/messaging/archive"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/objectstore"
)

// ErrOtherStore says that a name leads to another place than it did when the cluster first wrote there.
var ErrOtherStore = errors.New("this is not the place where the cluster has kept its objects")

// UUID returns the cluster's. It begins the keys of everything that the cluster writes to a store.
func (s *Stores) UUID(ctx context.Context) (string, error) {
	if uuid := s.uuid.Load(); uuid != nil {
		return *uuid, nil
	}
	item, err := s.env.Metadata.Get(ctx, metadata.UUIDKey)
	if err != nil || item.Version == 0 {
		return "", cmp.Or(err, errors.New("the bookies have not given the cluster its UUID yet"))
	}
	s.uuid.Store(new(string(item.Value)))
	return string(item.Value), nil
}

// Recognize returns a store to write to. The first call of a cluster leaves an object there, and every later one looks for it. So
// no message goes to a directory that only one broker has, to a volume that is not mounted, or to a bucket named by mistake.
func (s *Stores) Recognize(ctx context.Context, name string) (objectstore.Store, error) {
	store, err := s.Named(name)
	if err != nil {
		return nil, err
	}
	uuid, err := s.UUID(ctx)
	if err != nil {
		return nil, err
	}
	folder := "clusters/" + uuid + "/"
	token, err := s.token(ctx, name, func(token string) error { return archive.PutVerified(ctx, store, folder+token, []byte(uuid)) })
	if err != nil {
		return nil, err
	}
	_, err = objectstore.ReadAll(ctx, store, folder+token)
	if errors.Is(err, objectstore.ErrNotFound) {
		err = fmt.Errorf("%w: the store %q lacks %s. All brokers must reach the same place under that name", ErrOtherStore, name,
			folder+token)
		s.NoteFailure(name, err)
	}
	return store, err
}

// Used reports whether the cluster has ever written to a store.
func (s *Stores) Used(ctx context.Context, name string) (bool, error) {
	return s.env.Metadata.Has(ctx, keyOf(name))
}

func keyOf(name string) string { return metadata.StoresPrefix + metadata.Escape(name) }

// token returns the name of a store's mark. If it has none, put stores one.
func (s *Stores) token(ctx context.Context, name string, put func(token string) error) (string, error) {
	for {
		item, err := s.env.Metadata.Get(ctx, keyOf(name))
		if err != nil || item.Version != 0 {
			return string(item.Value), err
		}
		token := rand.Text()
		if err := put(token); err != nil {
			return "", err
		}
		_, err = s.env.Metadata.Commit(ctx, metadata.Txn{}.If(keyOf(name), 0).Then(metadata.Put(keyOf(name), []byte(token))))
		if !errors.Is(err, metastore.ErrConflict) {
			return token, err
		}
	}
}
