// Package verification proves that one cluster has a partition of another: it reads both logs, and compares them entry by entry.
// The cluster that is left is the source, and the other the target. Package pulsarmove decides what is compared, and when.
//
//	Comparison    walks both logs once                              compare.go
//	fingerprint   an entry's identity and checksum                  fingerprint.go, batch.go
//	Subscription  whether it has passed an entry without a consumer  subscription.go
//	Checkpoint    where a comparison can go on                      checkpoint.go
//	Reader        a Log that is read from a broker                  reader.go
//
// # Promises
//
//   - Every entry that the source delivers to a reader is either found on the target with the same checksum and schema, or is
//     part of a Problem (TestEveryFaultIsFound).
//   - What no consumer gets is not asked for: the marks of transactions, aborted messages, and the markers of replication.
//   - Memory does not grow with the logs while they agree. It holds the entries that one side has shown and the other not yet.
//
// # Non-obvious
//
//   - An entry that was published on the source carries its position there, and these arrive in order, so the logs are merged by
//     it. Entries of other clusters, the target among them, are interleaved differently on each side, and are matched by a table.
//   - A subscription that is further on the target than on the source is the normal state once its consumers have moved. Only the
//     target's own record of skips tells that from a loss.
package verification
