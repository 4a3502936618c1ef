// Package rest makes the admin calls of an operator's day, on a standalone and on two brokers in turn, and compares each
// answer with the one that Apache Pulsar gave. It consists of tests only.
//
//	testdata/pulsar-4.2.4.jsonl   the requests, and the answers of a fresh Apache Pulsar 4.2.4 standalone
//	testdata/differences.txt      where Geminga answers otherwise, and why; docs/reference/compatibility.md must give each reason
//
// Status, headers, fields and values are compared. Further fields of Geminga's are no difference. Of an error only the
// status is recorded, and Geminga must give a reason. Of what depends on the clock, the client or the storage, only the type
// counts.
package rest
