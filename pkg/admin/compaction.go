package admin

import (
	"context"
	"net/http"

	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// Compactor compacts the topics that this broker serves.
type Compactor interface {
	Compact(ctx context.Context, name protocol.TopicName) error
	Compactions(ctx context.Context, name protocol.TopicName) (topic.CompactionStats, error)
}

func (h *handler) compactionRoutes() []route {
	return []route{
		{"PUT", pathTopic + "/compaction", tenantAdmin, "start a compaction", onPersistent(h, h.compact)},
		{"GET", pathTopic + "/compaction", tenantAdmin, "how the last one since the topic was opened went", onPersistent(h, h.serveCompaction)},
		{"GET", pathPersistent + "/offload", tenantAdmin, "always NOT_RUN: there is no tiered storage", h.serveOffload},
	}
}

func (h *handler) compact(c Compactor, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	return h.changeWhole(w, r, name, nil, func(p protocol.TopicName) error { return c.Compact(r.Context(), p) })
}

// processStatus is Pulsar's LongRunningProcessStatus.
type processStatus struct {
	Status    string `json:"status"`
	LastError string `json:"lastError"`
}

func compactionStatus(ctx context.Context, c Compactor, name protocol.TopicName) (processStatus, error) {
	switch st, err := c.Compactions(ctx, name); {
	case st.Running:
		return processStatus{Status: "RUNNING"}, err
	case st.LastError != nil:
		return processStatus{"ERROR", st.LastError.Error()}, err
	case st.Succeeded > 0:
		return processStatus{Status: "SUCCESS"}, err
	default:
		return processStatus{Status: "NOT_RUN"}, err
	}
}

// serveCompaction says of a partitioned topic that it has succeeded only when all partitions have.
func (h *handler) serveCompaction(c Compactor, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	here := func(p protocol.TopicName) (processStatus, error) { return compactionStatus(r.Context(), c, p) }
	return h.plainOrPartitioned(w, r, name, func() error {
		status, err := here(name)
		return reply(w, status, err)
	}, func(n int) error {
		each, err := askEach(h, r, name, n, question[processStatus]{below: "/compaction", here: here})
		whole, weight := processStatus{}, map[string]int{"SUCCESS": 1, "NOT_RUN": 2, "ERROR": 3, "RUNNING": 4}
		for _, st := range each {
			if weight[st.Status] > weight[whole.Status] {
				whole = st
			}
		}
		return reply(w, whole, err)
	})
}
