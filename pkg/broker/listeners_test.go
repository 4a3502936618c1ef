package broker

import (
	"strings"
	"testing"

	"geminga/pkg/bookietest"
	"geminga/pkg/metadata"
	"geminga/rpc/pulsarpb"
)

// The owner and a broker that redirects to it both answer the owner's address of the listener that the client names.
func TestListeners(t *testing.T) {
	cluster, members := bookietest.New(bookietest.Options{}), &fixedMembers{}
	a := startOn(t, cluster, func(o *Options) { o.ID, o.Listeners = "a", map[string]string{"out": "pulsar://a.out:1"} })
	b := startOn(t, cluster, func(o *Options) {
		o.ID, o.Members, o.Listeners = "b", members, map[string]string{"out": "pulsar://b.out:1"}
	})
	members.set(Member{ID: "a", ServiceURL: a.ServiceURL()})
	eventually(t, "listeners are stored", func() bool { return cluster.Item(metadata.ListenersKey(a.ServiceURL())).Version != 0 })
	for _, s := range []*Server{a, b} {
		p := connect(t, s)
		for listener, want := range map[string]string{"": a.ServiceURL(), "out": "pulsar://a.out:1", "nowhere": ""} {
			cmd := lookupCommand(name(1), p.id())
			cmd.LookupTopic.AdvertisedListenerName = &listener
			p.send(cmd)
			r := p.expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE).LookupTopicResponse
			if r.GetBrokerServiceUrl() != want || want == "" && !strings.Contains(r.GetMessage(), listener) {
				t.Errorf("%q at %s: %v", listener, s.ID(), r)
			}
		}
	}
}
