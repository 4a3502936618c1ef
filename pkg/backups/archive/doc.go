// Package archive keeps the entries of ledgers in object stores, for offloading and for backups alike.
//
// An upload of a ledger makes a series of objects, its parts. Each part has consecutive entries in blocks of about 1 MiB, and
// begins with an index of its blocks (format.go):
//
//	ledgers/<cluster UUID>/<ledger>/<series>/<first entry>-<entries>
//
// A series has a random name, so that neither a replaced owner nor a late request can overwrite another upload. A backup extends
// the series of a ledger that is still open by further parts. A copy of a series in another store or folder keeps the name.
//
//	Upload   writes parts, and reads each back                           upload.go
//	Archive  reads entries through a bounded cache, from any copy        read.go, cache.go, readahead.go
//	Listing  tells which entries a store has                             listing.go
//	Verify   finds damaged and missing parts, and Rewrite replaces them  verify.go
//
// Promises:
//
//   - No entry is returned unless the checksum of its block is right, and the part's index names its ledger, series and place.
//   - Every failure is ledger.ErrUnreadable, which never proves that an entry does not exist. So no reader skips.
package archive
