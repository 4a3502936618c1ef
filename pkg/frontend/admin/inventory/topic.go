package inventory

import (
	"cmp"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/topicstats"
)

// Rates are per second.
type Rates struct {
	MsgRateIn    float64 `json:"msgRateIn"`
	MsgRateOut   float64 `json:"msgRateOut"`
	BytesRateIn  float64 `json:"bytesRateIn"`
	BytesRateOut float64 `json:"bytesRateOut"`
}

// Add adds others.
func (r *Rates) Add(o Rates) {
	*r = Rates{
		r.MsgRateIn + o.MsgRateIn, r.MsgRateOut + o.MsgRateOut, r.BytesRateIn + o.BytesRateIn, r.BytesRateOut + o.BytesRateOut,
	}
}

// Figures are those of a topic that can be summed.
type Figures struct {
	Rates
	Backlog      int64 `json:"backlog"`      // entries, of all subscriptions
	BacklogBytes int64 `json:"backlogBytes"` // of the subscription that is furthest behind
	StorageBytes int64 `json:"storageBytes"`
	// OffloadedBytes of them are in an object store, and StoreOnlyBytes of those are no longer on the bookies.
	OffloadedBytes int64 `json:"offloadedBytes,omitempty"`
	StoreOnlyBytes int64 `json:"storeOnlyBytes,omitempty"`
	Producers      int   `json:"producers"`
	Consumers      int   `json:"consumers"`
}

func (f *Figures) add(o *Figures) {
	f.Add(o.Rates)
	f.Backlog += o.Backlog
	f.BacklogBytes += o.BacklogBytes
	f.StorageBytes += o.StorageBytes
	f.OffloadedBytes += o.OffloadedBytes
	f.StoreOnlyBytes += o.StoreOnlyBytes
	f.Producers += o.Producers
	f.Consumers += o.Consumers
}

// Part is a topic without partitions, or one partition. Brokers tell each other of those that they have open.
type Part struct {
	Name          string         `json:"name"`
	Incomplete    bool           `json:"incomplete,omitempty"`
	Figures       Figures        `json:"figures"`
	Subscriptions []Subscription `json:"subscriptions,omitempty"`
	Replicators   []Replicator   `json:"replicators,omitempty"`
	// KafkaProducers names those of Figures.Producers that are Kafka's. Several may have the same name.
	KafkaProducers []string `json:"kafkaProducers,omitempty"`

	broker string // "": it is closed
}

// Topic is a row of the table. A partitioned topic is the sum of its partitions, so a Pulsar client of all of them counts once for
// each, as it does in Pulsar's stats. A Kafka producer counts once.
type Topic struct {
	Name       string   `json:"name"`
	Partitions int      `json:"partitions"`
	Segments   int      `json:"segments,omitempty"` // the active ones of a scalable topic
	Open       bool     `json:"open"`
	Incomplete bool     `json:"incomplete,omitempty"` // the figures of it or of a partition are not known
	Brokers    []string `json:"brokers"`
	Figures
	Subscriptions int    `json:"subscriptions"`
	State         State  `json:"state"`
	May           Rights `json:"may"`

	name          naming.TopicName
	lowerName     string
	subscriptions []*Subscription
	replicators   []*Replicator
}

// Subscription is a subscription or one of Kafka's groups.
type Subscription struct {
	Topic             string  `json:"topic,omitempty"`
	Name              string  `json:"name"`
	Type              string  `json:"type"`
	Durable           bool    `json:"durable"`
	Backlog           int64   `json:"backlog"`
	BacklogBytes      int64   `json:"backlogBytes"`
	BacklogAgeSeconds int64   `json:"backlogAgeSeconds"` // -1: none, or not known
	IdleSeconds       int64   `json:"idleSeconds"`       // for so long, at least, the backlog has not moved
	Unacked           int64   `json:"unacked"`
	Delayed           int     `json:"delayed"`
	Consumers         int     `json:"consumers"`
	MsgRateOut        float64 `json:"msgRateOut"`
	AckRate           float64 `json:"ackRate"`
	State             State   `json:"state"`
	Reason            string  `json:"reason"`
	Why               string  `json:"why"`
	Advice            string  `json:"advice"`
	Partition         int     `json:"partition"` // that the reason is about; -1: all that have a backlog

	Transaction *topicstats.BlockingTransaction `json:"transaction,omitempty"` // that the reason is about
	Group       *string                         `json:"group,omitempty"`       // the id of a Kafka group
	ShareGroup  bool                            `json:"shareGroup,omitempty"`  // it is that of the Kafka share group with its name
	ShareFigures
	// the first of a Kafka group's Consumers; only in a Detail
	Members []topicstats.GroupMember `json:"members,omitempty"`
}

// merge adds the same subscription on another partition. The worst partition gives the reason.
func (s *Subscription) merge(o *Subscription) {
	s.ShareGroup = s.ShareGroup || o.ShareGroup
	s.ShareFigures.add(o.ShareFigures)
	switch {
	case o.State == s.State && o.Reason == s.Reason:
		s.Partition, s.IdleSeconds = -1, max(s.IdleSeconds, o.IdleSeconds)
		if s.Transaction == nil || o.Transaction != nil && o.Transaction.AgeSeconds > s.Transaction.AgeSeconds {
			s.Transaction = o.Transaction
		}
	case o.State.rank() > s.State.rank():
		s.State, s.Reason, s.Partition, s.IdleSeconds = o.State, o.Reason, o.Partition, o.IdleSeconds
		s.Transaction = o.Transaction
	}
	s.Type, s.BacklogAgeSeconds = cmp.Or(s.Type, o.Type), max(s.BacklogAgeSeconds, o.BacklogAgeSeconds)
	s.Backlog += o.Backlog
	s.BacklogBytes += o.BacklogBytes
	s.Unacked += o.Unacked
	s.Delayed += o.Delayed
	if s.Type != typeKafka {
		s.Consumers += o.Consumers
	} else if s.Members == nil {
		s.Members = o.Members
	}
	s.MsgRateOut += o.MsgRateOut
	s.AckRate += o.AckRate
}

// scalableOf sums the segments of a scalable topic.
func scalableOf(name naming.TopicName, active int, parts []*Part) *Topic {
	t := topicOf(name, 0, parts...)
	t.Name, t.Segments = name.AsScalable(), active
	for _, s := range t.subscriptions {
		s.Topic = t.Name
	}
	return t
}

// topicOf sums parts, which are indexed by their partition and nil where one has never been used.
func topicOf(name naming.TopicName, partitions int, parts ...*Part) *Topic {
	t := &Topic{Name: name.String(), Partitions: partitions, Brokers: []string{}, State: Empty, name: name}
	byName := map[string]*Subscription{}
	for i, p := range parts {
		if p == nil {
			continue
		}
		if p.broker != "" && !slices.Contains(t.Brokers, p.broker) {
			t.Open, t.Brokers = true, append(t.Brokers, p.broker)
		}
		t.Incomplete = t.Incomplete || p.Incomplete
		t.add(&p.Figures)
		t.addReplicators(i, p)
		for _, s := range p.Subscriptions {
			s.Topic, s.Partition = t.Name, i
			if partitions <= 1 || s.State == Empty {
				s.Partition = -1
			}
			if s.State.rank() > t.State.rank() {
				t.State = s.State
			}
			if first := byName[s.Name]; first != nil {
				first.merge(&s)
			} else {
				byName[s.Name], t.subscriptions = &s, append(t.subscriptions, &s)
			}
		}
	}
	for _, s := range t.subscriptions {
		if s.Type == typeKafka {
			s.Group = new(groupID(s.Name, byName))
		}
	}
	t.Producers -= repeatedKafkaProducers(parts)
	slices.Sort(t.Brokers)
	slices.SortFunc(t.subscriptions, func(a, b *Subscription) int { return cmp.Compare(a.Name, b.Name) })
	t.Subscriptions = len(t.subscriptions)
	return t
}

// repeatedKafkaProducers returns by how much the sum over the parts overstates Kafka's producers. Of those that share a name, there
// are as many as the part with the most of them has.
func repeatedKafkaProducers(parts []*Part) (repeated int) {
	most, here := map[string]int{}, map[string]int{}
	for _, p := range parts {
		if p == nil {
			continue
		}
		clear(here)
		for _, name := range p.KafkaProducers {
			here[name]++
			if here[name] <= most[name] {
				repeated++
			}
			most[name] = max(most[name], here[name])
		}
	}
	return repeated
}
