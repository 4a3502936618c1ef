// Package schemaid reads and writes the mark by which Confluent's serializers name the schema of a key or a value.
//
//	in front of the payload   0 | id, 4 bytes    | path
//	or in a header            1 | GUID, 16 bytes | path
//
// Only Protobuf has a path: the indexes of the message within its file. So a reader needs the schema to know where a mark ends.
// A payload without a mark may begin with 0 too, and this package cannot tell the two apart.
package schemaid
