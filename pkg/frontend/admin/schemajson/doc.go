// Package schemajson converts between a topic's schema and the JSON in which Pulsar's REST takes and shows it.
package schemajson
