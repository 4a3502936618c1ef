package topicstats

import (
	"geminga/pkg/topics/replication"
)

// Replicator describe the traffic with one other cluster. The fields from BlockedOn on are Geminga's additions.
type Replicator struct {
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

// Merge adds the stats of a partition to those of others.
func (st *Replicator) Merge(o *Replicator) {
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
	st.InboundConnection, st.OutboundConnection = common(st.InboundConnection, o.InboundConnection), common(st.OutboundConnection,
		o.OutboundConnection)
	st.LastSourcePosition, st.Move = "", nil
}

// The reasons for which a replicator's backlog does not shrink, besides those of any subscription.
const (
	ReasonPeerUnreachable Reason = "peerUnreachable"
	ReasonPeerRefuses     Reason = "peerRefuses"
	ReasonSchemaRefused   Reason = "schemaRefused"
	ReasonPeerSlow        Reason = "peerSlow"
	ReasonClusterSettings Reason = "clusterSettings"
)
