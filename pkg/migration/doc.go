// Package migration has what the migrations from Pulsar and from Kafka share: findings (findings.go), errors (errors.go), retries
// (retry.go), the detection of stalls (stall.go), and the progress that a command shows (activity.go). The commands are in
// pkg/cli/migrate. The packages in this folder do the work:
//
//	pulsarmove    migrates namespaces from Pulsar
//	verification  compares a Pulsar partition with its copy
//	kafkamove     migrates topics from Kafka, and rolls that back
//	kafkaclient   is the client with which kafkamove reaches both clusters
//	registrycopy  copies one schema registry into another
package migration
