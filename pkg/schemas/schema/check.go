package schema

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/messaging/policy"
)

// CheckConsumer says whether a consumer with the schema s may subscribe. It is ErrNotFound if the topic has no schema.
func (r *Registry) CheckConsumer(ctx context.Context, id ID, s Schema, strategy policy.SchemaStrategy) (err error) {
	defer r.ended(id, RequestCheck, time.Now(), &err)
	if err := s.checkLimits(); err != nil {
		return err
	}
	_, err = withHead(ctx, r, id, func(h head) (any, error) {
		if !h.Live() {
			return nil, ErrNotFound
		}
		return nil, r.check(ctx, h, hash(s), consumerRule(strategy))
	})
	return err
}

// CheckUpdate returns the error that Register would, and changes nothing.
func (r *Registry) CheckUpdate(ctx context.Context, id ID, s Schema, strategy policy.SchemaStrategy) error {
	return r.checkUpdate(ctx, id, s.withoutOrigin(), strategy, r.peer)
}

// CheckStrategy is CheckUpdate for the peer, which applies its own rules itself.
func (r *Registry) CheckStrategy(ctx context.Context, id ID, s Schema, strategy policy.SchemaStrategy) error {
	return r.checkUpdate(ctx, id, s, strategy, nil)
}

func (r *Registry) checkUpdate(ctx context.Context, id ID, s Schema, strategy policy.SchemaStrategy, peer Peer) (err error) {
	defer r.ended(id, RequestCheck, time.Now(), &err)
	c, err := r.validate(ctx, s)
	if err != nil {
		return err
	}
	_, err = withHead(ctx, r, id, func(h head) (any, error) {
		switch _, err := r.admit(ctx, h, c, admission{id, strategy, peer}); {
		case !errors.Is(err, ErrNotFound):
			return nil, err
		case peer == nil:
			return nil, nil
		}
		return nil, peer.CheckAdding(ctx, id, s, !h.Live())
	})
	return err
}

// candidate is a valid schema. It does not hold its definition, so callers that wait take little memory.
type candidate struct {
	hashed
	fingerprint string
}

func (r *Registry) validate(ctx context.Context, s Schema) (candidate, error) {
	if err := s.checkLimits(); err != nil {
		return candidate{}, err
	}
	h := hash(s)
	fingerprint, err := r.fingerprints.Get(ctx, h.digest, func() (string, int, error) {
		if err := r.workers.acquire(ctx); err != nil {
			return "", 0, err
		}
		defer r.workers.release()
		d, err := r.definition(ctx, h)
		if err != nil {
			return "", 0, err
		}
		return d.fingerprint, 0, nil
	})
	return candidate{h, fingerprint}, err
}

// parsed holds the error too, because clients bring a malformed schema again and again.
type parsed struct {
	definition *definition
	err        error
}

// definition parses s, unless it is in the cache. The caller is one of the workers.
func (r *Registry) definition(ctx context.Context, s hashed) (*definition, error) {
	p, err := r.definitions.Get(ctx, s.digest, func() (parsed, int, error) {
		d, err := parse(s.Schema, 0)
		if err != nil {
			err = fmt.Errorf("%w: %s: %w", ErrInvalid, s.Type, err)
			return parsed{err: err}, len(err.Error()), nil
		}
		return parsed{definition: d}, d.footprint, nil
	})
	if err != nil {
		return nil, err
	}
	return p.definition, p.err
}

// checkKey is all that the result of a compatibility check depends on.
type checkKey struct {
	series string
	next   int64
	schema digest
	rule   rule
}

type verdict struct{ refusal error }

// check says why the rule does not allow s beside the live versions, or nil.
func (r *Registry) check(ctx context.Context, h head, s hashed, rule rule) error {
	if !h.Live() || rule.strategy == policy.SchemaAlwaysCompatible {
		return nil
	}
	if rule.strategy == policy.SchemaAlwaysIncompatible {
		return fmt.Errorf("%w: the strategy is %s", ErrIncompatible, rule.strategy)
	}
	v, err := r.verdicts.Get(ctx, checkKey{h.Series, h.Next, s.digest, rule}, func() (verdict, int, error) {
		err := r.compare(ctx, h, h.Next-1, s, rule)
		for version := h.Next - 2; err == nil && rule.transitive && version >= h.First; version-- {
			err = r.compare(ctx, h, version, s, rule)
		}
		if errors.Is(err, ErrIncompatible) || errors.Is(err, ErrInvalid) {
			return verdict{err}, len(err.Error()), nil
		}
		return verdict{}, 0, err
	})
	if err != nil {
		return err
	}
	return v.refusal
}

func (r *Registry) compare(ctx context.Context, h head, version int64, s hashed, rule rule) error {
	rec, err := r.record(ctx, h, version)
	if err != nil || rec.digest == s.digest {
		return err
	}
	if err := r.workers.acquire(ctx); err != nil {
		return err
	}
	defer r.workers.release()
	d, err := r.definition(ctx, s)
	if err != nil {
		return err
	}
	old, err := r.definition(ctx, rec.hashed)
	if err != nil {
		return err
	}
	if err = d.follows(old, rule); err == nil {
		return nil
	}
	kind := ErrIncompatible
	if errors.Is(err, errTooComplex) {
		kind = ErrInvalid
	}
	return fmt.Errorf("%w: strategy %s, against version %d: %w", kind, rule.strategy, version, err)
}
