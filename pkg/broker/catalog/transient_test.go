package catalog_test

import (
	"errors"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// A topic that is not persistent delivers to who is connected, is named in lists of its kind, and leaves nothing behind.
func TestTransientTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, cluster := brokertest.Start(t)
		const topicName = "non-persistent://public/default/t"
		p := brokertest.Connect(t, s)
		p.Producer(topicName, 1, "")
		p.Publish(1, 0, "nobody is there")
		p.Subscribe(brokertest.Subscribing{Topic: topicName, Name: "s", Id: 7})
		p.Flow(7, 10)
		for i, body := range []string{"a", "b"} {
			p.Write(brokertest.SendFrame(t, 1, uint64(i+1), body))
			got, want := []pulsarpb.BaseCommand_Type{}, []pulsarpb.BaseCommand_Type{
				pulsarpb.BaseCommand_SEND_RECEIPT, pulsarpb.BaseCommand_MESSAGE,
			}
			for range want {
				cmd, _, err := p.Frame()
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, cmd.GetType())
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %v", body, got)
			}
		}
		for mode, want := range map[pulsarpb.CommandGetTopicsOfNamespace_Mode][]string{
			pulsarpb.CommandGetTopicsOfNamespace_PERSISTENT:     nil,
			pulsarpb.CommandGetTopicsOfNamespace_NON_PERSISTENT: {topicName},
			pulsarpb.CommandGetTopicsOfNamespace_ALL:            {topicName},
		} {
			p.Send(&pulsarpb.BaseCommand{
				Type: pulsarpb.BaseCommand_GET_TOPICS_OF_NAMESPACE.Enum(),
				GetTopicsOfNamespace: &pulsarpb.CommandGetTopicsOfNamespace{
					RequestId: p.Id(), Namespace: proto.String("public/default"), Mode: mode.Enum(),
				},
			})
			got := p.Expect(pulsarpb.BaseCommand_GET_TOPICS_OF_NAMESPACE_RESPONSE).GetTopicsOfNamespaceResponse.GetTopics()
			if !slices.Equal(got, want) {
				t.Errorf("%v: %q", mode, got)
			}
		}
		noCreate := brokertest.Subscribing{Topic: topicName + "2", Name: "s", Id: 8}.Command(p.Id())
		noCreate.Subscribe.ForceTopicCreation = proto.Bool(false)
		p.Lookup(topicName + "2")
		if got := p.Fails(noCreate).GetError(); got != pulsarpb.ServerError_TopicNotFound {
			t.Errorf("%v", got)
		}
		brokertest.NothingLeft(t, cluster)
	})
}

// Administrators see topics that are not persistent while they are open, and can end them.
func TestTransientTopicDirectory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		d, ctx, n := s.Services(), t.Context(), brokertest.Parse(t, "non-persistent://public/default/t")
		if _, err := d.Topics.TopicStats(ctx, n); !errors.Is(err, catalog.ErrNoSuchTopic) {
			t.Errorf("before its first use: %v", err)
		}
		p := brokertest.Connect(t, s)
		p.Producer(n.String(), 1, "")
		p.Publish(1, 0, "a")
		if st, err := d.Topics.TopicStats(ctx, n); err != nil || st.MsgInCounter != 1 {
			t.Errorf("%d messages, %v", st.MsgInCounter, err)
		}
		if _, err := d.Messages.ReadEntry(ctx, n, 0, 0); !errors.Is(err, refusal.ErrNoEntry) {
			t.Errorf("an entry: %v", err)
		}
		if err := d.Topics.DeleteTopic(ctx, n, false); !errors.Is(err, refusal.ErrInUse) {
			t.Errorf("deleted in use: %v", err)
		}
		if err := d.Topics.DeleteTopic(ctx, n, true); err != nil {
			t.Fatal(err)
		}
		p.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		if _, err := d.Topics.TopicStats(ctx, n); !errors.Is(err, catalog.ErrNoSuchTopic) {
			t.Errorf("after its end: %v", err)
		}
	})
}
