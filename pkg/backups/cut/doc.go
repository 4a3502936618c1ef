// Package cut finds a state of a serving cluster that a crash of all its brokers could have left: which entries of which ledgers,
// and which metadata. It fences nothing and opens no topic. It reads each effect before its cause, in the order of the stages that
// the kinds of package keyspace declare:
//
//	1  Decisions  the ends of the transaction coordinators' logs
//	2  Positions  the metadata; then the ends of the logs of Kafka groups, and of the cursors' ledgers
//	3  Data       the metadata again; then the ends of the topics
//	4  Decisions  again
//	5             what the features add, such as the schemas that were registered meanwhile
//
// So no position is ahead of its messages, and no message lacks its schema. If 1 and 4 are equal, nothing was decided in between:
// a committed transaction has all its writes in the cut, and no other has a commit there. Otherwise the result is ErrChanged, and
// the caller tries again, if need be in a pause (see backup/gate.go).
package cut
