// Package schemaregistry serves the REST API of Confluent's Schema Registry, at the root of a port of its own and below
// WebPath on the web port. The rules are in package subjects. routes.go lists the routes with their permissions, and
// docs/guides/schema-registry.md is the manual.
//
// Every error is a JSON object with an error_code, also for a path that is unknown: serializers try routes of newer servers
// first, and go on only after such an answer.
package schemaregistry
