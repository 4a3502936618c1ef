// Package topicstats has what operators see of topics, subscriptions and their clients, in the form of Pulsar's REST API, and
// merges the stats of partitions. Packages topic and subscription fill them in. Metrics has the counters that all topics of a
// broker share.
package topicstats
