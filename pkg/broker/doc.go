// Package broker opens and closes the core of brokerd, which knows no wire protocol, and applies the settings that are stored for
// the cluster. Front ends use the core and never each other; cmd/internal/brokerd joins them.
//
// Each part imports only those above it:
//
//	access          ACLs, users and quotas
//	limits          what a tenant or a resource group may use of the whole cluster
//	catalogrestore  how tenants, namespaces and permissions come back from a backup
//	catalog         tenants, namespaces, partitions, policies, permissions, schemas
//	ownership       who owns a bundle; lookups; addresses
//	membership      which other brokers are alive, by gossip and by their ports
//	roster          which brokers have shut down cleanly, and which are missing
//	packages        the code of functions and connectors
//	tables          which file is current for each Iceberg table, and which tabled writes it
//	serving         open topics; admits producers and consumers; applies policies
//	scalable        the graphs, subscriptions and groups of scalable topics
//	replicator      sends messages and positions to other clusters
//	statelog        state machines that move and are fenced like topics
//	txncoordinator  runs the transaction coordinators on such logs
//	kafkaadmin      what the admin REST may ask of the front end for Kafka
//	sweep           policies and backlogs of closed topics
//	balance         plans which broker owns which bundle
//	balancer        load reports, moves and splits
//	ingress         I/O loops, ports, throttles and memory, for all TCP protocols
//	stats           metrics and broker-stats
//
// A new protocol is a Frontend. It opens its ports with ingress.Server.Listen, finds topics with ownership.Lookups, gets
// producers and consumers from serving.Registry, and publishes with ingress.Conn.Publish.
package broker
