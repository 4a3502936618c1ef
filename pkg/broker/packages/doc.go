// Package packages stores the code of functions and connectors, as Pulsar's package service does. Any broker serves any package.
//
// A version of a package is one closed ledger, which never changes. Its key holds a list of ledgers like a topic's, so backups
// and restores treat it as one. While the ledger is written, a key of uploads names it instead.
//
// Promises:
//
//   - A version is either complete or absent, and is never overwritten.
//   - Every ledger that has entries is named by exactly one key: of an upload, of a package, or of leftovers.
//   - No package is stored in a namespace whose deletion has begun.
package packages
