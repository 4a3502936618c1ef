package packages

import (
	"context"
	"fmt"

	"geminga/pkg/keyspace"
	"geminga/pkg/storage/metadata"
)

// State declares the keys of packages.
func (s *Store) State() keyspace.Feature {
	return keyspace.Feature{
		Kinds: []keyspace.Kind{
			{
				Name: "packages", Key: metadata.PackagesPrefix + "<tenant>/<namespace>/<type>/<name>/<version>", Owner: keyspace.Namespace,
				Value: keyspace.File, Delete: keyspace.ByFeature,
				Describe: func(n []string) string { return fmt.Sprintf("%s://%s/%s/%s@%s", n[2], n[0], n[1], n[3], n[4]) },
			},
			{Name: "unfinished uploads of packages", Key: metadata.PackageUploadsPrefix + "<ledger>", Owner: keyspace.Installation},
		},
		Delete: func(ctx context.Context, owner keyspace.Path) error {
			if len(owner) != 2 { // a package can be uploaded only to a namespace that exists
				return nil
			}
			ns, err := owner.Namespace()
			if err != nil {
				return err
			}
			return s.DeleteNamespace(ctx, ns)
		},
	}
}
