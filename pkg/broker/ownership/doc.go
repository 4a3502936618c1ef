// Package ownership knows which broker serves a bundle. It takes bundles by a compare-and-set that raises their epoch, answers
// lookups, and knows the addresses of all brokers for each listener. Gossip only suggests an owner; the owner record decides.
//
//	Owners      this broker's bundles, and the search for an owner   ownership.go, bundles.go, transfer_in.go, handover.go
//	Lookups     the same for callers that may block                  lookups.go
//	Listeners   the addresses that clients are told                  listeners.go
//	Brokers     the members of the cluster                           brokers.go, members.go
//
// It opens no topic: Options.Lost and Options.Arrived tell the layer above. A lookup in a namespace that does not exist stores
// nothing. The map of bundles has a leaf lock; callbacks come on any goroutine.
package ownership
