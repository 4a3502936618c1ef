// Package replica runs the ledger groups of a bookie. A Replica takes appends in order and serves reads; the Set opens, recovers
// and removes replicas, each with one state and one owner (state.go). Data is removed only after the metadata has said twice that
// it does not belong here (TestPlacedAgainWhileItLeaves).
//
// A replica that starts empty may be a former member, so it elects neither itself nor a member that has left (join.go). A
// follower is ready when it has applied what was committed when it came back (TestReadyIsCaughtUp). A leader refuses entries when
// a commit would need a nearly full disk (TestRefusesWhenMostDisksAreFull).
package replica
