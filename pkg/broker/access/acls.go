package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/acl"
	"geminga/pkg/storage/metadata"
)

// ErrUnreadable says that nothing can be decided, since the ACL that this build cannot read may be a denial.
var ErrUnreadable = errors.New("an ACL is damaged or of a newer build, so only superusers are served; the broker's log names it")

func aclKey(b acl.Binding) string {
	return keyOf(metadata.ACLsPrefix,
		b.ResourceType.String(), b.PatternType.String(), b.Name, b.Principal, b.Host, b.Operation.String(), b.Permission.String())
}

// PutACL returns the operation that stores a binding. Its transaction must also raise CounterKey.
func PutACL(b acl.Binding) metadata.Operation { return put(aclKey(b), b) }

// DecodeACL reads a record below metadata.ACLsPrefix. It refuses one that is damaged or of a newer build.
func DecodeACL(item metadata.Item) (acl.Binding, error) {
	var b acl.Binding
	if err := decode(item, &b); err != nil {
		return acl.Binding{}, err
	}
	return b, b.Validate()
}

func (s *Store) applyACLLocked(item metadata.Item) error {
	s.revocations.Add(1)
	s.mu.acls.Remove(s.mu.aclsByKey[item.Key])
	delete(s.mu.aclsByKey, item.Key)
	delete(s.mu.unreadable, item.Key)
	if item.Version == 0 {
		return nil
	}
	b, err := DecodeACL(item)
	if err != nil {
		s.mu.unreadable[item.Key] = true
		return err
	}
	s.mu.aclsByKey[item.Key] = b
	s.mu.acls.Add(b)
	return nil
}

// Home returns the namespace of the topics that ACLs name without one.
func (s *Store) Home() naming.NamespaceName { return s.opts.Home }

// WithACLs calls read under a lock, so read must not block or keep the set.
func (s *Store) WithACLs(read func(*acl.Set)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	read(s.mu.acls)
}

// ACLs returns the bindings that are wanted, sorted.
func (s *Store) ACLs(ctx context.Context, wanted func(acl.Binding) bool) ([]acl.Binding, error) {
	if err := s.meta.Retry(ctx, s.CatchUp); err != nil {
		return nil, err
	}
	var found []acl.Binding
	s.WithACLs(func(set *acl.Set) { found = slices.AppendSeq(make([]acl.Binding, 0, set.Len()), set.All()) })
	found = slices.DeleteFunc(found, func(b acl.Binding) bool { return !wanted(b) })
	slices.SortFunc(found, acl.Compare)
	return found, nil
}

// denialsFirst returns each binding once. A large change takes several transactions, and no Allow must be without its Deny
// between them.
func denialsFirst(bindings []acl.Binding) []acl.Binding {
	return slices.Compact(slices.SortedFunc(slices.Values(bindings), func(a, b acl.Binding) int {
		return cmp.Or(cmp.Compare(a.Permission, b.Permission), acl.Compare(a, b))
	}))
}

func isDenial(b acl.Binding) bool { return b.Permission == acl.Deny }

// setFormat locks older builds out for as long as there is a denial.
func (s *Store) setFormat(ctx context.Context, format int) ([]metadata.Operation, error) {
	cluster, err := s.meta.Get(ctx, metadata.ClusterKey)
	return metadata.SetFormat(cluster, format), err
}

// lowerFormat lets older builds in again, unless denials are left, or other keys that those would misread.
func (s *Store) lowerFormat(ctx context.Context, denials int) ([]metadata.Operation, error) {
	if denials > 0 || !s.usable.Load() {
		return nil, nil
	}
	format, err := s.state.FormatInUse(ctx, s.meta, metadata.ACLsPrefix)
	if err != nil || format > metadata.FirstFormat {
		return nil, err
	}
	return s.setFormat(ctx, format)
}

// RaiseFormat adds to a transaction what locks older builds out, if its keys need that. It also makes a change start over that was
// about to let them in.
func (s *Store) RaiseFormat(ctx context.Context, txn metadata.Txn) (metadata.Txn, error) {
	format := s.state.FormatOf(txn.Ops)
	if format == metadata.FirstFormat {
		return txn, nil
	}
	cluster, err := s.meta.Get(ctx, metadata.ClusterKey)
	return txn.If(metadata.ClusterKey, cluster.Version).Then(metadata.SetFormat(cluster, format)...).Then(metadata.Add(CounterKey, 1)), err
}

// LowerFormat is called when a key has been deleted that needed a higher format.
func (s *Store) LowerFormat(ctx context.Context) error {
	return s.change(ctx, func() ([]metadata.Operation, error) {
		var denials int
		s.WithACLs(func(set *acl.Set) { denials = set.Denials() })
		return s.lowerFormat(ctx, denials)
	})
}

func (s *Store) checkBrokersRead(b acl.Binding) error {
	if b.ResourceType != acl.Subject || s.opts.WithoutSubjects == nil {
		return nil
	}
	if older := s.opts.WithoutSubjects(); len(older) > 0 {
		return fmt.Errorf("%w (%s)", ErrOlderBroker, older[0])
	}
	return nil
}

// CreateACLs stores none if one is invalid or they are too many. That a binding exists is no error.
func (s *Store) CreateACLs(ctx context.Context, bindings []acl.Binding) error {
	for _, b := range bindings {
		if err := cmp.Or(b.Validate(), s.checkBrokersRead(b)); err != nil {
			return err
		}
	}
	return s.change(ctx, func() (ops []metadata.Operation, err error) {
		missing, stored := denialsFirst(bindings), 0
		s.WithACLs(func(set *acl.Set) { missing, stored = slices.DeleteFunc(missing, set.Has), set.Len() })
		if len(missing) > 0 && stored+len(missing) > MaxRecords {
			return nil, ErrTooMany
		}
		if slices.ContainsFunc(missing, isDenial) {
			ops, err = s.setFormat(ctx, metadata.FormatWithDenials)
		}
		for _, b := range missing {
			ops = append(ops, PutACL(b))
		}
		return ops, err
	})
}

// DeleteACLs returns those of the bindings that existed, sorted.
func (s *Store) DeleteACLs(ctx context.Context, bindings []acl.Binding) ([]acl.Binding, error) {
	existed := map[acl.Binding]bool{}
	err := s.change(ctx, func() (ops []metadata.Operation, _ error) {
		stored, denials := denialsFirst(bindings), 0
		s.WithACLs(func(set *acl.Set) {
			stored, denials = slices.DeleteFunc(stored, func(b acl.Binding) bool { return !set.Has(b) }), set.Denials()
		})
		for _, b := range slices.Backward(stored) {
			existed[b] = true
			ops = append(ops, metadata.Delete(aclKey(b)))
			if isDenial(b) {
				denials--
			}
		}
		lower, err := s.lowerFormat(ctx, denials)
		return append(ops, lower...), err
	})
	return slices.SortedFunc(maps.Keys(existed), acl.Compare), err
}

// DeleteTenant removes the ACLs on a tenant's topics: a later tenant of that name may belong to somebody else.
func (s *Store) DeleteTenant(ctx context.Context, tenant string) error {
	found, err := s.ACLs(ctx, func(b acl.Binding) bool { return b.Reaches(naming.NamespaceName{Tenant: tenant}, s.opts.Home) })
	if len(found) > 0 {
		_, err = s.DeleteACLs(ctx, found)
	}
	return err
}
