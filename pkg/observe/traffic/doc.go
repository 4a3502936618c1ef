// Package traffic counts the bytes of messages on each hop of their way, by whether the hop leaves the daemon's rack. Clouds
// charge for traffic between zones, so these counts explain that part of the bill.
//
//	producer ─Produce─▶ broker ─Append─▶ leading bookie ─Replicate─▶ following bookies
//	consumer ◀─Consume─ broker ◀──Read── any bookie
//	                      ▲ Relay
//	                    owner of the topic
//
// Each byte is counted by one daemon: Replicate by a bookie, the other hops by a broker. The headers of TCP, TLS and gRPC are not
// counted.
package traffic
