package groupoffsets

import (
	"geminga/pkg/keyspace"
	"geminga/pkg/storage/metadata"
)

// State declares what is stored of Kafka groups. It is in backups also while no broker has a Kafka listener.
func State() keyspace.Feature {
	return keyspace.Feature{Kinds: []keyspace.Kind{
		{
			Name: "Kafka groups", Key: metadata.GroupLogsPrefix + "<number>", Owner: keyspace.Cluster,
			Value: keyspace.StateLog, Stage: keyspace.Positions,
			Describe: func(names []string) string { return "log " + names[0] + " of Kafka's groups" },
		},
		// The copies lag behind the groups' logs. Read in the same stage, they keep at least the messages that the groups need.
		{Name: "copies of the offsets of Kafka groups", Key: Prefix + "...", Owner: keyspace.Cluster, Stage: keyspace.Positions},
	}}
}
