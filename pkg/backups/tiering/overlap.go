package tiering

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/objectstore"
)

// ErrSamePlace refuses a move after which deleting the old store would delete the new one too.
var ErrSamePlace = errors.New("the new store is not separate from the old one")

// CheckSeparate returns ErrSamePlace if the store to lies in the store from. With probe it also writes an object to find out, since
// two addresses may lead to one place.
func (s *Stores) CheckSeparate(ctx context.Context, from, to string, probe bool) error {
	old, target := s.find(from), s.find(to)
	if old == nil || target == nil {
		return nil
	}
	if old.named.Address.Contains(target.named.Address) {
		return fmt.Errorf("%w: %s is in %s", ErrSamePlace, target.named.Address, old.named.Address)
	}
	if !probe {
		return nil
	}
	key := "probe-" + rand.Text()
	if err := archive.PutVerified(ctx, target, key, nil); err != nil {
		return err
	}
	_, err := objectstore.ReadAll(ctx, old, key)
	switch {
	case err == nil:
		err = fmt.Errorf("%w: what is written to %q appears in %q", ErrSamePlace, to, from)
	case errors.Is(err, objectstore.ErrNotFound):
		err = nil
	}
	return errors.Join(err, target.Delete(ctx, key))
}

// SameBucket reports whether the settings put two stores into one bucket.
func (s *Stores) SameBucket(a, b string) bool {
	x, y := s.find(a), s.find(b)
	return x != nil && y != nil && x.named.Address.SameBucket(y.named.Address)
}

// Overlap reports whether the settings put one of two stores into the other.
func (s *Stores) Overlap(a, b string) bool {
	x, y := s.find(a), s.find(b)
	return x != nil && y != nil && (x.named.Address.Contains(y.named.Address) || y.named.Address.Contains(x.named.Address))
}
