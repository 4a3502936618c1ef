package logtest

import (
	"fmt"
	"strings"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

func (n *Node) Current() (ref ledger.Ref) {
	On(n.Exec, func() { ref = n.Ml.Stats().Current })
	return ref
}

func (n *Node) Names() (names []string) {
	On(n.Exec, func() { names = n.Ml.Cursors() })
	return names
}

func Positions(ds []Done) string {
	var b strings.Builder
	for i, d := range ds {
		if i > 0 {
			b.WriteByte(' ')
		}
		fmt.Fprintf(&b, "%s=%s", d.Pos, d.Text)
	}
	return b.String()
}

// AddSlowly adds n entries, so that ledgers are rolled as soon as they are full.
func (n *Node) AddSlowly(count int) {
	for range count {
		n.Add(fmt.Sprint(len(n.Results())))
		Pass(time.Millisecond)
	}
	synctest.Wait()
}

func (n *Node) Receive(what string, f func(done func(error))) {
	n.W.T.Helper()
	ch := make(chan error, 1)
	On(n.Sub, func() { f(func(err error) { ch <- err }) })
	if err := <-ch; err != nil {
		n.W.T.Errorf("%s: %v", what, err)
	}
	synctest.Wait()
}

// Listed returns the topic's list in the metadata.
func (w *World) Listed() ledgerlist.Info {
	w.T.Helper()
	info, err := ledgerlist.Decode(w.Cluster.Items(TopicKey)[0].Value)
	if err != nil {
		w.T.Fatal(err)
	}
	return info
}

func DurableAt(name string, p ledger.Position) cursor.Options {
	return cursor.Options{Name: name, Durable: true, Initial: p, Inclusive: true}
}
