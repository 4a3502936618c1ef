// Package schema is the schema registry: the versions of each topic's schema, kept in the cluster's metadata, and
// Pulsar's rules for when a schema is valid, equal to another, or compatible with it.
//
//	broker, admin ─▶ Registry ─▶ definition: Avro, key/value, ProtobufNative, primitive
//	                    │
//	                    ▼ Store
//	   head {series, first, next}    <series>/<version> → schema    <series>/<fingerprint> → version
//
// Any broker may read and write the schema of any topic. Every call reads the topic's head, and every change is a
// compare-and-set on it. The versions between two deletions are a series with a random name. A key of a series is
// written once, so the registry caches it and never needs to invalidate it.
//
// The Avro rules are those of Avro's Java library as Pulsar calls it, which accepts more than the specification does.
// testdata holds the verdicts of a real Pulsar.
package schema
