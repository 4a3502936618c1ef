package catalog

import (
	"strings"

	"geminga/pkg/broker/catalogrestore"
	"geminga/pkg/keyspace"
	"geminga/pkg/storage/metadata"
)

// State declares the records that say what exists, and the settings that are stored for the cluster.
func State() keyspace.Feature {
	return keyspace.Feature{
		Kinds: []keyspace.Kind{
			{Name: "addresses of clusters", Key: metadata.ClustersPrefix + "<cluster>", Owner: keyspace.Cluster},
			{
				Name: "settings", Key: metadata.SettingsPrefix + "<setting>", Owner: keyspace.Cluster,
				Format: metadata.FormatWithStoreState, NeedsFormat: func(item metadata.Item) bool { return IsDefaultRetention(item.Key) },
			},
			{
				Name: "tenants", Key: metadata.TenantsPrefix + "<tenant>", Owner: keyspace.Tenant,
				Restore: keyspace.ByFeature, Delete: keyspace.Tombstone,
			},
			{
				Name: "namespaces", Key: metadata.NamespacesPrefix + "<tenant>/<namespace>", Owner: keyspace.Namespace,
				Restore: keyspace.ByFeature, Delete: keyspace.Tombstone,
			},
			{
				Name: "policies of topics", Key: metadata.TopicPoliciesPrefix + "<tenant>/<namespace>/<domain>/<topic>", Owner: keyspace.Topic,
				Restore: keyspace.ByFeature,
			},
			{
				Name: "partitioned topics", Key: metadata.PartitionedPrefix + "<tenant>/<namespace>/<domain>/<topic>", Owner: keyspace.Topic,
				Restore: keyspace.WithTopic, Delete: keyspace.WithTopic,
			},
			{
				Name: "scalable topics", Key: metadata.ScalablePrefix + "<tenant>/<namespace>/<topic>", Owner: keyspace.Topic,
				Restore: keyspace.WithTopic, Delete: keyspace.WithTopic, Format: metadata.FormatWithDenials,
			},
		},
		Restore: catalogrestore.Steps,
	}
}

// IsDefaultRetention reports whether a key is that of a stored default retention. Older builds skip such a setting, and would delete
// messages by the retention in their own files.
func IsDefaultRetention(key string) bool {
	return strings.HasPrefix(key, metadata.SettingKey("defaultRetention"))
}
