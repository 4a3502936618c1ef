// Package restproducer serves Pulsar's REST producer: a POST with messages as text, which a schema encodes.
// docs/reference/websocket.md has the fields.
//
// Each request has a producer of its own, so nothing outlives it: no producer keeps a topic from being deleted, or creates it
// again. All payloads are encoded before that producer is made, so a request with a wrong one stores nothing and registers no
// schema. Package gateway says whose rights the producer has.
package restproducer
