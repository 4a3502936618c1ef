package managedledger_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

// TestDeletedWhileAnEarlierOwnerOpensACursor: its ledger does not answer, so it is still being opened when the next owner deletes
// the topic. Were its record to come back, the next topic of this name would have a subscription that nobody has made.
func TestDeletedWhileAnEarlierOwnerOpensACursor(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		topicToDelete(w).Kill()
		n := w.Node(2, managedledger.Options{})
		n.MustOpen()
		for _, ref := range w.Cluster.Ledgers() {
			w.Cluster.Down(ref.Group)
		}
		opened, deleted := make(chan error, 1), make(chan error, 1)
		go func() {
			_, err := n.Cursor(logtest.DurableAt("c", ledger.Earliest))
			opened <- err
		}()
		synctest.Wait()
		managedledger.Remove(w.Node(3, managedledger.Options{}).Env(), logtest.TopicKey, func(err error) { deleted <- err })
		logtest.MustBe(t, <-deleted, nil)
		logtest.MustBe(t, <-opened, logerror.ErrLost)
		logtest.Pass(time.Minute)
		if left := w.Cluster.Items("/cursors"); len(left) != 0 {
			t.Errorf("left: %v", left)
		}
	})
}

// TestDeletedWhileAnEarlierOwnerOpens: an owner has put its new ledger into the list, and does not know it yet, when the next
// owner deletes the topic. The earlier one may make the topic anew, but not with that ledger, which is deleted.
func TestDeletedWhileAnEarlierOwnerOpens(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		topicToDelete(w).Kill()
		n := w.Node(2, managedledger.Options{})
		n.Client.UnknownNext(bookietest.Commit, 1)
		opened := make(chan error, 1)
		go func() { opened <- n.Open() }()
		synctest.Wait()
		deleted := make(chan error, 1)
		managedledger.Remove(w.Node(3, managedledger.Options{}).Env(), logtest.TopicKey, func(err error) { deleted <- err })
		logtest.MustBe(t, <-deleted, nil)
		synctest.Wait()
		logtest.MustBe(t, <-opened, nil)
		for _, l := range w.Listed().Ledgers {
			if _, there := w.Cluster.State(ledger.Ref{ID: l.ID, Group: l.Group}); !there {
				t.Errorf("ledger %d is in the list, and deleted", l.ID)
			}
		}
	})
}

// TestDeletionWithManySubscriptions: a topic has more than a transaction of the metadata takes.
func TestDeletionWithManySubscriptions(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		topicToDelete(w).Kill()
		for i := range metadata.MaxTxnParts + 10 {
			key := metadata.CursorKey(logtest.TopicKey, fmt.Sprint(i))
			w.Cluster.Transact(metadata.Txn{}.Then(metadata.Put(key, []byte("{}"))))
		}
		deleted := make(chan error, 1)
		managedledger.Remove(w.Node(2, managedledger.Options{}).Env(), logtest.TopicKey, func(err error) { deleted <- err })
		logtest.MustBe(t, <-deleted, nil)
		synctest.Wait()
		for _, prefix := range []string{"/topics", "/cursors", metadata.LeftoversPrefix} {
			if left := w.Cluster.Items(prefix); len(left) != 0 {
				t.Errorf("%d records are left below %s", len(left), prefix)
			}
		}
		if left := w.Cluster.Ledgers(); len(left) != 0 {
			t.Errorf("left: %v", left)
		}
	})
}
