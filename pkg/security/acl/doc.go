// Package acl has Kafka's access control lists: what a binding is, which bindings a filter finds, and which one decides a request.
// It does no I/O. Package authz weighs the result against Pulsar's grants.
//
// A binding keeps its name as it came, because tools compare it. A topic's name without a slash, and so also *, is in the
// namespace of Kafka's clients. Any other is tenant/namespace/topic, or a prefix of that which includes the whole tenant.
package acl
