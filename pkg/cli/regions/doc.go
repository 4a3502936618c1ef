// Package regions has the commands for geo-replication: clusters registers the other clusters, and replication says what is sent
// to them and shows how that goes. docs/operating/replication.md uses both.
//
// No command prints the credentials in a cluster's record.
package regions
