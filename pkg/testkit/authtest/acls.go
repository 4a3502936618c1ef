package authtest

import (
	"cmp"
	"strings"
	"testing"

	"geminga/pkg/security/acl"
)

// ACLs reads lines such as "allow alice read topic orders", which may end with a host. A name that ends with … is a prefix.
func ACLs(t testing.TB, lines ...string) (all []acl.Binding) {
	t.Helper()
	for _, line := range lines {
		f := append(strings.Fields(line), acl.Wildcard)
		b := acl.Binding{Pattern: acl.Pattern{PatternType: acl.Literal, Name: f[4]}, Principal: acl.UserPrefix + f[1], Host: f[5]}
		if prefix, ok := strings.CutSuffix(b.Name, "…"); ok {
			b.PatternType, b.Name = acl.Prefixed, prefix
		}
		err := cmp.Or(b.Permission.UnmarshalText([]byte(f[0])), b.Operation.UnmarshalText([]byte(f[2])),
			b.ResourceType.UnmarshalText([]byte(f[3])))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b)
	}
	return all
}
