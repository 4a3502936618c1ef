// Package protofile handles Protobuf schemas in their three forms: the text of a .proto file, its descriptor, and Pulsar's
// PROTOBUF_NATIVE. It also has the rules by which Confluent's registry compares two files.
//
// It opens no file: the caller supplies the imports, except those that Confluent's clients expect a registry to know.
package protofile
