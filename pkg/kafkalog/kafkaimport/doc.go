// Package kafkaimport has what geminga migrate and the brokers must agree on, so that a record of a Kafka keeps its offset: the
// config that marks a topic while it is moved (mark.go), and the stretch of a partition that the command sends (stretch.go). It
// is pure.
//
// A stretch travels in a Produce with TransactionalID, in place of a partition's records. It names the end that it expects, and
// is stored only if the partition ends there. The answer has the end in either case. So a stretch can be repeated, two commands
// can copy at once, and the partition itself is the only record of how far the copy has come.
//
// A closed topic stores no stretch, and only answers with its end. The answer proves that its broker has seen the mark, has
// disconnected the producers, and has stored all that they had sent.
//
// The command reads up to the source's last stable offset, and so knows the outcome of each batch. No transaction is ever open in
// the copy, and none depends on a marker that the source may compact away.
package kafkaimport
