// Package ratelimit has token buckets for messages and bytes, for the rates of publishing and dispatch. Any goroutine may use a
// Limit without a lock. A batch passes while there is any token and takes its full cost, so no batch is too large for a rate.
package ratelimit
