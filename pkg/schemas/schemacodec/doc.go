// Package schemacodec turns payloads into JSON by their topic's schema, and JSON into payloads. It is for people and for REST.
// The broker itself looks into a payload only where it crosses from one protocol to the other (Fits, Rewriter), or where a consumer's
// schema could misread it (Reading).
//
//	AVRO               plain JSON: unions are bare, and bytes are a string of the code points 0 to 255
//	JSON               as it is; Encode checks it against the definition
//	PROTOBUF_NATIVE    the JSON mapping of protobuf
//	PROTOBUF           the same for the fields that the schema numbers, which are the outermost; other fields go by their numbers
//	KEY_VALUE          {"key": …, "value": …}
//	primitives         as the Java client writes them, big-endian; dates and times in the form of RFC 3339
//
// Schemas and payloads come from strangers, so nesting, input and output are bounded. The package imports nothing of the broker.
package schemacodec
