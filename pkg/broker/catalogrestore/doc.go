// Package catalogrestore plans the catalog's part of a restore: tenants, namespaces, the policies of topics, and permissions.
//
//	records.go               what changes in tenants, namespaces and policies on the way into another cluster
//	grants.go                which of Pulsar's grants come back
//	acls.go, regions.go      which of Kafka's ACLs come back, and the denials that are written first
//
// A plan gives no role a permission that the backup lacks, or that the cluster is known to have revoked. What the backup or the
// cluster denies on a restored topic is denied under its new name too, from the first transaction on.
package catalogrestore
