package admin

import (
	"context"
	"net/http"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
)

// Stored works on topics that exist, on the broker that serves them; topics that are not persistent exist while they are open.
type Stored interface {
	DeleteTopic(ctx context.Context, name protocol.TopicName, force bool) error
	// DeletePartitions calls remove for each partition, which may be on another broker; for many at a time.
	DeletePartitions(ctx context.Context, name protocol.TopicName, remove func(protocol.TopicName) error) error
	Subscriptions(ctx context.Context, name protocol.TopicName) ([]string, error)
	DeleteSubscription(ctx context.Context, name protocol.TopicName, subscription string, force bool) error
	ReadEntry(ctx context.Context, name protocol.TopicName, ledger, entry int64) (broker.StoredEntry, error)
}

func deleteTopic(s Stored, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	return answerDone(w, s.DeleteTopic(r.Context(), name, forced(r)))
}

func (h *handler) withStored(
	serve func(Stored, protocol.TopicName, http.ResponseWriter, *http.Request) error,
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		h.withOwned(w, r, func(ctx context.Context, name protocol.TopicName) error {
			s, ok := h.opts.Broker.(Stored)
			if !ok {
				return errNotYet
			}
			return serve(s, name, w, r.WithContext(ctx))
		})
	}
}

// deletePartitions is served by any broker.
func (h *handler) deletePartitions(w http.ResponseWriter, r *http.Request) {
	h.withTopic(w, r, func(ctx context.Context, name protocol.TopicName) error {
		s, ok := h.opts.Broker.(Stored)
		if !ok {
			return errNotYet
		}
		if err := h.checkUnused(r.WithContext(ctx), name); err != nil {
			return err
		}
		return answerDone(w, s.DeletePartitions(ctx, name, func(partition protocol.TopicName) error {
			return h.atOwner(ctx, partition, call{method: http.MethodDelete, force: forced(r)}, func() error {
				return s.DeleteTopic(ctx, partition, forced(r))
			})
		}))
	})
}

func forced(r *http.Request) bool { return r.URL.Query().Get("force") == "true" }
