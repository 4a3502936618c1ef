// Package entrytest makes the entries that Pulsar's producers send, for the tests of topics and subscriptions. Each has real
// metadata with a producer, a sequence id and perhaps a key or a time of delivery, and except for a Batch a body that
// nobody looks at.
package entrytest
