// Package membership tells a broker which other brokers can serve clients.
//
// It begins with gossip, and takes out those whose port refuses connections, those at whose address another cluster answers,
// those that have gone silent together with some bookies, and those that are cut off from the bookies.
// All of that is only a hint: the record of a bundle's owner decides.
package membership
