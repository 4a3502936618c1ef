// Package stores tests offloading and backups with real processes. The object store is a directory, or with -weed a SeaweedFS that
// speaks S3, in a network namespace of its own.
package stores
