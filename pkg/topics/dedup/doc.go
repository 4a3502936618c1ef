// Package dedup recognizes the messages that one of Pulsar's producers sends again after it has reconnected.
//
// A Deduplicator keeps the highest sequence id of each producer's name (state.go), and writes snapshots of them to the metadata
// (snapshot.go). The next owner of the topic loads the last snapshot, and replays the entries after it. Where it cannot know that
// a message is a duplicate, it takes it for a new one. Everything runs on the topic's executor.
package dedup
