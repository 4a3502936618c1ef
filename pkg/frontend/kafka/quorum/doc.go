// Package quorum answers DescribeQuorum with the Raft group that keeps the metadata. Its members are bookies, which Kafka's
// tools show as dedicated controllers. Brokers keep no copy of its log, so there are no observers.
package quorum
