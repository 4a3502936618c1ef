// Package stats reads the counters of all other parts of a broker, and of its open and closed topics. It turns them into metrics
// under Pulsar's names and into the answers of broker-stats. Nothing is measured for it on the path of a message but those
// counters, and one collection runs at a time.
package stats
