// Package access stores the cluster's ACLs, users and quotas in the metadata, one key each. Every broker watches all of them and
// decides from its copy.
//
// Each change also raises one counter, on the condition that nobody else has. So changes have one order and limits are exact, and
// one read tells a broker whether its copy is current: see Store.CatchUp.
package access
