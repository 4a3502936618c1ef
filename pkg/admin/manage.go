package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"sync/atomic"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// Manager changes single topics on the broker that serves them. For a partitioned topic the broker that is asked calls the
// owner of each partition.
type Manager interface {
	Counter
	PartitionsForClient(ctx context.Context, name protocol.TopicName, create bool) (int, error)
	StoredPartitions(ctx context.Context, name protocol.TopicName) ([]int, error)
	Subscriptions(ctx context.Context, name protocol.TopicName) ([]string, error)
	CreateSubscription(ctx context.Context, name protocol.TopicName, subscription string, start broker.MessageID, properties map[string]string) error
	Terminate(ctx context.Context, name protocol.TopicName) (broker.MessageID, error)
	Unload(ctx context.Context, name protocol.TopicName) error
}

func (h *handler) routeManaged(handle topicRoutes, domain string) {
	handle("PUT", "/unload", onTopic(h, h.unload))
	if domain == protocol.Persistent {
		handle("POST", "/terminate", onTopic(h, h.terminate))
		handle("POST", "/terminate/partitions", onTopic(h, h.terminatePartitions))
		handle("PUT", "/subscription/{subscription}", onTopic(h, h.createSubscription))
	}
}

func (h *handler) unload(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	n, err := m.Partitions(ctx, name)
	if err != nil {
		return err
	}
	if n == 0 {
		return h.hereOrRedirect(w, r, name, func() error { return answerDone(w, m.Unload(ctx, name)) })
	}
	return answerDone(w, broker.EachPartition(name, n, func(p protocol.TopicName) error {
		return h.atOwner(ctx, p, call{method: http.MethodPut, below: "/unload"}, func() error { return m.Unload(ctx, p) })
	}))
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

// newSubscription is the body of a request for one.
type newSubscription struct {
	broker.MessageID
	Properties map[string]string `json:"properties"`

	name string
}

// readJSON leaves v as it is when there is no body.
func readJSON(r *http.Request, v any) error {
	if err := json.NewDecoder(r.Body).Decode(v); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: %w", errBadValue, err)
	}
	return nil
}

func (h *handler) createSubscription(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	s := newSubscription{MessageID: broker.MessageID{Ledger: math.MaxInt64, Entry: math.MaxInt64}, name: subscriptionOf(r)}
	if err := readJSON(r, &s); err != nil {
		return err
	}
	n, err := m.PartitionsForClient(ctx, name, true)
	if err != nil {
		return err
	}
	if n == 0 {
		return h.hereOrRedirect(w, r, name, func() error {
			return answerDone(w, m.CreateSubscription(ctx, name, s.name, s.MessageID, s.Properties))
		})
	}
	var some atomic.Bool
	err = broker.EachPartition(name, n, func(p protocol.TopicName) error {
		created, err := h.ensureSubscription(ctx, m, p, s)
		some.CompareAndSwap(false, created)
		return err
	})
	if err == nil && !some.Load() {
		err = fmt.Errorf("%q: %w", s.name, broker.ErrSubscriptionExists)
	}
	return answerDone(w, err)
}

func (h *handler) ensureSubscription(ctx context.Context, m Manager, name protocol.TopicName, s newSubscription) (created bool, err error) {
	err = h.atOwner(ctx, name, call{method: http.MethodPut, below: subscriptionPath(s.name), body: s}, func() error {
		return m.CreateSubscription(ctx, name, s.name, s.MessageID, s.Properties)
	})
	if err != nil && h.code(err) == http.StatusConflict {
		return false, nil
	}
	return err == nil, err
}

// adoptPartitions gives the subscriptions of a topic to the stranded topics that become its partitions when it grows to n.
// Other new partitions get them when they are created.
func (h *handler) adoptPartitions(ctx context.Context, m Manager, name protocol.TopicName, n int) error {
	now, err := m.Partitions(ctx, name)
	if err != nil || now == 0 {
		return err
	}
	stranded, err := m.StoredPartitions(ctx, name)
	if stranded = slices.DeleteFunc(stranded, func(i int) bool { return i < now || i >= n }); err != nil || len(stranded) == 0 {
		return err
	}
	subscriptions, err := h.subscriptionsOf(ctx, m, name.WithPartition(0))
	for _, i := range stranded {
		for _, subscription := range subscriptions {
			earliest := newSubscription{MessageID: broker.MessageID{Ledger: -1, Entry: -1}, name: subscription}
			if _, err := h.ensureSubscription(ctx, m, name.WithPartition(i), earliest); err != nil {
				return err
			}
		}
	}
	return err
}

func (h *handler) subscriptionsOf(ctx context.Context, m Manager, name protocol.TopicName) (names []string, err error) {
	err = h.atOwner(ctx, name, call{method: http.MethodGet, below: "/subscriptions", answer: &names}, func() (err error) {
		names, err = m.Subscriptions(ctx, name)
		return err
	})
	return names, err
}
