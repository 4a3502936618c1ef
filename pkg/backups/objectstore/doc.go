// Package objectstore reads and writes whole objects in S3, in a server that speaks its protocol, or in a directory.
//
// A Store knows nothing of ledgers and checks no content; package archive does both. Every object is written in one request, so
// no unfinished upload is ever left in a bucket. Every call returns when its context ends, and does not touch the caller's buffer
// afterwards.
//
//	Address     where a store is, and how objects are written there     address.go
//	bucket      a store in S3, which finds its region by itself         s3.go, region.go, transport.go
//	keyring     finds the credentials of a bucket, and renews them      credentials.go, keyring.go
//	directory   a store in a file system, which may hang                directory.go, fscalls.go
package objectstore
