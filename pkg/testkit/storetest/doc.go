// Package storetest is an object store in memory for tests. It can be slow, fail, lose its answers and return wrong bytes on
// command, and it counts its requests. It starts no goroutine, so it works in virtual time too.
package storetest
