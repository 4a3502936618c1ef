// Package versionedkey writes a key of the metadata by compare-and-set, and finds out what became of a write whose outcome is
// unknown.
//
// Such a write may still be applied late. Its retry expects the same version, so only one of the two succeeds. A topic's list of
// ledgers and each of its cursors have one Key.
package versionedkey
