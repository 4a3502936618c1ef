package access

import (
	"context"
	"maps"

	"geminga/pkg/observe/audit"
	"geminga/pkg/security/quota"
	"geminga/pkg/storage/metadata"
)

func (s *Store) applyQuota(item metadata.Item) error {
	if item.Version == 0 {
		s.Limiter.Set(quota.Quota{Entity: s.quotas[item.Key]})
		delete(s.quotas, item.Key)
		return nil
	}
	var q quota.Quota
	if err := decode(item, &q); err != nil {
		return err
	}
	s.quotas[item.Key] = q.Entity
	s.Limiter.Set(q)
	return nil
}

// Quotas returns all, sorted.
func (s *Store) Quotas(ctx context.Context) ([]quota.Quota, error) {
	if err := s.meta.Retry(ctx, s.CatchUp); err != nil {
		return nil, err
	}
	return s.Limiter.All(), nil
}

// ChangeQuota makes all of a change or nothing.
func (s *Store) ChangeQuota(ctx context.Context, c quota.Change) error {
	if err := c.Validate(); err != nil {
		return err
	}
	var change audit.Change
	err := s.change(ctx, func() ([]metadata.Operation, error) {
		q := s.Limiter.Of(c.Entity)
		before := maps.Clone(q.Rates)
		isNew := len(q.Rates) == 0
		for key, rate := range c.Rates {
			delete(q.Rates, key)
			if rate != nil {
				q.Rates[key] = *rate
			}
		}
		change = audit.Difference(c.Entity.Resource(), before, q.Rates)
		switch key := keyOf(quotasPrefix, c.User, c.ClientID); {
		case len(q.Rates) == 0:
			return []metadata.Operation{metadata.Delete(key)}, nil
		case isNew && s.Limiter.Len() >= MaxRecords:
			return nil, ErrTooMany
		default:
			return []metadata.Operation{put(key, q)}, nil
		}
	})
	if err == nil {
		audit.NoteChange(ctx, change)
	}
	return err
}
