// Package schemajson converts between a topic's schema and the JSON in which Pulsar's REST takes and shows it.
//
// That differs from the binary protocol's form for pairs of a key and a value. Read also takes the text of a .proto file.
package schemajson
