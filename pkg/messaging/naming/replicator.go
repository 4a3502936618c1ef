package naming

import "strings"

// replicatorPrefix is Pulsar's default of the setting of that name.
const replicatorPrefix = "pulsar.repl."

// ChangeEventsTopic is the topic in each namespace through which Pulsar's clusters share global topic policies.
const ChangeEventsTopic = "__change_events"

// ReplicatorSubscription names the subscription that holds the backlog for another cluster.
func ReplicatorSubscription(cluster string) string { return replicatorPrefix + cluster }

// ClusterOfSubscription is the reverse of ReplicatorSubscription.
func ClusterOfSubscription(subscription string) (cluster string, ok bool) {
	return strings.CutPrefix(subscription, replicatorPrefix)
}

// ReplicatorProducer names the producer by which one cluster writes to another.
func ReplicatorProducer(from, to string) string { return replicatorPrefix + from + "-->" + to }

// ClustersOfProducer is the reverse of ReplicatorProducer. Older Pulsars leave to out.
func ClustersOfProducer(producer string) (from, to string, ok bool) {
	clusters, ok := strings.CutPrefix(producer, replicatorPrefix)
	from, to, _ = strings.Cut(clusters, "-->")
	return from, to, ok && from != ""
}
