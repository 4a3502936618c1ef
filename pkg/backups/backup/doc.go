// Package backup takes backups of a serving cluster and restores them, and looks after the objects in its stores.
//
//	Service    runs the schedule, on the leader among the brokers                 service.go, health.go, metrics.go
//	jobs       what administrators ask for; any broker tells of each              jobs.go
//	lease      lets one broker at a time change the backups                       lease.go
//	take       a cut, the upload of what is new, and the manifest                 take.go, copier.go, earlier.go
//	restore    carries a plan out; verify reads a backup whole                    restore.go, verify.go
//	collect    prunes backups, and deletes objects                                collect.go, holds.go
//	inventory  what the lists and the backups need                                inventory.go
//	repairer   makes a series whole from any other copy, also in another store    repair.go, transfer.go
//	check      finds damage, and records what stays damaged                       check.go, upkeep.go, acceptloss.go
//	move       to another store; fork.go has the decisions about a clone          move.go, fork.go
//
// Its packages are cut (what is in a backup), gate (what the other brokers do meanwhile), manifest (the format) and restore (the
// plan).
//
// Promises:
//
//   - A backup names only objects that this history has read back from the store, or that its lists name. Its summary says which of
//     them were missing.
//   - An object is deleted only by the cluster that has written or adopted it, only after tiering.History has found no other history
//     of that cluster, and only when no list of ledgers, no backup and no hold names its series. If any of those cannot be read,
//     nothing is deleted.
//   - An object is replaced only by entries that are proven to be the same.
//   - A cluster replaces its own damaged holds from its lists and backups. It deletes a hold only when it has read back a new one
//     with all that it still needs of it.
//   - No ledger leaves a list because it is lost, unless an operator names it.
package backup
