// Package overview describes the cluster in one answer, for charts that are redrawn every second: the load and the readiness of
// each broker, the bookies with their groups, and the sums over the topics.
//
// A broker's own figures come from counters and ask no topic, so they cost the same however many are open. The sums come from
// package inventory, which bounds its own cost. Whatever does not answer in time is named, and the rest is still answered.
package overview
