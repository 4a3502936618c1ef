// Package browse shows the stored messages of a topic to people, a page at a time, in either direction.
//
//	the owner of each partition:  entries (log.go) ─▶ messages (unpack.go) ─▶ decoded and filtered (message.go) ─▶ Scanned (scan.go)
//	the broker that was asked:    the partitions' Scanned, merged by publish time ─▶ Page (page.go)
//
// It reads without a cursor of the managed ledger, so it acknowledges nothing, keeps nothing from being deleted, and leaves
// nothing behind. All state between two pages is in the Cursor that the caller holds. Going on from page to page shows each
// message once.
package browse
