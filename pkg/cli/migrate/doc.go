// Package migrate has the commands that move a running Pulsar or Kafka to a Geminga: plan, copy, status, verify, switch, finish
// and cancel. It reads the flags, turns contexts and files into the ways to both clusters, and prints. pkg/remote/migration does
// the work for Pulsar and pkg/remote/kafkamove for Kafka. docs/operating/migrating.md is the guide.
package migrate
