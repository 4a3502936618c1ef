// Package objectstore reads and writes whole objects in S3, in a server that speaks its protocol, or in a directory.
//
// A Store knows nothing of ledgers and checks no content; package archive does both. Every object is written in one request, so
// no unfinished upload is ever left in a bucket.
package objectstore
