// Package quota has Kafka's byte-rate quotas: which one applies to a client, and how long the client must wait for what it has
// sent or read. As in Kafka, each broker counts for itself. Package access stores the quotas, and Kafka's front end does the
// waiting.
package quota
