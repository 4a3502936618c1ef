// Package gate is what every broker does for a backup that any of them takes: it keeps the ledgers that the backup still has to
// read, and pauses for the moment of its cut. It learns of both by watching the lease of backups.
//
// Nothing relies on a broker having heard in time. The backup checks its cut, and makes another if that is not consistent or if a
// ledger is gone. A broker that hears no more of the backup goes on by itself.
package gate
