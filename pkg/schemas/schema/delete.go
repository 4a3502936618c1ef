package schema

import (
	"context"
	"errors"
	"slices"
	"time"

	"geminga/pkg/storage/metadata"
)

// Delete removes all versions of a topic's schema. The deletion takes a version number, which Delete returns, and the
// next schema gets the one after it. With force nothing of the topic is kept, numbers start at 0 again, and the
// result is -1. Forced on a topic that has no schema, it is one read.
func (r *Registry) Delete(ctx context.Context, id ID, force bool) (_ int64, err error) {
	defer r.ended(id, RequestDelete, time.Now(), &err)
	version, err := r.markDeleted(ctx, id, force)
	if err != nil || version < 0 {
		return version, err
	}
	if force {
		version = -1
	}
	return withHead(ctx, r, id, func(h head) (int64, error) {
		if h.Live() { // the registration of the new schema has already swept
			return version, nil
		}
		if err := r.sweep(ctx, h.Series); err != nil || h.Next > 0 {
			return version, err
		}
		return version, r.commit(ctx, metadata.Txn{}.If(h.key, h.revision).Then(metadata.Delete(h.key)))
	})
}

// markDeleted ends all live versions with one write of the head.
func (r *Registry) markDeleted(ctx context.Context, id ID, force bool) (int64, error) {
	var tried *head // the head that an unanswered commit tried to replace
	return withHead(ctx, r, id, func(h head) (int64, error) {
		// If that commit was applied, another would take a second number, or delete a schema registered since.
		if tried != nil && (h.Series != tried.Series || !force && h.First != tried.First) {
			return tried.Next, nil
		}
		if force && h.revision == 0 {
			return -1, nil
		}
		deleted := h
		deleted.Next++
		if force {
			deleted.Next = 0
		}
		deleted.First = deleted.Next
		err := r.commit(ctx, deleted.save())
		if errors.Is(err, errUncertain) {
			tried = &h
		}
		return h.Next, err
	})
}

// sweep removes the keys of a deleted series. It needs no conditions, because nobody writes to that series again.
func (r *Registry) sweep(ctx context.Context, series string) error {
	if series == "" {
		return nil
	}
	index, err := await(ctx, r.store.List, metadata.SchemaFingerprintPrefix(series))
	if err != nil {
		return err
	}
	for items := range slices.Chunk(index, metadata.MaxTxnParts/2) {
		var txn metadata.Txn
		for _, item := range items {
			version, err := decodeVersion(item)
			if err != nil {
				return err
			}
			txn.Ops = append(txn.Ops, metadata.Delete(item.Key), metadata.Delete(metadata.SchemaVersionKey(series, version)))
		}
		if err := r.commit(ctx, txn); err != nil {
			return err
		}
	}
	return nil
}
