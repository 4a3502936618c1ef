package ownership_test

import (
	"net"
	"strings"
	"testing"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// The owner and a broker that redirects to it both answer the owner's address of the listener that the client names.
func TestListeners(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, members := brokertest.Bookies(t), &brokertest.FixedMembers{}
		a := brokertest.StartOn(t, cluster, func(o *brokertest.Options) {
			o.ID, o.Listeners = "a", map[string]string{"out": "pulsar://a.out:1"}
		})
		b := brokertest.StartOn(t, cluster, func(o *brokertest.Options) {
			o.ID, o.Members, o.Listeners = "b", members, map[string]string{"out": "pulsar://b.out:1"}
		})
		members.Set(ownership.Member{ID: "a", Addresses: ownership.Addresses{ServiceURL: a.Self().ServiceURL}})
		brokertest.Eventually(t, "listeners are stored", func() bool {
			return cluster.Item(metadata.ListenersKey(a.Self().ServiceURL)).Version != 0
		})
		for _, s := range []*brokertest.Broker{a, b} {
			p := brokertest.Connect(t, s)
			for listener, want := range map[string]string{"": a.Self().ServiceURL, "out": "pulsar://a.out:1", "nowhere": ""} {
				cmd := brokertest.LookupCommand(brokertest.Name(1), p.Id())
				cmd.LookupTopic.AdvertisedListenerName = &listener
				p.Send(cmd)
				r := p.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE).LookupTopicResponse
				if r.GetBrokerServiceUrl() != want || want == "" && !strings.Contains(r.GetMessage(), listener) {
					t.Errorf("%q at %s: %v", listener, s.Self().ID, r)
				}
			}
		}
	})
}

func TestListenerOfThePort(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = free.Close()
	s := brokertest.StartOn(t, bookietest.New(bookietest.Options{}), func(o *brokertest.Options) {
		o.Listeners, o.InternalListener = map[string]string{"out": "pulsar://out:1"}, "in"
		o.Pulsar.BindAddresses = []pulsar.BindAddress{{Listener: "out", Address: free.Addr().String()}}
	})
	c, err := net.Dial("tcp", free.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	outer := &brokertest.Peer{T: t, Conn: c}
	outer.Handshake()
	for i, tc := range []struct {
		p           *brokertest.Peer
		named, want string
	}{
		{outer, "", "pulsar://out:1"}, {outer, "in", s.Self().ServiceURL}, {brokertest.Connect(t, s), "", s.Self().ServiceURL},
		{outer, "", "pulsar://out:1"},
	} {
		cmd := brokertest.LookupCommand(brokertest.Name(1), tc.p.Id())
		cmd.LookupTopic.AdvertisedListenerName = &tc.named
		tc.p.Send(cmd)
		if r := tc.p.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE).LookupTopicResponse; r.GetBrokerServiceUrl() != tc.want {
			t.Errorf("lookup %d: %v, want %s", i, r, tc.want)
		}
	}
}
