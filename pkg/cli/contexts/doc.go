// Package contexts says how to reach a cluster: its addresses, the certificates to trust, and the credentials.
//
// A Context is read from and stored as a client.conf of Pulsar's tools, so one format serves both. A Store keeps the named ones
// in a directory that only its owner can read. No error and no String of this package contains a token or a password.
package contexts
