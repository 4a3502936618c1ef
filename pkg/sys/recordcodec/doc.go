// Package recordcodec writes and reads the fields of stored records, so that one function for each kind of record describes both
// directions. Numbers are varints; texts and lists begin with their length. Malformed input never makes it allocate more than a
// few times the input's size.
//
// Large records of our own, for which that promise does not hold, are JSON in gzip (json.go).
package recordcodec
