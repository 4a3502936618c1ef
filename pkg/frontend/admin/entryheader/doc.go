// Package entryheader writes the metadata of a stored entry as the HTTP headers that Pulsar's admin clients read.
package entryheader
