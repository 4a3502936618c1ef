package cli

import (
	"strings"
	"testing"

	"geminga/integration/internal/testkit"
)

// guarded are the settings of a broker with authorization, to which clients without credentials are superusers.
func guarded() []string {
	return []string{
		"authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=root", "anonymousUserRole=root",
		"authenticationProviders=AuthenticationProviderToken", "tokenSecretKey=data:;base64," + strings.Repeat("c2Vj", 11),
	}
}

func TestACLsUsersAndQuotasByTheManualAndFromABackup(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	source := startWithStore(t, objects, guarded()...)
	source.follow(stepsOf(t, "operating/acls.md", 5))
	source.run(0, "\uFEFFpass wörd\r\n", "users", "set", "billing", "-")
	source.ok("produce", "orders", "one")
	source.ok("acls", "deny", "*", "write", "--topic", "public/default/or", "--prefix")
	source.fails(2, "name a resource", "acls", "allow", "billing", "read")
	source.fails(2, "the operations on a group", "acls", "allow", "billing", "write", "--group", "g")
	source.fails(2, "use --prefix without *", "acls", "deny", "billing", "read", "--topic", "ord*")
	source.fails(2, "use --prefix without *", "acls", "deny", "billing", "read", "--topic", "*", "--prefix")
	source.fails(2, "control character", "acls", "deny", "billing\r", "read", "--topic", "orders")
	source.shows("ROLE …\nbob deny read topic shop/eu/pay …", "-n", "shop/eu", "acls", "deny", "bob", "read", "--topic", "pay")
	source.prints("Deleted 1 ACL.\n", "-n", "shop/eu", "acls", "delete", "bob", "--topic", "pay", "--yes")
	source.fails(3, "no such ACL", "acls", "delete", "counts", "--topic", "counts-", "--yes")
	source.prints("Deleted 1 ACL.\n", "acls", "delete", "counts", "--topic", "counts-", "--prefix", "--yes")

	b := startWithStore(t, objects, guarded()...)
	b.ok("restore", decoded[backup](source.user, "backup").ID)
	b.shows("ROLE …\nbilling … orders …\n* … public/default/or …", "acls", "list", "--topic", "orders")
	b.shows("ROLE …\nbilling - none 10MiB/s", "quotas", "list")
	b.fails(4, "is refused by an ACL", "acls", "check", "billing", "write", "--topic", "orders")
	b.run(0, "pass wörd", "contexts", "add", "billing", "--url", "http://"+b.proc.HTTP, "--user", "billing", "--password-file", "-")
	b.prints("one\n", "tail", "orders", "--context", "billing")
	b.fails(4, "is refused by an ACL", "produce", "orders", "two", "--context", "billing")
}

func TestARestoredTenantKeepsItsDenials(t *testing.T) {
	t.Parallel()
	b := startWithStore(t, t.TempDir(), append(guarded(), "forceDeleteTenantAllowed=true", "forceDeleteNamespaceAllowed=true")...)
	b.ok("tenants", "create", "hr")
	b.ok("namespaces", "create", "hr/x")
	b.ok("produce", "hr/x/salaries", "secret")
	b.ok("produce", "hr/x/menu", "soup")
	b.ok("permissions", "grant", "hr/x", "intern", "consume")
	b.ok("acls", "deny", "intern", "read", "--topic", "hr/x/salaries")
	b.run(0, "password", "users", "set", "intern", "-")
	id := decoded[backup](b.user, "backup").ID
	b.ok("tenants", "delete", "hr", "--recursive", "--yes")

	testkit.WantLine(t, b.ok("restore", id, "--tenant", "hr"), `stays denied: deny read on the topic "hr/x/salaries"`)
	b.ok("restore", id, "--namespace", "hr/x", "--as", "hr/copy")
	b.run(0, "password", "contexts", "add", "intern", "--url", "http://"+b.proc.HTTP, "--user", "intern", "--password-file", "-")
	for _, namespace := range []string{"hr/x", "hr/copy"} {
		b.prints("soup\n", "tail", namespace+"/menu", "--context", "intern")
		b.fails(4, "is refused by an ACL", "tail", namespace+"/salaries", "--context", "intern")
	}
}
