package topicstats

import (
	"cmp"
	"strconv"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/messaging/kafkaoffset"
)

// OutsideGroups is the subscription in which stats show Kafka's consumers that are no members of a group.
const OutsideGroups = "Kafka consumers without a group"

// GroupSuffix follows the id of a group in stats if a subscription has the same name.
const GroupSuffix = " (Kafka)"

// GroupMembers are those of a Kafka group that subscribe to a topic, whichever partitions they read.
type GroupMembers struct {
	Count int
	First []GroupMember
}

// GroupMember is a client of Kafka's protocol.
type GroupMember = kafkareaders.Member

// AddKafkaReaders shows each group as a subscription whose backlog is its lag, in messages, and each fetcher as a consumer. It
// must follow the real subscriptions, which keep their names. A group is durable if it keeps its backlog.
func (st *Topic) AddKafkaReaders(readers kafkareaders.Stats, o Options) {
	for _, g := range readers.Groups {
		s := st.kafkaSubscription(g.Fetchers, o)
		s.IsGroup, s.Members, s.IsDurable, s.Durable = true, GroupMembers{g.MemberCount, g.Members}, g.Keeps, g.Keeps
		s.MsgBacklog, s.MsgBacklogNoDelayed, s.BacklogSize = g.Lag, g.Lag, g.BacklogBytes
		if !g.OldestStored.IsZero() {
			s.BacklogAge = int64(time.Since(g.OldestStored).Seconds())
		}
		st.AddSubscription(st.freeName(g.ID), s)
		if o.NoBacklogSize {
			s.BacklogSize = -1
		}
	}
	if len(readers.Outside) > 0 {
		st.AddSubscription(st.freeName(OutsideGroups), st.kafkaSubscription(readers.Outside, o))
	}
}

func (st *Topic) freeName(name string) string {
	for st.Subscriptions[name] != nil {
		name += GroupSuffix
	}
	return name
}

func (st *Topic) kafkaSubscription(fetchers []kafkareaders.FetcherStats, o Options) *Subscription {
	s := &Subscription{
		Type: "Failover", BacklogAge: -1, ConsumerCount: len(fetchers), Consumers: []Consumer{},
		SubscriptionProperties: map[string]string{"protocol": "kafka"}, Delivery: Delivery{Serial: st.GroupsSerial},
	}
	for _, f := range fetchers {
		out := Delivery{
			MsgRateOut: f.Out.Rate, MsgThroughputOut: f.Out.Throughput, MsgOutCounter: f.Out.Count, BytesOutCounter: f.Out.Bytes,
			LastConsumedTimestamp: Millis(f.LastFetch), Serial: fetcherSerial(st.GroupsSerial, f.Serial),
		}
		s.MsgRateOut += out.MsgRateOut
		s.MsgThroughputOut += out.MsgThroughputOut
		s.MsgOutCounter += out.MsgOutCounter
		s.BytesOutCounter += out.BytesOutCounter
		s.LastConsumedTimestamp = max(s.LastConsumedTimestamp, out.LastConsumedTimestamp)
		if f.WaitsForStore {
			s.BlockedOn = ReasonObjectStore
		}
		if o.NoConsumers {
			continue
		}
		s.Consumers = append(s.Consumers, Consumer{
			ConsumerName: f.ClientID, ConsumerID: f.Serial, Delivery: out, Address: f.Address, ClientVersion: f.Software,
			ConnectedSince: f.ConnectedSince.Format(time.RFC3339Nano), LastAckedTime: TimeText(0),
			LastConsumedTime: TimeText(out.LastConsumedTimestamp),
			Metadata:         map[string]string{"client.id": f.ClientID, "offset": strconv.FormatInt(f.Offset, 10)},
		})
	}
	return s
}

// fetcherSerial returns a serial that Metrics.serial never gives out.
func fetcherSerial(topic, fetcher uint64) uint64 { return 1<<63 | topic<<24 | fetcher&(1<<24-1) }

// ShareGroup is what only the subscription of one of Kafka's share groups has. It counts since the topic was opened.
type ShareGroup struct {
	Rejected int64 `json:"rejected"`
	// Dropped are the records that the group has given up at its limit of deliveries, without a dead letter.
	Dropped int64 `json:"dropped"`
	// DeadLetters have been written to the dead-letter topic. DeadLetterError says why those that wait for it have not.
	DeadLetters        int64  `json:"deadLetters"`
	DeadLettersWaiting int64  `json:"deadLettersWaiting"`
	DeadLetterError    string `json:"deadLetterError,omitempty"`
	// BytesBeyondRetention is the part of the backlog that the topic's retention would have deleted.
	BytesBeyondRetention int64 `json:"bytesBeyondRetention"`

	Next       int64 `json:"-"` // the first offset that has never been delivered; -1: not known
	Unfinished int64 `json:"-"` // before that
}

// Lag counts the records before an end that the group has not finished. While that is not known, it returns the entries in its
// subscription's backlog.
func (g *ShareGroup) Lag(end, entries int64, gaps kafkaoffset.Gaps) int64 {
	if g.Next < 0 {
		return entries
	}
	return g.Unfinished + gaps.Count(g.Next, end)
}

// plus returns the sum of two, each of which may be nil.
func (g *ShareGroup) plus(o *ShareGroup) *ShareGroup {
	if g == nil || o == nil {
		return cmp.Or(g, o)
	}
	return &ShareGroup{
		Rejected: g.Rejected + o.Rejected, Dropped: g.Dropped + o.Dropped, Next: -1,
		DeadLetters: g.DeadLetters + o.DeadLetters, DeadLettersWaiting: g.DeadLettersWaiting + o.DeadLettersWaiting,
		DeadLetterError:      cmp.Or(g.DeadLetterError, o.DeadLetterError),
		BytesBeyondRetention: g.BytesBeyondRetention + o.BytesBeyondRetention,
	}
}
