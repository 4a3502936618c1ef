// Package kafkareaders knows who reads a topic by Kafka's protocol, and where. Such readers have no cursor, and there are two
// kinds:
//
//	Group     has committed offsets, which its coordinator stores; it counts like a durable subscription
//	Fetcher   is a connection that fetches the partition now; it counts like a consumer
//
// A Set answers for both which entries must not be trimmed (need.go), how far they are behind (backlog.go, sizes.go), and whether
// the topic is in use. Package topic adds its answers to those of the subscriptions, so the rest of the broker asks only the
// topic.
//
// Promises, unless Rules.Ignored is set:
//
//   - Nothing from a group's committed offset on is trimmed, except by Rules.MaxAge and Rules.MaxBytes. If the groups cannot be
//     confirmed, nothing is trimmed at all.
//   - A group that has used the topic, and has no valid offset in this partition, keeps every message for Group.Retention.
//   - A fetcher keeps what it has not got yet, while it is connected and has fetched in the last ten minutes. When the topic
//     closes under fetchers, or its owner dies, nothing is trimmed in the first minute of the next opening.
//   - Nothing from the offset of a Fetch on is trimmed for the time of Fetchers.SetHold, except by the Rules, whether its
//     connection stays or not. A clean close passes those offsets on. After a crash nothing at all is trimmed for that time.
//   - A reader that keeps the last chunk of a message keeps all its chunks.
package kafkareaders
