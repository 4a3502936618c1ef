package admin

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"geminga/pkg/broker"
)

// Brokers knows the brokers and bookies of this cluster.
type Brokers interface {
	ClusterName() string
	Version() string
	Brokers() []string
	Leader() broker.Member
	BundlesOfBroker(ctx context.Context, name string) ([]string, error)
	Bookies(ctx context.Context) ([]broker.Bookie, error)
}

func (h *handler) brokerRoutes() []route {
	const path = pathAdmin + "/brokers"
	routes := []route{
		{"GET", path, superuser, "list the live brokers", with(h, listBrokers)},
		{"GET", path + "/{cluster}", superuser, "list the live brokers", with(h, listBrokers)},
		{"GET", path + "/{cluster}/{broker}/ownedNamespaces", superuser, "the bundles that a broker owns", with(h, serveOwnedBundles)},
		{"GET", path + "/leaderBroker", superuser, "the broker that cleans up after deleted topics", with(h, h.serveLeader)},
		{"GET", path + "/version", anybody, "Geminga's version", with(h, func(b Brokers, w http.ResponseWriter, _ *http.Request) error {
			writeText(w, http.StatusOK, b.Version())
			return nil
		})},
		{"GET", path + "/internal-configuration", superuser, "where the metadata is", with(h, serveInternalConfiguration)},
		{"GET", path + "/ready", anybody, "whether this broker is ready", h.serveStatusPage},
	}
	if h.alive != nil {
		routes = append(routes, route{"GET", path + "/health", superuser, "whether this broker works", h.serveHealth})
	}
	return append(routes,
		route{"GET", pathAdmin + "/bookies/all", superuser, "the registered bookies, running or not", with(h, listBookies)},
		route{"GET", pathAdmin + "/bookies/racks-info", superuser, "the racks that bookies were started with", with(h, serveRacks)})
}

func checkOwnCluster(b Brokers, r *http.Request) error {
	if name := r.PathValue("cluster"); name != "" && name != b.ClusterName() {
		return fmt.Errorf("%w here: these are the brokers of %q", broker.ErrNoCluster, b.ClusterName())
	}
	return nil
}

func listBrokers(b Brokers, w http.ResponseWriter, r *http.Request) error {
	return answer(w)(b.Brokers(), checkOwnCluster(b, r))
}

func (h *handler) serveLeader(b Brokers, w http.ResponseWriter, r *http.Request) error {
	leader := b.Leader()
	web, err := h.clientWebURLs(r, leader.Web())
	return reply(w, map[string]string{"serviceUrl": web.For(r.TLS != nil), "brokerId": leader.Name()}, err)
}

func serveOwnedBundles(b Brokers, w http.ResponseWriter, r *http.Request) error {
	if err := checkOwnCluster(b, r); err != nil {
		return err
	}
	bundles, err := b.BundlesOfBroker(r.Context(), r.PathValue("broker"))
	owned := map[string]any{}
	notIsolated := map[string]any{"broker_assignment": "shared", "is_controlled": false, "is_active": true}
	for _, name := range bundles {
		owned[name] = notIsolated
	}
	return reply(w, owned, err)
}

// serveInternalConfiguration gives the one store under Pulsar's four names. A standalone needs no setting for it.
func serveInternalConfiguration(c Configuration, w http.ResponseWriter, _ *http.Request) error {
	settings, err := c.RuntimeSettings()
	store := settings["metadataStoreUrl"]
	return reply(w, map[string]string{
		"metadataStoreUrl": store, "configurationMetadataStoreUrl": store, "zookeeperServers": store, "configurationStoreServers": store,
	}, err)
}

func listBookies(b Brokers, w http.ResponseWriter, r *http.Request) error {
	bookies, err := b.Bookies(r.Context())
	shown := make([]map[string]string, len(bookies))
	for i, bookie := range bookies {
		shown[i] = map[string]string{"bookieId": bookie.ID, "address": bookie.Address}
	}
	return reply(w, map[string]any{"bookies": shown}, err)
}

func serveRacks(b Brokers, w http.ResponseWriter, r *http.Request) error {
	bookies, err := b.Bookies(r.Context())
	var groups struct {
		Default map[string]map[string]string `json:"default,omitempty"`
	}
	for _, bookie := range bookies {
		if host, _, _ := net.SplitHostPort(bookie.Address); bookie.Rack != "" {
			put(&groups.Default, bookie.ID, map[string]string{"rack": bookie.Rack, "hostname": host})
		}
	}
	return reply(w, groups, err)
}
