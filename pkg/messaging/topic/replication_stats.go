package topic

import (
	"cmp"
	"time"

	"geminga/pkg/messaging/replication"
	"geminga/pkg/storage/ledger"
)

// ReplicatorSink is the Sink of a replicator.
type ReplicatorSink interface {
	Sink
	// Describe fills in what is known of the connection to the other cluster. It is called on the subscription's executor.
	Describe(*ReplicatorStats)
}

// ReplicatorStats describe the traffic with one other cluster. The fields from BlockedOn on are Geminga's additions.
type ReplicatorStats struct {
	MsgRateIn                 float64 `json:"msgRateIn"`
	MsgInCount                int64   `json:"msgInCount"`
	MsgThroughputIn           float64 `json:"msgThroughputIn"`
	BytesInCount              int64   `json:"bytesInCount"`
	MsgRateOut                float64 `json:"msgRateOut"`
	MsgOutCount               int64   `json:"msgOutCount"`
	MsgThroughputOut          float64 `json:"msgThroughputOut"`
	BytesOutCount             int64   `json:"bytesOutCount"`
	MsgRateExpired            float64 `json:"msgRateExpired"`
	MsgExpiredCount           int64   `json:"msgExpiredCount"`
	ReplicationBacklog        int64   `json:"replicationBacklog"` // entries
	Connected                 bool    `json:"connected"`
	ReplicationDelayInSeconds int64   `json:"replicationDelayInSeconds"`
	InboundConnection         string  `json:"inboundConnection,omitempty"`
	InboundConnectedSince     string  `json:"inboundConnectedSince,omitempty"`
	OutboundConnection        string  `json:"outboundConnection,omitempty"`
	OutboundConnectedSince    string  `json:"outboundConnectedSince,omitempty"`

	BlockedOn          Reason `json:"blockedOn,omitempty"`
	WhyIdle            string `json:"whyIdle,omitempty"`
	Outbound           bool   `json:"outbound"` // false: the topic only receives from that cluster
	BacklogSize        int64  `json:"backlogSize"`
	Duplicates         int64  `json:"duplicates"`                   // entries that came again and were dropped
	LastSourcePosition string `json:"lastSourcePosition,omitempty"` // of the last entry that came, in that cluster

	Move *replication.MoveStats `json:"move,omitempty"` // while the topic is moved here from that cluster
}

// The reasons for which a replicator's backlog does not shrink, besides those of any subscription.
const (
	ReasonPeerUnreachable Reason = "peerUnreachable"
	ReasonPeerRefuses     Reason = "peerRefuses"
	ReasonSchemaRefused   Reason = "schemaRefused"
	ReasonPeerSlow        Reason = "peerSlow"
	ReasonClusterSettings Reason = "clusterSettings"
)

// replicatorStats are those of a replicator's subscription.
func (s *subscription) replicatorStats(of *SubscriptionStats) *ReplicatorStats {
	st := &ReplicatorStats{
		Outbound: true, ReplicationBacklog: of.MsgBacklog, BacklogSize: of.BacklogSize, ReplicationDelayInSeconds: max(0, of.BacklogAge),
		MsgRateExpired: of.MsgRateExpired, MsgExpiredCount: of.MsgExpired,
	}
	if why := of.BlockedOn; why != ReasonUnacked && why != ReasonReading && why != ReasonNotWritable && why != ReasonNoConsumers {
		st.BlockedOn, st.WhyIdle = why, why.Text()
	}
	for _, c := range s.dispatcher.consumers {
		if sink, ok := c.Sink.(ReplicatorSink); ok {
			sink.Describe(st)
		}
	}
	return st
}

// addInbound completes the stats, after those of the subscriptions.
func (r *Replication) addInbound(st *Stats, now time.Time) {
	of := func(cluster string) *ReplicatorStats {
		st.Replication[cluster] = cmp.Or(st.Replication[cluster], &ReplicatorStats{})
		return st.Replication[cluster]
	}
	for cluster, w := range r.state.Sources {
		if w.Stored != ledger.Earliest {
			of(cluster).LastSourcePosition = w.Stored.String()
		}
	}
	if m := r.state.Move; m != nil {
		of(m.Cluster).Move = m.Stats()
	}
	for cluster, counts := range r.inbound {
		s, in := of(cluster), counts.in.Read(now)
		s.MsgRateIn, s.MsgThroughputIn, s.MsgInCount, s.BytesInCount, s.Duplicates = in.Rate, in.Throughput, in.Count, in.Bytes, counts.duplicates
		if p := counts.producer; !p.removed {
			s.InboundConnection, s.InboundConnectedSince = p.Address, p.ConnectedSince.Format(time.RFC3339Nano)
		}
	}
	for name := range r.state.Replicated {
		if s := st.Subscriptions[name]; s != nil {
			s.IsReplicated, s.Replicated = true, true
		}
	}
}

// Merge adds the stats of a partition to those of others.
func (st *ReplicatorStats) Merge(o *ReplicatorStats) {
	st.MsgRateIn += o.MsgRateIn
	st.MsgInCount += o.MsgInCount
	st.MsgThroughputIn += o.MsgThroughputIn
	st.BytesInCount += o.BytesInCount
	st.MsgRateOut += o.MsgRateOut
	st.MsgOutCount += o.MsgOutCount
	st.MsgThroughputOut += o.MsgThroughputOut
	st.BytesOutCount += o.BytesOutCount
	st.MsgRateExpired += o.MsgRateExpired
	st.MsgExpiredCount += o.MsgExpiredCount
	if st.BlockedOn == "" || o.BlockedOn != "" && o.ReplicationBacklog > st.ReplicationBacklog {
		st.BlockedOn, st.WhyIdle = o.BlockedOn, o.WhyIdle
	}
	st.ReplicationBacklog += o.ReplicationBacklog
	st.BacklogSize += o.BacklogSize
	st.Duplicates += o.Duplicates
	st.Connected, st.Outbound = st.Connected && o.Connected, st.Outbound || o.Outbound
	st.ReplicationDelayInSeconds = max(st.ReplicationDelayInSeconds, o.ReplicationDelayInSeconds)
	st.InboundConnection, st.OutboundConnection = common(st.InboundConnection, o.InboundConnection), common(st.OutboundConnection, o.OutboundConnection)
	st.LastSourcePosition, st.Move = "", nil
}
