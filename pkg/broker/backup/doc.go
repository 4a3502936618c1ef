// Package backup takes backups of a serving cluster, restores them, and deletes the objects that nothing needs any more.
//
//	Service   runs the schedule, on the leader among the brokers      service.go, metrics.go
//	jobs      what administrators ask for; any broker tells of each   jobs.go
//	lease     lets one broker at a time change the backups            lease.go
//	take      a cut, the upload of what is new, and the manifest      take.go, copier.go
//	collect   prunes backups, and deletes objects                     collect.go
//	restore   carries a plan out; verify reads a backup whole         restore.go, verify.go
//
// Its packages are cut (what is in a backup), gate (what the other brokers do meanwhile), manifest (the format) and restore (the
// plan).
//
// Promises:
//
//   - A backup exists only when all its objects have been read back from the store, or were listed there by this backup.
//   - An object is deleted only by the cluster that has written it, and only when no list of ledgers, no backup and no hold names
//     its series. If any of those cannot be read, nothing is deleted.
//   - A cluster replaces its own damaged holds from its lists and backups. It deletes a hold only when it has read back a new one
//     with all that it still needs of it.
//   - A series that nothing names is never named again, so a deletion that comes late does no harm.
package backup
