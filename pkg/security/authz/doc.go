// Package authz decides what a role may do, by the rules of Pulsar's default authorization provider. It does no I/O:
// the broker supplies the stored grants. Whatever no rule allows is denied.
//
// Each command (broker/commands.go) and each route (admin/routes.go) has a Need. A Request adds the tenant, namespace, topic and
// subscription that the caller names. Rules.Check then asks, in this order:
//
//  1. Is the role a superuser, or an admin of the tenant?
//  2. Has it been granted the action on the namespace or on the topic?
//  3. May it use the subscription, by the subscription's roles and by subscriptionAuthMode? The compactor's is for admins only.
//
// docs/operating/authorization.md is the manual.
package authz
