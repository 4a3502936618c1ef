// Package entryheader writes the metadata of a stored entry as the HTTP headers that Pulsar's admin clients read.
//
// The routes that peek at a message or read one by its id answer so. The body is then the message, or its whole batch.
package entryheader
