package raftnode

import (
	"reflect"
	"time"

	"github.com/hashicorp/raft"
)

// Apply is Raft.Apply, with a future that also ends when the node stops.
func (n *Node) Apply(command []byte, timeout time.Duration) raft.ApplyFuture {
	return endsWith(n.Raft.Apply(command, timeout), n.Stop)
}

// Barrier waits until all that was proposed before is applied, or the node stops.
func (n *Node) Barrier() error { return endsWith(n.Raft.Barrier(n.Wait), n.Stop).Error() }

// endsWith makes a future fail with raft.ErrRaftShutdown once stop is closed. Raft never answers the proposals that are left in its
// queue. Its futures have a field for this, which it sets only for snapshots (TestQueuedProposalsEnd).
func endsWith[F raft.Future](future F, stop chan struct{}) F {
	if field := reflect.Indirect(reflect.ValueOf(future)).FieldByName("ShutdownCh"); field.CanSet() {
		field.Set(reflect.ValueOf(stop))
	}
	return future
}
