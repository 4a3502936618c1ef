// Package subjects is the registry of Kafka's clients: schemas with ids, and subjects whose versions name them, by the rules of
// Confluent's Schema Registry. Package schemaregistry serves it, and package schemabridge joins it to the schemas of topics.
//
//	/registry/schemas/<id>                  Schema; written once, and deleted with its last Version
//	/registry/versions/<subject>/<number>   Version
//	/registry/settings/<subject>            Settings; the empty subject has those of the registry
//	                                        A subject in a context has contexts/ before its name; see contexts.go
//	/registry/~count                        a counter of the keys above
//
// Any other key makes the registry unreadable, so a later format can lock this build out by adding one.
//
// Each broker watches all keys, and keeps a State that never changes, so that loops can read it. There is no leader. Every
// transaction ends by adding to the counter, on the condition that it has not changed. Its version therefore says how new a
// State is, and its value that the watch has delivered all of a transaction, or of a new listing.
package subjects
