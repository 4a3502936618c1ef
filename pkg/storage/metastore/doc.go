// Package metastore reads and writes the cluster's metadata for callers that may block. A call that gets no answer fails with
// ErrUnreachable, and one whose condition does not hold with ErrConflict. Store.Retry repeats a whole request after either, for
// as long as a client is likely to wait.
package metastore
