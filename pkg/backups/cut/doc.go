// Package cut finds a state of a serving cluster that a crash of all its brokers could have left: which entries of which ledgers,
// and which metadata. It fences nothing and opens no topic. It looks at things in an order in which each effect comes before its
// cause:
//
//	1  the ends of the transaction coordinators' logs
//	2  the metadata; then the ends of the logs of Kafka's groups, and of the cursors' ledgers
//	3  the metadata again; then the ends of the topics
//	4  the ends of the coordinators' logs again
//	5  the schemas
//
// So no position is ahead of its messages, and no message lacks its schema. If 1 and 4 are equal, nothing was decided in between:
// a committed transaction has all its writes in the cut, and no other has a commit there. Otherwise the result is ErrChanged, and
// the caller tries again, if need be in a pause (see backup/gate.go).
package cut
