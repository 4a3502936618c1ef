// Package migration moves namespaces from a running Pulsar to a Geminga by the admin REST of both. Pulsar's replicators send
// the messages, except those that only compaction has kept (keys.go, entries.go). docs/migrating.md is the guide, and pkg/cli/migrate
// has the commands.
//
//	Plan     reads both clusters                                                    survey.go, plan.go
//	Copy     tenants, namespaces, topics, schemas, subscriptions; then the link     copy.go, policies.go, link.go
//	Update   what has appeared since, and the positions of subscriptions            copy.go
//	Status   what is under way                                                      status.go
//	Finish   takes the link down, and puts Pulsar's policies in force on Geminga    finish.go
//	Cancel   takes the link down, and leaves Pulsar in charge                       finish.go
//
// What it promises:
//
//  1. Every step can be repeated. A change that must be undone is first written to a journal in Geminga's metadata (journal.go),
//     so a job that is interrupted anywhere goes on from any machine.
//  2. A list of clusters is read just before it is written, changes by one name, and is never written without the name of the
//     cluster that gets it (link.go). A Pulsar that is missing from its own list deletes the topics.
//  3. While a namespace is linked, Geminga deletes none of its messages, and Pulsar drops none from a backlog (policies.go).
//  4. A subscription on Geminga acknowledges only what it has acknowledged on Pulsar.
//  5. No value of a key arrives after a newer one. Keys that cannot arrive in order are a gap (keys.go).
package migration
