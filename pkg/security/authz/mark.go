package authz

import (
	"geminga/pkg/security/acl"
	"geminga/pkg/security/quota"
)

// Mark says which owner has created an ACL, a user or a quota with geminga apply. Exactly one of the three is set.
type Mark struct {
	Owner string       `json:"owner"`
	ACL   acl.Binding  `json:"acl,omitzero"`
	User  string       `json:"user,omitempty"`
	Quota quota.Entity `json:"quota,omitzero"`
}
