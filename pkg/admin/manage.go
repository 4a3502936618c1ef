package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// Manager changes single topics on the broker that serves them. For a partitioned topic the broker that is asked calls the
// owner of each partition.
type Manager interface {
	Counter
	Stored
	Creator
	PartitionsForClient(ctx context.Context, name protocol.TopicName, create bool) (int, error)
	StoredPartitions(ctx context.Context, name protocol.TopicName) ([]int, error)
	CreateSubscription(ctx context.Context, name protocol.TopicName, subscription string, start broker.MessageID, properties map[string]string) error
	SubscriptionProperties(ctx context.Context, name protocol.TopicName, subscription string) (map[string]string, error)
	SetSubscriptionProperties(ctx context.Context, name protocol.TopicName, subscription string, properties map[string]string) error
	Connected(ctx context.Context, name protocol.TopicName) (broker.Connected, error)
	Terminate(ctx context.Context, name protocol.TopicName) (broker.MessageID, error)
	Unload(ctx context.Context, name protocol.TopicName) error
}

func (h *handler) unload(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	return h.plainOrPartitioned(w, r, name, func() error { return answerDone(w, m.Unload(ctx, name)) }, func(n int) error {
		return answerDone(w, broker.EachPartition(name, n, func(p protocol.TopicName) error {
			return h.atOwner(ctx, p, call{method: http.MethodPut, below: "/unload"}, func() error { return m.Unload(ctx, p) })
		}))
	})
}

// entryID is Pulsar's JSON of the id of an entry.
type entryID struct {
	broker.MessageID
	PartitionIndex int `json:"partitionIndex"`
	BatchIndex     int `json:"batchIndex"`
	BatchSize      int `json:"batchSize"`
}

func wholeEntry(id broker.MessageID) entryID { return entryID{id, -1, -1, 0} }

func (h *handler) terminate(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	if n, err := m.Partitions(r.Context(), name); err != nil || n > 0 {
		return cmp.Or(err, fmt.Errorf("%w: %s has partitions, use terminate/partitions", topic.ErrNotAllowed, name))
	}
	return h.hereOrRedirect(w, r, name, func() error {
		last, err := m.Terminate(r.Context(), name)
		if err == nil {
			writeJSON(w, http.StatusOK, wholeEntry(last))
		}
		return err
	})
}

func (h *handler) terminatePartitions(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	n, err := m.Partitions(ctx, name)
	if err != nil || n == 0 {
		return cmp.Or(err, fmt.Errorf("%w: %s has no partitions, use terminate", topic.ErrNotAllowed, name))
	}
	last := make([]broker.MessageID, n)
	err = broker.EachPartition(name, n, func(p protocol.TopicName) error {
		id := &last[p.Partition]
		return h.atOwner(ctx, p, call{method: http.MethodPost, below: "/terminate", answer: id}, func() (err error) {
			*id, err = m.Terminate(ctx, p)
			return err
		})
	})
	if err != nil {
		return err
	}
	byPartition := make(map[int]entryID, n)
	for i, id := range last {
		byPartition[i] = wholeEntry(id)
	}
	writeJSON(w, http.StatusOK, byPartition)
	return nil
}
