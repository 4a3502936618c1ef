package admin

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"geminga/pkg/broker"
)

// Clusters keeps the names and addresses of clusters.
type Clusters interface {
	Clusters(ctx context.Context) ([]string, error)
	CheckClusters(ctx context.Context, names []string) error
	Cluster(ctx context.Context, name string) (broker.Cluster, error)
	CreateCluster(ctx context.Context, name string, c broker.Cluster) error
	EditCluster(ctx context.Context, name string, edit func(*broker.Cluster)) error
	DeleteCluster(ctx context.Context, name string) error
}

func (h *handler) clusterRoutes() []route {
	const path = pathAdmin + "/clusters/{cluster}"
	return []route{
		{"GET", pathAdmin + "/clusters", anybody, "list the clusters", with(h, func(c Clusters, w http.ResponseWriter, r *http.Request) error {
			return answer(w)(c.Clusters(r.Context()))
		})},
		{"GET", path, superuser, "a cluster's addresses", h.ofCluster(serveCluster)},
		{"PUT", path, superuser, noReplication, with(h, storeCluster)},
		{"POST", path, superuser, noReplication, with(h, storeCluster)},
		{"DELETE", path, superuser, "forget another cluster", with(h, func(c Clusters, w http.ResponseWriter, r *http.Request) error {
			return answerDone(w, c.DeleteCluster(r.Context(), r.PathValue("cluster")))
		})},
		{"GET", path + "/peers", superuser, noReplication, h.ofCluster(func(w http.ResponseWriter, c broker.Cluster) {
			writeJSON(w, http.StatusOK, c[fieldPeers])
		})},
		{"POST", path + "/peers", superuser, noReplication, with(h, storePeers)},
		{"GET", path + "/failureDomains", superuser, "always empty: bundles are placed by load alone", h.ofCluster(func(w http.ResponseWriter, _ broker.Cluster) {
			writeJSON(w, http.StatusOK, struct{}{})
		})},
		{"GET", path + "/namespaceIsolationPolicies", superuser, "always 404, as in a Pulsar that has none", h.ofCluster(func(w http.ResponseWriter, _ broker.Cluster) {
			writeReason(w, http.StatusNotFound, "there are no namespace isolation policies: any broker may own any bundle")
		})},
		{"GET", pathAdmin + "/resourcegroups", superuser, "always empty: there are no resource groups", func(w http.ResponseWriter, _ *http.Request) {
			writeJSON(w, http.StatusOK, []string{})
		}},
	}
}

const fieldPeers = "peerClusterNames"

func (h *handler) ofCluster(serve func(http.ResponseWriter, broker.Cluster)) http.HandlerFunc {
	return with(h, func(c Clusters, w http.ResponseWriter, r *http.Request) error {
		cluster, err := c.Cluster(r.Context(), r.PathValue("cluster"))
		if err == nil {
			serve(w, cluster)
		}
		return err
	})
}

func serveCluster(w http.ResponseWriter, c broker.Cluster) {
	shown := broker.Cluster{"brokerClientTlsEnabled": false, "tlsAllowInsecureConnection": false, "brokerClientTlsEnabledWithKeyStore": false}
	maps.Copy(shown, c)
	writeJSON(w, http.StatusOK, shown)
}

// storeCluster answers 200 without a body, as Pulsar does.
func storeCluster(c Clusters, _ http.ResponseWriter, r *http.Request) error {
	var data broker.Cluster
	if err := readJSON(r, &data); err != nil {
		return err
	}
	if data == nil {
		return fmt.Errorf("%w: cluster data is required", errBadValue)
	}
	maps.DeleteFunc(data, func(_ string, value any) bool { return value == nil || value == "" })
	for name, scheme := range map[string]string{
		"serviceUrl": "http://", "serviceUrlTls": "https://", "brokerServiceUrl": "pulsar://", "brokerServiceUrlTls": "pulsar+ssl://",
	} {
		if address, _ := data[name].(string); data[name] != nil && !strings.HasPrefix(address, scheme) {
			return fmt.Errorf("%w: %s must begin with %s", errBadValue, name, scheme)
		}
	}
	if r.Method == http.MethodPut {
		return c.CreateCluster(r.Context(), r.PathValue("cluster"), data)
	}
	return c.EditCluster(r.Context(), r.PathValue("cluster"), func(stored *broker.Cluster) { *stored = data })
}

func storePeers(c Clusters, w http.ResponseWriter, r *http.Request) error {
	var peers []string
	if err := readJSON(r, &peers); err != nil {
		return err
	}
	if err := c.CheckClusters(r.Context(), peers); err != nil {
		return err
	}
	return answerDone(w, c.EditCluster(r.Context(), r.PathValue("cluster"), func(stored *broker.Cluster) { (*stored)[fieldPeers] = peers }))
}
