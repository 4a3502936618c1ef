package pulsar

import (
	"geminga/pkg/broker/ingress"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/topic"
)

// bySource gives a replicator's message the numbers that its receipt must have if both sides deduplicate by position: the entry's
// ledger and entry in its cluster, or for a marker a constant.
func (c *conn) bySource(m *topic.Message) {
	if m.Marker {
		m.HighestSequenceID = replication.MarkerReceipt
	} else if origin := replication.OriginOf(c.state.section.Metadata); origin.HasPosition && origin.Cluster != nil {
		m.SequenceID, m.HighestSequenceID, m.BySource = uint64(origin.Receipt.Ledger), uint64(origin.Receipt.Entry), true
		m.StaleSource = origin.Receipt != origin.Position
	}
}

// withholdsRefusal reports that a refused message gets no SEND_ERROR. Pulsar's replicator would go on behind it. The topic closes
// its producer instead, and it sends the message again.
func (c *conn) withholdsRefusal(p *producer, r *topic.Receipt) bool {
	_, refused := r.Err.(refusal.Reason) //nolint:errorlint // never wrapped
	if !refused || p == nil || p.state != ready || !p.Replicator {
		return false
	}
	c.warn(ingress.KindNotAdmitted, "a replicator's message is refused, which stops its replication", "topic", p.topicName.String(),
		"producer", p.name, "reason", r.Err)
	return !p.FromGeminga
}

// replicatesInto reports whether the connection has a replicator's producer on a topic.
func (c *conn) replicatesInto(topicName string) bool {
	for _, p := range c.producers {
		if p.state == ready && p.Replicator && p.Loaded.FullName == topicName {
			return true
		}
	}
	return false
}
