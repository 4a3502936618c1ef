// Package conversions lets the Kafka consumers of a partition share the batches that Pulsar's entries were converted to.
//
// Groups that follow the same partition ask for an entry within moments of each other. So the cache is small and forgets after
// seconds, and a consumer that is further behind converts the entry again.
package conversions
