// Package broker opens and closes the core of brokerd, which knows no wire protocol, and applies the settings that are stored for
// the cluster. Front ends use the core and never each other; cmd/brokerd joins them.
//
// Each part imports only those above it:
//
//	lifecycle   how far a shutdown has come; errors that pass by themselves
//	metastore   blocking reads and writes of the metadata
//	access      ACLs, users and quotas
//	catalog     tenants, namespaces, partitions, policies, permissions, schemas
//	subjects    the schemas of Kafka's clients; schemabridge joins them to those of topics
//	ownership   who owns a bundle; lookups; addresses
//	membership  which other brokers live, by gossip and by their ports
//	roster      which brokers have left in order, and which are missing
//	groupoffsets  brings the offsets of Kafka's groups from their coordinators to the topics' owners
//	tiering     the object stores, and uploads to them
//	packages    the code of functions and connectors
//	serving     open topics; admits producers and consumers; applies policies
//	scalable    the graphs, subscriptions and groups of scalable topics
//	gateway     a client inside the broker, for the front ends that serve any topic
//	replicator  sends messages and positions to other clusters; peerclients tells a Pulsar's replicators from clients
//	statelog    state machines that move and are fenced like topics
//	transactions  their coordinators
//	backup      takes and restores backups; deletes the objects that nothing needs
//	kafkaadmin  what the admin REST may ask of the front end for Kafka
//	sweep       policies and backlogs of closed topics
//	balancer    load reports, moves and splits
//	ingress     I/O loops, ports, throttles and memory, for all TCP protocols
//	stats       metrics and broker-stats
//
// A new protocol is a Frontend. It opens its ports with ingress.Server.Listen, finds topics with ownership.Lookups, gets
// producers and consumers from serving.Registry, and publishes with ingress.Conn.Publish.
package broker
