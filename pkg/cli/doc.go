// Package cli is the command line, geminga. It knows brokers only as a client does, by the admin REST and the binary protocol,
// and links nothing of their core or storage. docs/guides/cli.md is its manual.
//
//	messages    produce, consume, tail
//	manage      topics, subscriptions, namespaces, tenants, permissions, schemas, contexts
//	policies    policies
//	groups      groups: Kafka's consumer groups
//	configs     configs: Kafka's configs of a topic
//	monitor     cluster status, top
//	doctor      doctor: the checklist for production, and bundles for bug reports
//	regions     clusters, replication
//	migrate     migrate: the move from a running Pulsar
//	brokers     the way to a cluster by the binary protocol
//	session     what commands share: flags, clients, names, completion, questions, exit codes
//	contexts    addresses and credentials, in the form of Pulsar's client.conf
//	terminal    tables, JSON and progress, with control characters made harmless
//	units       sizes, durations and times as people write them
//
// Results go to standard output; questions, progress, warnings and errors go to standard error.
package cli
