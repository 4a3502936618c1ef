package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"testing"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/topicstats"
)

// halves has a topic "p" of 40 partitions, of which the last has never been used and the odd ones are elsewhere.
type halves struct {
	*fakeBroker
	other string
}

func (halves) Partitions(_ context.Context, n naming.TopicName) (int, error) {
	return map[string]int{"p": 40}[n.Local], nil
}

func (b halves) Locate(_ context.Context, n naming.TopicName, _ bool) (ownership.Location, error) {
	return ownership.Location{
		Here: b.other == "" || n.Partition%2 == 0, Owned: true, Addresses: ownership.Addresses{WebURL: b.other},
	}, nil
}

func (halves) StatsOf(_ context.Context, n naming.TopicName, o topicstats.Options) (*topicstats.Topic, error) {
	if n.Partition == 39 {
		return nil, catalog.ErrNoSuchTopic
	}
	s := &topicstats.Subscription{MsgBacklog: 2}
	if !o.NoConsumers {
		both := []topicstats.Consumer{{ConsumerName: "a", AvailablePermits: 1}, {ConsumerName: "b", AvailablePermits: 10}}
		s.Consumers = []topicstats.Consumer{both[n.Partition%2], both[1-n.Partition%2]}
	}
	return &topicstats.Topic{
		MsgInCounter: 1, BytesInCounter: 100, TopicCreationTimeStamp: int64(100 - n.Partition),
		LastPublishTimeStamp: int64(n.Partition),
		Publishers: []topicstats.Publisher{
			{ProducerName: n.Local, MsgRateIn: 1},
		}, Subscriptions: map[string]*topicstats.Subscription{"s": s},
	}, nil
}

func TestPartitionedStats(t *testing.T) {
	other := httptest.NewServer(newHandler(t, brokerOptions(halves{&fakeBroker{}, ""})))
	defer other.Close()
	h := newHandler(t, brokerOptions(halves{&fakeBroker{}, other.URL}))
	get := func(path string, want int) (st partitionedStats) {
		code, body := do(h, "GET", "/admin/v2/"+path, "")
		if err := json.Unmarshal([]byte(body), &st); code != want || err != nil {
			t.Fatalf("%s: %d %s", path, code, body)
		}
		return st
	}
	st := get("persistent/t/n/p/partitioned-stats", 200)
	s, first := st.Subscriptions["s"], st.Partitions["persistent://t/n/p-partition-0"].Subscriptions["s"]
	got := fmt.Sprint(st.Metadata.Partitions, len(st.Partitions), st.MsgInCounter, st.AverageMsgSize, st.TopicCreationTimeStamp,
		st.LastPublishTimeStamp,
		st.Publishers[0].MsgRateIn, s.MsgBacklog, s.Consumers[1].AvailablePermits, first.MsgBacklog,
		first.Consumers[1].AvailablePermits)
	if want := "40 39 39 100 62 38 39 78 390 2 10"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	st = get("non-persistent/t/n/p/partitioned-stats?perPartition=false&excludeConsumers=true", 200)
	if len(st.Partitions)+len(st.Subscriptions["s"].Consumers) > 0 || st.MsgInCounter != 39 {
		t.Errorf("with a query: %+v", st)
	}
	get("persistent/t/n/plain/partitioned-stats", 404)
	other.Close()
	get("persistent/t/n/p/partitioned-stats", 503)
}
