package topic

import (
	"cmp"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/topicstats"
)

// addInbound completes the stats, after those of the subscriptions.
func (r *Replication) addInbound(st *topicstats.Topic, now time.Time) {
	of := func(cluster string) *topicstats.Replicator {
		st.Replication[cluster] = cmp.Or(st.Replication[cluster], &topicstats.Replicator{})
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
		s.MsgRateIn, s.MsgThroughputIn, s.MsgInCount, s.BytesInCount, s.Duplicates = in.Rate, in.Throughput, in.Count,
			in.Bytes, counts.duplicates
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
