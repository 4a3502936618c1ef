// Package offsetlog reads a topic as Kafka's consumers see it: by offset, without a subscription, from any goroutine.
//
//	start                                                                   end
//	  │ the compacted ledger, if there is one │ the log after its horizon    │ entries in flight
//
// Every entry carries the offset of its last message, so offsets need no index: a reader that goes on where it stopped has a
// Position, and any other bisects the entries. The start is the first offset of the oldest entry, or where DeleteRecords has put
// it. Compaction leaves gaps and does not move it. The end counts only entries that are on a quorum. The last stable offset is
// where the oldest open transaction begins. The offsets that a restore has left out are valid positions for as long as the
// record after them is there.
//
// That is the form of a topic with cleanup.policy=compact. On any other, readers get all that the log still has, and from the
// compacted ledger only what lies before that.
//
// Every entry also carries the largest timestamp up to it. That ascends even if timestamps do not, so a search by time bisects
// too. Entries from before Kafka's clients used the topic may lack the event times of Pulsar's messages: see timeIndex.
//
// A request works on one managedledger.View. If what it reads is trimmed or compacted meanwhile, it begins again with a new one.
// Callbacks run inline if the answer is at hand, and otherwise on the Log's executor, which is not the topic's.
package offsetlog
