package admin

import (
	"context"
	"net/http"

	"geminga/pkg/protocol"
)

func (h *handler) statsRoutes() []route {
	return []route{
		{"GET", pathTopic + "/stats", mayLookUp, "rates, backlogs, producers and consumers", h.serveStats},
	}
}

func (h *handler) serveStats(w http.ResponseWriter, r *http.Request) {
	h.withOwned(w, r, func(ctx context.Context, name protocol.TopicName) error {
		stats, err := h.opts.Broker.TopicStats(ctx, name)
		if err == nil {
			writeJSON(w, http.StatusOK, stats)
		}
		return err
	})
}
