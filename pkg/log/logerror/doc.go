// Package logerror has the errors that a managed ledger and its cursors share.
//
// Callers tell them apart with errors.Is. The most important one is ErrLost: a newer owner has the topic, so this broker must
// close it and send its clients to look it up again.
package logerror
