package access

import (
	"context"

	"geminga/pkg/keyspace"
	"geminga/pkg/storage/metadata"
)

// State declares the keys of ACLs, users and quotas. Package catalogrestore restores them together with the grants, so that no
// role gains a permission. The ACLs on the topics of a tenant are deleted with that tenant.
func (s *Store) State() keyspace.Feature {
	kind := func(name, key string) keyspace.Kind {
		return keyspace.Kind{Name: name, Key: key, Owner: keyspace.Cluster, Restore: keyspace.ByFeature}
	}
	acls := kind("ACLs", metadata.ACLsPrefix+"<hash>")
	acls.Delete, acls.Format, acls.NeedsFormat = keyspace.ByFeature, metadata.FormatWithDenials, mayDeny
	return keyspace.Feature{
		Kinds: []keyspace.Kind{
			acls, kind("users", UsersPrefix+"<hash>"), kind("quotas", quotasPrefix+"<hash>"),
			kind("owners in access", marksPrefix+"<kind>/<hash>"),
			kind("counters of changes to access", metadata.AccessPrefix+"<counter>"),
		},
		Delete: func(ctx context.Context, owner keyspace.Path) error {
			if len(owner) != 1 {
				return nil
			}
			return s.DeleteTenant(ctx, owner[0])
		},
	}
}

// mayDeny is also true of an ACL that this build cannot read.
func mayDeny(item metadata.Item) bool {
	b, err := DecodeACL(item)
	return err != nil || isDenial(b)
}
