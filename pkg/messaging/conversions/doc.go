// Package conversions lets the Kafka consumers of a partition share the batches that Pulsar's entries were converted to.
package conversions
