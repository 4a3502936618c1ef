// Package kafkajava measures Geminga beside a Kafka with its default settings, under Kafka's Java client.
//
// Both servers and one JVM with the clients run throughout, so all three are warm. The servers take turns at each row. A row is
// repeated in short rounds until a server's figures are steady, and only then measured.
package kafkajava
