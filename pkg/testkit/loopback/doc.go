// Package loopback gives a test the ports of 127.0.0.1. In a bubble they are in memory, because a goroutine that waits for a
// socket keeps virtual time from moving. Elsewhere they are the machine's. So one harness serves both kinds of test.
package loopback
