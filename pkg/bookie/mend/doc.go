// Package mend finds what a replica lacks or has wrong, and gets it back. A Filler works beside a running replica: it fetches
// missing and damaged records, rebuilds the index, and quarantines ledgers whose checksum does not match. Until it has the
// entries, reads say UNREADABLE (TestBackfill). Entries that no replica has are named in the status; all else is served.
//
// Rebuild is for a replica that cannot run. It clears the log only once a snapshot of a confirmed leader is durable here.
package mend
