// Package recordcodec writes and reads the fields of stored records, so that one function for each kind of record describes both
// directions. Numbers are varints; texts and lists begin with their length. Malformed input never makes it allocate more than a
// few times the input's size.
package recordcodec
