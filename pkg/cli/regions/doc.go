// Package regions has the commands for geo-replication: clusters, which registers the others, and replication.
package regions
