// Package migrate has the commands that move a running Pulsar or Kafka to a Geminga: plan, copy, status, verify, switch, finish,
// cancel and rollback. It reads the flags, turns contexts and files into the ways to both clusters, and prints. The packages in
// pkg/migration do the work. The guides are docs/operating/migrating-from-pulsar.md and
// migrating-from-kafka.md.
package migrate
