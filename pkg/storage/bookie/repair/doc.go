// Package repair fetches from other bookies what a replica lacks or has wrong. Beside a live replica, the Backfiller fetches
// missing and damaged records, the IndexRepairer rebuilds the index, and the Verifier quarantines ledgers whose checksum does not
// match. Reads of those entries answer UNREADABLE meanwhile (TestBackfill). Entries that no replica has are listed in the status;
// all others are served.
//
// Rebuild is for a replica that cannot run. It clears the log only once a confirmed leader's snapshot is durable here.
package repair
