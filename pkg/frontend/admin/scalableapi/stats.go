package scalableapi

import (
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/broker/scalable"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/layout"
	"geminga/pkg/topics/topicstats"
)

// Stats is Pulsar's ScalableTopicStats.
type Stats struct {
	ControllerBroker string    `json:"controllerBroker"`
	AutoScale        AutoScale `json:"autoScale"`
	Layout           Layout    `json:"layout"`
	Figures
	Subscriptions map[string]*Subscription `json:"subscriptions"`
}

// AutoScale has the rules in force.
type AutoScale struct {
	Policy         layout.Rules `json:"policy"`
	BlockedReason  string       `json:"blockedReason,omitempty"`
	LastSplitAt    string       `json:"lastSplitAt,omitempty"`
	LastMergeAt    string       `json:"lastMergeAt,omitempty"`
	LastRebucketAt string       `json:"lastRebucketAt,omitempty"`
}

// Layout is the graph.
type Layout struct {
	Epoch    int64                    `json:"epoch"`
	Segments map[int64]*LayoutSegment `json:"segments"`
	// Pending is the kind of a change that has not ended. It is Geminga's addition.
	Pending layout.Kind `json:"pendingOperation,omitempty"`
}

// LayoutSegment is a segment in Stats. Its hashRange and storageSize are Geminga's additions.
type LayoutSegment struct {
	Name string `json:"name"`
	Links
	CreatedAt    string `json:"createdAt,omitempty"`
	SealedAt     string `json:"sealedAt,omitempty"`
	Terminated   bool   `json:"terminated"`
	EntryBuckets int    `json:"entryBuckets"`
	OwnerBroker  string `json:"ownerBroker"`
	StorageSize  int64  `json:"storageSize"`
	Load         Load   `json:"load"`
}

// Load is the traffic of a segment.
type Load struct {
	In
	Out
}

// The types of subscriptions.
const (
	Stream = "STREAM"
	Queue  = "QUEUE"
)

// Subscription is the sum of a subscription's cursors, or a group of checkpoint consumers.
type Subscription struct {
	Type string `json:"type,omitempty"` // empty for checkpoint consumers
	Progress
	// UncoveredSegmentIDs could be read, and have no consumer.
	UncoveredSegmentIDs []int64                        `json:"uncoveredSegmentIds"`
	Segments            map[int64]*SubscriptionSegment `json:"segments"`
	Consumers           []*Consumer                    `json:"consumers"`
}

// SubscriptionSegment is a subscription in one segment.
type SubscriptionSegment struct {
	Progress
	// Blocked says that stream consumers must first read an ancestor.
	Blocked         bool `json:"blocked"`
	DrainingBuckets int  `json:"drainingBuckets"`
	ConsumerCount   int  `json:"consumerCount"`
}

// StatsOf sums up a survey. unusable is why the topic's policy of scaling does not apply, or nil.
func StatsOf(name naming.TopicName, survey *scalable.Survey, rules layout.Rules, unusable error) *Stats {
	r := survey.Record
	out := &Stats{
		ControllerBroker: survey.Controller, Figures: Figures{Producers: []*Producer{}}, Subscriptions: map[string]*Subscription{},
		Layout: Layout{Epoch: r.Epoch, Segments: map[int64]*LayoutSegment{}},
		AutoScale: AutoScale{
			Policy: rules, LastSplitAt: timeText(r.ChangedAt[layout.Split]), LastMergeAt: timeText(r.ChangedAt[layout.Merge]),
			LastRebucketAt: timeText(r.ChangedAt[layout.Rebucket]),
		},
	}
	if unusable != nil {
		out.AutoScale.BlockedReason = unusable.Error()
	}
	if r.Pending != nil {
		out.Layout.Pending = r.Pending.Kind
	}
	for _, s := range r.Segments {
		segment := &LayoutSegment{
			Name: r.NameOf(name, s).String(), Links: linksOf(&s), CreatedAt: timeText(s.CreatedAt), SealedAt: timeText(s.SealedAt),
			Terminated: s.Sealed(), EntryBuckets: s.Buckets,
		}
		out.Layout.Segments[s.ID] = segment
		if st := survey.Segments[s.ID]; st != nil {
			out.addSegment(s.ID, st)
		}
	}
	for _, g := range survey.Groups {
		out.addGroup(g)
	}
	for subscription, sub := range out.Subscriptions {
		if registered, ok := r.Subscriptions[subscription]; ok && sub.Type == "" {
			sub.Type = typeOf(registered.Queue)
		}
		sub.markSegments(&r.Graph)
	}
	return out
}

func typeOf(queue bool) string {
	if queue {
		return Queue
	}
	return Stream
}

func (out *Stats) addSegment(id int64, st *topicstats.Topic) {
	segment := out.Layout.Segments[id]
	segment.OwnerBroker, segment.StorageSize = st.OwnerBroker, st.StorageSize
	segment.Load.In.add(st.MsgRateIn, st.MsgThroughputIn)
	segment.Load.Out.add(st.MsgRateOut, st.MsgThroughputOut)
	out.add(st)
	suffix := "-seg-" + strconv.FormatInt(id, 10) // which clients append to their names
	for i := range st.Publishers {
		name := strings.TrimSuffix(st.Publishers[i].ProducerName, suffix)
		at := slices.IndexFunc(out.Producers, func(p *Producer) bool { return p.ProducerName == name })
		if at < 0 {
			at, out.Producers = len(out.Producers), append(out.Producers, &Producer{ProducerName: name})
		}
		out.Producers[at].add(&st.Publishers[i])
	}
	for name, s := range st.Subscriptions {
		if !s.IsDurable {
			continue
		}
		sub := out.subscription(name)
		part := &SubscriptionSegment{DrainingBuckets: s.DrainingHashesCount, ConsumerCount: len(s.Consumers)}
		sub.add(s)
		part.add(s)
		sub.Segments[id] = part
		for i := range s.Consumers {
			c := sub.consumer(strings.TrimSuffix(s.Consumers[i].ConsumerName, suffix))
			c.add(&s.Consumers[i])
			c.SegmentIDs, sub.Type = append(c.SegmentIDs, id), typeOf(s.Type == "Shared")
		}
	}
}

func (out *Stats) addGroup(g scalable.GroupInfo) {
	sub := out.subscription(g.Subscription)
	if !g.Checkpoint {
		sub.Type = Stream
	}
	for _, m := range g.Members {
		c := sub.consumer(m.Name)
		c.Connected, c.SegmentIDs = m.Connected, append([]int64{}, m.Segments...)
	}
}

func (out *Stats) subscription(name string) *Subscription {
	if out.Subscriptions[name] == nil {
		out.Subscriptions[name] = &Subscription{
			UncoveredSegmentIDs: []int64{}, Segments: map[int64]*SubscriptionSegment{}, Consumers: []*Consumer{},
		}
	}
	return out.Subscriptions[name]
}

func (sub *Subscription) consumer(name string) *Consumer {
	at := slices.IndexFunc(sub.Consumers, func(c *Consumer) bool { return c.ConsumerName == name })
	if at < 0 {
		at, sub.Consumers = len(sub.Consumers), append(sub.Consumers, &Consumer{ConsumerName: name})
	}
	return sub.Consumers[at]
}

func (sub *Subscription) markSegments(g *layout.Graph) {
	drained, readable := map[int64]bool{}, map[int64]bool{}
	for id, part := range sub.Segments {
		drained[id] = part.MsgBacklog == 0 && g.Segment(id).Sealed()
	}
	for _, s := range g.Readable(drained) {
		readable[s.ID] = true
	}
	for _, s := range g.Segments {
		part := sub.Segments[s.ID]
		if part == nil || drained[s.ID] {
			continue
		}
		part.Blocked = sub.Type == Stream && !readable[s.ID]
		if !part.Blocked && part.ConsumerCount == 0 {
			sub.UncoveredSegmentIDs = append(sub.UncoveredSegmentIDs, s.ID)
		}
	}
}
