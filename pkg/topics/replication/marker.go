package replication

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/pulsarpb"
)

// MarkerType is Pulsar's number for a kind of marker. Its 12, a complete snapshot, never leaves a cluster.
type MarkerType int32

// The markers of replicated subscriptions.
const (
	Request  MarkerType = 10 // asks for the position of a cluster's last entry
	Response MarkerType = 11
	Update   MarkerType = 13 // moves a subscription
)

// MarkerReceipt is highest_sequence_id in the receipt of a marker, between brokers that deduplicate by position.
const MarkerReceipt = 1 << 63

// ErrBadMarker says that a marker is malformed, or of another type than those above.
var ErrBadMarker = errors.New("not a marker of replicated subscriptions")

// Marker is a note to another cluster.
type Marker struct {
	Type         MarkerType
	Snapshot     string          // the id of a Request, and of its Response
	Subscription string          // of an Update
	Position     ledger.Position // in the sender of a Response, and in the receiver of an Update
}

// Append appends the payload section of a marker from one cluster to another.
func (m *Marker) Append(dst []byte, from, to string, now time.Time) ([]byte, error) {
	id := func(cluster string) *pulsarpb.ClusterMessageId {
		return &pulsarpb.ClusterMessageId{
			Cluster: &cluster, MessageId: &pulsarpb.MarkersMessageIdData{
				LedgerId: new(uint64(m.Position.Ledger)), EntryId: new(uint64(m.Position.Entry)),
			},
		}
	}
	var content proto.Message
	switch m.Type {
	case Request:
		content = &pulsarpb.ReplicatedSubscriptionsSnapshotRequest{SnapshotId: &m.Snapshot, SourceCluster: &from}
	case Response:
		content = &pulsarpb.ReplicatedSubscriptionsSnapshotResponse{SnapshotId: &m.Snapshot, Cluster: id(from)}
	default:
		content = &pulsarpb.ReplicatedSubscriptionsUpdate{
			SubscriptionName: &m.Subscription, Clusters: []*pulsarpb.ClusterMessageId{id(to)},
		}
	}
	body, err := proto.Marshal(content)
	if err != nil {
		return dst, err
	}
	return entryformat.AppendSection(dst, &pulsarpb.MessageMetadata{
		ProducerName: new("pulsar.marker"), SequenceId: new(uint64(0)), PublishTime: new(uint64(now.UnixMilli())),
		MarkerType: new(int32(m.Type)), ReplicatedFrom: &from,
	}, body)
}

// maxMarkerText bounds the names and ids in a marker, which are kept for a while.
const maxMarkerText = 1000

// ParseMarker reads the payload section of a marker that has come to a cluster. An Update without a position there is an error.
func ParseMarker(entry []byte, cluster string) (m Marker, err error) {
	var section entryformat.Section
	var meta entryformat.Metadata
	if section.Parse(entry) != nil || meta.Parse(section.Metadata) != nil {
		return m, ErrBadMarker
	}
	var id *pulsarpb.MarkersMessageIdData
	m.Type = MarkerType(meta.Marker)
	switch m.Type {
	case Request:
		var r pulsarpb.ReplicatedSubscriptionsSnapshotRequest
		err = proto.Unmarshal(section.Body, &r)
		m.Snapshot = r.GetSnapshotId()
	case Response:
		var r pulsarpb.ReplicatedSubscriptionsSnapshotResponse
		err = proto.Unmarshal(section.Body, &r)
		m.Snapshot, id = r.GetSnapshotId(), r.GetCluster().GetMessageId()
	case Update:
		var u pulsarpb.ReplicatedSubscriptionsUpdate
		err = proto.Unmarshal(section.Body, &u)
		m.Subscription = u.GetSubscriptionName()
		for _, c := range u.Clusters {
			if c.GetCluster() == cluster {
				id = c.MessageId
			}
		}
	}
	switch {
	case err != nil:
		return m, fmt.Errorf("%w: %w", ErrBadMarker, err)
	case m.Type != Request && id == nil:
		return m, fmt.Errorf("%w: type %d, without a position for the cluster %q", ErrBadMarker, m.Type, cluster)
	case len(m.Snapshot)+len(m.Subscription) > maxMarkerText:
		return m, fmt.Errorf("%w: a name is too long", ErrBadMarker)
	}
	m.Position = ledger.Position{Ledger: ledger.ID(id.GetLedgerId()), Entry: ledger.EntryID(id.GetEntryId())}
	return m, nil
}
