package ingress_test

import (
	"strings"
	"testing"

	"geminga/pkg/sys/eventloop"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

// unread returns the output that the broker holds for its clients.
func unread(s *brokertest.Broker) (n int) {
	for _, l := range s.Ingress.Group.Loops() {
		done := make(chan struct{})
		l.Post(eventloop.TaskFunc(func() {
			l.Conns(func(c *eventloop.Conn) bool {
				n += c.Outbound()
				return true
			})
			close(done)
		}))
		<-done
	}
	return n
}

// Consumers that do not read take no more than the budget of all and one read each, and one that reads beside them gets
// everything; when the others read they get everything too.
func TestSlowConsumersShareABudget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const deaf, n, size, limit = 50, 60, 10_000, 1 << 20
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Loops, o.Admission.MaxOutbound = 2, limit })
		in := brokertest.Connect(t, s)
		in.Producer(brokertest.Name(1), 1, "")
		body := strings.Repeat("x", size)
		for i := range n {
			in.Publish(1, uint64(i), body)
		}
		subscribe := func(sub string) *brokertest.Peer {
			p := brokertest.Pipe(t, s)
			p.Handshake()
			p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: sub, Id: 1})
			p.Flow(1, n)
			return p
		}
		everything := func(p *brokertest.Peer) {
			t.Helper()
			for i := range n {
				if m, _ := p.Receive(); m.MessageId.GetEntryId() != uint64(i) {
					t.Fatalf("entry %d instead of %d", m.MessageId.GetEntryId(), i)
				}
			}
		}
		var slow []*brokertest.Peer
		for i := range deaf {
			slow = append(slow, subscribe("slow-"+string(rune('a'+i))))
		}
		brokertest.Eventually(t, "the budget is used up", func() bool { return unread(s) > limit })
		everything(subscribe("fast"))
		// What two loops may have, one read of what is left by then, and the least for each.
		if got, most := unread(s), 2*limit+deaf*(32<<10+size); got > most {
			t.Errorf("%d bytes for clients that do not read, at most %d are allowed", got, most)
		}
		for _, p := range slow {
			everything(p)
		}
		brokertest.Eventually(t, "all is read", func() bool { return unread(s) == 0 })
	})
}
