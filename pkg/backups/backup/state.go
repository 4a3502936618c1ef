package backup

import (
	"geminga/pkg/keyspace"
	"geminga/pkg/storage/metadata"
)

// State declares what backups and object stores keep in the metadata. None of it is backed up: it describes this installation.
func State() keyspace.Feature {
	return keyspace.Feature{Kinds: []keyspace.Kind{
		// The lease, the jobs, the status, and which backups and stores this history of the cluster has used.
		{Name: "records of backups", Key: metadata.BackupPrefix + "...", Owner: keyspace.Installation},
		// The value names the object by which brokers recognize the store.
		{Name: "identities of object stores", Key: metadata.StoresPrefix + "<store>", Owner: keyspace.Installation},
	}}
}
