// Package migration tests geminga migrate: the job with a Geminga in Pulsar's place, and docs/operating/migrating-from-pulsar.md
// with a real Pulsar.
package migration
