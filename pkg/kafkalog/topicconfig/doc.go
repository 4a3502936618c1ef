// Package topicconfig translates between the configs of a Kafka topic and its policies.
//
// The configs are stored as they were written, beside the policies that act for them. Pulsar's REST API may change those policies
// too, so a stored config is shown only while its policy still matches it; otherwise the policy is shown in Kafka's units.
//
// # Non-obvious
//
//   - Retention counts in minutes and MiB, and is rounded up.
//   - Retention removes only from the log, and there only what compaction has seen. So a topic that is only compacted keeps the
//     last value of each key whatever its retention. Its log, which Pulsar's consumers read, is kept for seven days at most.
package topicconfig
