package access

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metadata"
)

// marksPrefix begins the keys that say which owner has created a record. They are keys of their own, because older builds refuse a
// record with an unknown field.
const marksPrefix = metadata.AccessPrefix + "declared/"

type ownerKey struct{}

// WithOwner returns a context in which the ACLs, users and quotas that are created get the mark of an owner.
func WithOwner(ctx context.Context, owner string) context.Context {
	return context.WithValue(ctx, ownerKey{}, owner)
}

func markKey(record string) string {
	return marksPrefix + strings.TrimPrefix(record, metadata.AccessPrefix)
}

// MarkedKey returns the key of the record that a mark is about, and false if key is not that of a mark.
func MarkedKey(key string) (string, bool) {
	rest, ok := strings.CutPrefix(key, marksPrefix)
	return metadata.AccessPrefix + rest, ok
}

// markOf returns the mark, without an owner, for the record that an operation writes or deletes. It is false for other keys.
func markOf(op metadata.Operation) (m authz.Mark, isRecord bool) {
	var user User
	var identity any
	switch {
	case strings.HasPrefix(op.Key, metadata.ACLsPrefix):
		identity = &m.ACL
	case strings.HasPrefix(op.Key, UsersPrefix):
		identity = &user
	case strings.HasPrefix(op.Key, quotasPrefix):
		identity = &m.Quota
	default:
		return m, false
	}
	_ = json.Unmarshal(op.Value, identity) // a deletion has no value
	m.User = user.Name
	return m, true
}

// markChanges returns what keeps the marks true when ops are committed: a mark is made and deleted with its record.
func (s *Store) markChanges(ctx context.Context, ops []metadata.Operation) (changes []metadata.Operation, err error) {
	owner, _ := ctx.Value(ownerKey{}).(string)
	for _, op := range ops {
		mark, isRecord := markOf(op)
		exists := false
		if isRecord && op.Kind == metadata.OpPut && !strings.HasPrefix(op.Key, metadata.ACLsPrefix) { // ACLs are never replaced
			if exists, err = s.meta.Has(ctx, op.Key); err != nil {
				return nil, err
			}
		}
		switch {
		case !isRecord || exists:
		case op.Kind == metadata.OpPut && owner != "":
			mark.Owner = owner
			changes = append(changes, put(markKey(op.Key), mark))
		default:
			changes = append(changes, metadata.Delete(markKey(op.Key)))
		}
	}
	return changes, nil
}

// Marks returns those of all owners.
func (s *Store) Marks(ctx context.Context) ([]authz.Mark, error) {
	items, err := s.meta.List(ctx, marksPrefix)
	marks := make([]authz.Mark, len(items))
	for i, item := range items {
		if err := json.Unmarshal(item.Value, &marks[i]); err != nil {
			return nil, fmt.Errorf("%s: %w", item.Key, err)
		}
	}
	return marks, err
}

// TakeOver gives a record that has a mark to the owner in m. A record that was made by hand stays without a mark.
func (s *Store) TakeOver(ctx context.Context, m authz.Mark) error {
	key := markKey(aclKey(m.ACL))
	if m.User != "" {
		key = markKey(keyOf(UsersPrefix, m.User))
	} else if m.Quota.User+m.Quota.ClientID != "" {
		key = markKey(keyOf(quotasPrefix, m.Quota.User, m.Quota.ClientID))
	}
	return s.change(ctx, func() ([]metadata.Operation, error) {
		if marked, err := s.meta.Has(ctx, key); err != nil || !marked {
			return nil, err
		}
		return []metadata.Operation{put(key, m)}, nil
	})
}

// HasPassword reports whether a user logs in with a password by every mechanism that it has.
func (s *Store) HasPassword(ctx context.Context, name, password string) (bool, error) {
	if err := s.meta.Retry(ctx, s.CatchUp); err != nil {
		return false, err
	}
	u, _ := s.user(name)
	for _, c := range u.Credentials {
		if !c.Fits(password) {
			return false, nil
		}
	}
	return len(u.Credentials) > 0, nil
}
