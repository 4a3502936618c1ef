// Package keyspace is the table of everything that a cluster stores in its metadata. Each feature declares its kinds of keys once,
// in a file named state.go, and broker/state.go collects the declarations. Backups, restores, the garbage collection of object
// stores, deletions and the choice of the stored format all work from that table.
//
// A simple kind needs no code. This declaration is enough for its keys to be backed up, restored with their topic (also under
// another name), and deleted with their topic, namespace or tenant:
//
//	keyspace.Kind{Name: "tables", Key: "/tables/<tenant>/<namespace>/<domain>/<topic>", Owner: keyspace.Topic}
//
// A kind that needs more says ByFeature, and its Feature brings the functions. For example, the versions of a schema are stored
// under a random series, so only package schema can tell to which topic a key belongs.
//
// Two checks keep the table complete. With the build tag invariants, a broker panics when it writes a key that no kind declares.
// TestEveryKindOfState in package backup runs a sample of each kind through every operation. It makes the samples of simple kinds
// from their layout, and fails until a kind with code of its own has been given one.
//
// A key that no kind declares can only come from a newer build. It is backed up, and a restore of the whole cluster writes it back.
// A partial restore cannot tell whose it is, and says so in its notes.
package keyspace
