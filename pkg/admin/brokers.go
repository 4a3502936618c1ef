package admin

import "net/http"

func (h *handler) brokerRoutes() []route {
	routes := []route{
		{"GET", pathAdmin + "/clusters", anybody, "list the clusters", h.serveClusters},
		{"GET", pathAdmin + "/brokers/ready", anybody, "whether this broker is ready", h.serveStatusPage},
	}
	if h.alive != nil {
		routes = append(routes, route{"GET", pathAdmin + "/brokers/health", superuser, "whether this broker works", h.serveHealth})
	}
	return routes
}

func (h *handler) serveClusters(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, append([]string{}, h.opts.Clusters...))
}
