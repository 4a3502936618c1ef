package admin

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

func (h *handler) topicRoutes() []route {
	return []route{
		{"GET", "/lookup/v2/topic/{domain}/{tenant}/{namespace}/{topic}", mayLookUp, "the broker that serves a topic", h.serveLookup},
		{"PUT", pathPersistent, tenantAdmin, "create a topic without partitions", h.createTopic},
		{"DELETE", pathTopic, tenantAdmin, "delete a topic without partitions", h.withStored(deleteTopic)},
		{"GET", pathTopic + "/partitions", mayLookUp, "the number of partitions", h.servePartitions},
		{"PUT", pathPersistent + "/partitions", tenantAdmin, "create a partitioned topic", h.createPartitions},
		{"POST", pathPersistent + "/partitions", tenantAdmin, "add partitions", h.updatePartitions},
		{"DELETE", pathPersistent + "/partitions", tenantAdmin, "delete a partitioned topic", h.deletePartitions},
		{"PUT", pathTopic + "/unload", tenantAdmin, "close a topic; its clients open it again", onTopic(h, h.unload)},
		{"POST", pathPersistent + "/terminate", tenantAdmin, "take no more messages", onTopic(h, h.terminate)},
		{"POST", pathPersistent + "/terminate/partitions", tenantAdmin, "terminate all partitions", onTopic(h, h.terminatePartitions)},
		{"GET", pathPersistent + "/ledger/{ledger}/entry/{entry}", mayConsume, "one entry", h.withStored(serveEntry)},
		{"GET", pathTopic + "/internalStats", mayLookUp, "ledgers and cursors", h.serveInternalStats},
	}
}

// withTopic serves one request about a topic, within RequestTimeout.
func (h *handler) withTopic(w http.ResponseWriter, r *http.Request, serve func(context.Context, protocol.TopicName) error) {
	name, err := topicOf(r)
	if err == nil {
		ctx, cancel := context.WithTimeout(r.Context(), h.opts.RequestTimeout)
		defer cancel()
		err = serve(ctx, name)
	}
	if err != nil {
		h.fail(w, r, err)
	}
}

// onTopic is with for a request about one topic, on any broker.
func onTopic[T any](h *handler, serve func(T, protocol.TopicName, http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return with(h, func(part T, w http.ResponseWriter, r *http.Request) error {
		name, err := topicOf(r)
		if err != nil {
			return err
		}
		return serve(part, name, w, r)
	})
}

// internalStats is the part of Pulsar's PersistentTopicInternalStats that exists, plus the ledger group. Of the ledgers
// only the open one is named.
type internalStats struct {
	NumberOfEntries    int64            `json:"numberOfEntries"`
	TotalSize          int64            `json:"totalSize"`
	LedgerCount        int              `json:"ledgerCount"`
	LastConfirmedEntry string           `json:"lastConfirmedEntry"`
	PendingAddEntries  int              `json:"pendingAddEntriesCount"`
	LedgersReplaced    int              `json:"ledgersReplaced"`
	Ledgers            []internalLedger `json:"ledgers"`
}

type internalLedger struct {
	LedgerID uint64 `json:"ledgerId"`
	Group    uint32 `json:"group"`
}

func (h *handler) serveInternalStats(w http.ResponseWriter, r *http.Request) {
	h.withOwned(w, r, func(ctx context.Context, name protocol.TopicName) error {
		stats, err := h.opts.Broker.TopicStats(ctx, name)
		if err == nil {
			l := stats.Ledger
			writeJSON(w, http.StatusOK, internalStats{
				NumberOfEntries: l.Entries, TotalSize: l.Bytes, LedgerCount: l.Ledgers,
				LastConfirmedEntry: l.LastConfirmed.String(), PendingAddEntries: l.Pending, LedgersReplaced: l.Replaced,
				Ledgers: []internalLedger{{uint64(l.Current.ID), uint32(l.Current.Group)}},
			})
		}
		return err
	})
}

// partitionsAnswer is Pulsar's PartitionedTopicMetadata.
type partitionsAnswer struct {
	Partitions int  `json:"partitions"`
	Deleted    bool `json:"deleted"`
}

func (h *handler) servePartitions(w http.ResponseWriter, r *http.Request) {
	h.withTopic(w, r, func(ctx context.Context, name protocol.TopicName) error {
		c, ok := h.opts.Broker.(Counter)
		if !ok {
			return errNotYet
		}
		n, err := c.Partitions(ctx, name)
		// Clients that look topics up by HTTP say whether a missing one may be created. To others it has no partitions.
		create := r.URL.Query().Get("checkAllowAutoCreation")
		if m, ok := c.(Manager); ok && err == nil && n == 0 && create != "" {
			n, err = m.PartitionsForClient(ctx, name, create == "true")
		}
		if err == nil {
			writeJSON(w, http.StatusOK, partitionsAnswer{Partitions: n})
		}
		return err
	})
}

func (h *handler) createPartitions(w http.ResponseWriter, r *http.Request) {
	h.changePartitions(w, r, Partitioner.CreatePartitions)
}

func (h *handler) updatePartitions(w http.ResponseWriter, r *http.Request) {
	h.changePartitions(w, r, func(p Partitioner, ctx context.Context, name protocol.TopicName, n int) error {
		if m, ok := p.(Manager); ok {
			if err := h.adoptPartitions(ctx, m, name, n); err != nil {
				return err
			}
		}
		return p.UpdatePartitions(ctx, name, n)
	})
}

type partitionChange func(p Partitioner, ctx context.Context, name protocol.TopicName, n int) error

func (h *handler) changePartitions(w http.ResponseWriter, r *http.Request, change partitionChange) {
	h.withTopic(w, r, func(ctx context.Context, name protocol.TopicName) error {
		p, ok := h.opts.Broker.(Partitioner)
		if !ok {
			return errNotYet
		}
		n, err := partitionCount(r.Body)
		if err != nil {
			return err
		}
		if err := change(p, ctx, name, n); err != nil {
			return err
		}
		w.WriteHeader(http.StatusNoContent)
		return nil
	})
}

// partitionCount reads 4, "4" or {"partitions": 4}: older and newer clients, with a content type of their own.
func partitionCount(body io.Reader) (int, error) {
	var raw json.RawMessage
	if err := json.NewDecoder(body).Decode(&raw); err != nil {
		return 0, errBadCount
	}
	var m struct{ Partitions json.Number }
	if json.Unmarshal(raw, &m.Partitions) != nil && json.Unmarshal(raw, &m) != nil {
		return 0, errBadCount
	}
	n, err := m.Partitions.Int64()
	if err != nil || n < 1 || n > policy.MaxPartitions {
		return 0, errBadCount
	}
	return int(n), nil
}

// createTopic makes a topic without partitions. The body holds properties, which are not kept.
func (h *handler) createTopic(w http.ResponseWriter, r *http.Request) {
	h.withOwned(w, r, func(ctx context.Context, name protocol.TopicName) error {
		c, ok := h.opts.Broker.(Creator)
		if !ok {
			return errNotYet
		}
		if err := c.CreateTopic(ctx, name); err != nil {
			return err
		}
		w.WriteHeader(http.StatusNoContent)
		return nil
	})
}
