// Package schemabridge gives a topic one schema for both protocols. Pulsar's clients know it as the topic's versions (package
// schema), and name one in each entry. Kafka's know it as the subject TOPIC-value (package subjects), with an id in each record.
//
//	a version of the subject  ─ totopic.go ───▶  a version of the topic
//	a version of the topic    ─ tosubject.go ─▶  a version of the subject
//	Kafka's record            ─ Translator ───▶  a message without the mark, for a consumer that has declared a schema
//	Pulsar's message          ─ Translator ───▶  a value that fails to decode, if the consumer's schema would misread it
//	Pulsar's message          ─ Marker ───────▶  a record with a mark, while the topic has a subject
//
// verdict.go decides which rules a new version must pass, in the same way for both protocols.
//
// What is stored is never changed. The two registries are not changed in one transaction, and no reader depends on that: every
// id is also a version of every topic (schemaid.Version), and a version that lacks an id gets one when it is fetched.
//
// Bare Avro decodes to something under almost any schema. So whatever cannot be translated with certainty is delivered in a form
// on which the reader's decoder fails.
package schemabridge
