// Package pulsarmove moves namespaces from a running Pulsar to a Geminga by the admin REST of both. Pulsar's replicators send the
// messages, except those that only compaction has kept (keys.go, sender.go). docs/operating/migrating-from-pulsar.md is the
// guide, and pkg/cli/migrate has the commands.
//
//	Plan     reads both clusters                                                    plan.go, survey.go, details.go, policyevents.go
//	Copy     tenants, namespaces, topics, schemas, subscriptions; then the link     copy.go, overrides.go, link.go
//	Update   what has appeared since, and the positions of subscriptions            copy.go, subscriptions.go
//	Status   what is under way                                                      status.go, transactions.go
//	Verify   compares the logs of both sides, with package verification             verify.go, readers.go, checkpoints.go
//	Finish   verifies, takes the link down, and puts Pulsar's policies in force     finish.go
//	Cancel   takes the link down, and leaves Pulsar in charge                       cancel.go
//
// Job (job.go) hands each command to one of its parts: surveyor, planner, copier, linker, policyEditor, keyCopier, monitor,
// verifier and finisher. They share an env (env.go).
//
// The decisions are functions of what a survey has found, and send no request: model.go, checks.go, progress.go, policies.go,
// stall.go. Routes and policies are rows and types in routes.go and policytable.go.
//
// What it promises:
//
//  1. Every step can be repeated. A change that must be undone is first written to a journal in Geminga's metadata (journal.go),
//     so a job that is interrupted anywhere goes on from any machine.
//  2. A list of clusters is read just before it is written, changes by one name, and is never written without the name of the
//     cluster that gets it (link.go). A Pulsar that is missing from its own list deletes the topics.
//  3. While a namespace is linked, Geminga deletes none of its messages and no policy there refuses one, and Pulsar drops none
//     from a backlog (policies.go).
//  4. The job acknowledges on Geminga only what a subscription has acknowledged on Pulsar.
//  5. No value of a key arrives after a newer one. Keys that cannot arrive in order are a gap (keys.go).
//  6. Counters never prove anything. Finish reads both logs, and so does Status where the counters raise a doubt.
package pulsarmove
