// Package brokers connects commands to a cluster by the binary protocol, with the TLS and the credentials of a context.
// A context without a service URL will do: the admin REST is then asked for a topic's broker, and asked again when that one is
// gone.
package brokers
