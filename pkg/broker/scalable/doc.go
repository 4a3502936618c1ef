// Package scalable runs scalable topics: it changes their graphs, keeps their subscriptions whole, and deals their segments out
// to consumers. Package layout has the model, and catalog.ScalableTopics the records. A segment is a topic like any other, in the
// bundle of its own name.
//
//	on any broker       create, split, merge, migrate, delete       changes.go
//	                    subscriptions                               subscriptions.go
//	                    graphs and lists for clients                follow.go
//	                    a consumer's membership of its group        member.go
//	                    statistics                                  survey.go
//	on the controller   groups                                      group.go, groupreader.go
//	                    what is unfinished; pruning; scaling        maintain.go
//	on any owner        what the others ask of it                   calls.go, peers.go
//
// The controller of a topic is the owner of its bundle. Nothing depends on there being only one. Each change is written to the
// record before its first step, each step can be repeated, and an Exclusive or Key_Shared subscription guards a segment that two
// controllers have assigned.
//
// A change has four steps: store it as pending, open the children, seal the parents, publish the graph. Producers pause only
// during the last two.
//
// Promises:
//
//   - A durable subscription has a cursor in every segment before its first consumer is answered, and in a later segment before
//     that takes a message.
//   - A stream consumer gets a segment only when the acknowledgements of all its ancestors are stored.
//   - A sealed segment holds up a stream only for messages that its consumers can acknowledge. Compacted messages count, if they
//     read those (TestWhatASplitLeavesUnfinishedStopsNoStream, TestAStreamGetsTheCompactedKeysOfASealedSegment).
//   - A segment is pruned only when no subscription or reader has a backlog there, and no policy keeps its messages.
package scalable
