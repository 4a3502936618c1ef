package naming

import "strings"

// replicatorPrefix is Pulsar's default of the setting of that name.
const replicatorPrefix = "pulsar.repl."

// ChangeEventsTopic is the topic in each namespace through which Pulsar's clusters share global topic policies.
const ChangeEventsTopic = "__change_events"

// ReplicatorSubscription names the subscription that holds the backlog for another cluster.
func ReplicatorSubscription(cluster string) string { return replicatorPrefix + cluster }

// NameTaken is appended to a ReplicatorSubscription while consumers have one of that name, which older builds allowed. No
// cluster's name has it.
const NameTaken = "~"

// ClusterOfSubscription is the reverse of ReplicatorSubscription.
func ClusterOfSubscription(subscription string) (cluster string, ok bool) {
	cluster, ok = strings.CutPrefix(subscription, replicatorPrefix)
	return strings.TrimRight(cluster, NameTaken), ok
}

// ReplicatorProducer names the producer by which one cluster writes to another.
func ReplicatorProducer(from, to string) string { return replicatorPrefix + from + "-->" + to }

// ClustersOfProducer is the reverse of ReplicatorProducer. Older Pulsars leave to out.
func ClustersOfProducer(producer string) (from, to string, ok bool) {
	clusters, ok := strings.CutPrefix(producer, replicatorPrefix)
	from, to, _ = strings.Cut(clusters, "-->")
	return from, to, ok && from != ""
}
