// Package naming parses and prints the names of namespaces and topics, which all protocols share.
//
//	persistent://tenant/namespace/local-partition-3
//	domain       NamespaceName    Local, which tells the partition
//
// A name is a value that can be compared and used as a key. Names from clients enter through ParseTopicName and
// ParseNamespaceName, which complete the short forms and refuse what is no name.
package naming
