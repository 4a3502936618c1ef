// Package authz decides what a role may do, by the rules of Pulsar's default authorization provider. It does no I/O:
// the broker supplies the stored grants. Whatever no rule allows is denied.
package authz
