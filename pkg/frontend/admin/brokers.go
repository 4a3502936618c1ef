package admin

import (
	"fmt"
	"net"
	"net/http"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/observe/health"
)

// brokersAPI serves the routes of brokers and bookies.
type brokersAPI struct {
	on        *adapter
	owners    *forwarder
	probes    *health.Handler
	hasHealth bool // Options.Health is set
	brokers   *ownership.Brokers
	config    DynamicConfig
}

func (a *brokersAPI) brokerRoutes() []route {
	const path = pathAdmin + "/brokers"
	routes := []route{
		{"GET", path, superuser, "list the live brokers", a.on.broker(a.listBrokers)},
		{"GET", path + "/{cluster}", superuser, "list the live brokers", a.on.broker(a.listBrokers)},
		{
			"GET", path + "/{cluster}/{broker}/ownedNamespaces", superuser, "the bundles that a broker owns",
			a.on.broker(a.serveOwnedBundles),
		},
		{"GET", path + "/leaderBroker", superuser, "the broker that cleans up after deleted topics", a.on.broker(a.serveLeader)},
		{"GET", path + "/version", anybody, "Geminga's version", a.on.broker(func(w http.ResponseWriter, _ *http.Request) error {
			health.WriteText(w, http.StatusOK, a.brokers.Version())
			return nil
		})},
		{"GET", path + "/internal-configuration", superuser, "where the metadata is", a.on.broker(a.serveInternalConfiguration)},
		{"GET", path + "/ready", anybody, "whether this broker is ready", a.probes.ServeStatusPage},
	}
	if a.hasHealth {
		routes = append(routes, route{"GET", path + "/health", superuser, "whether this broker works", a.probes.ServeHealth})
	}
	return append(routes,
		route{"GET", pathAdmin + "/bookies/all", superuser, "the registered bookies, running or not", a.on.broker(a.listBookies)},
		route{
			"GET", pathAdmin + "/bookies/racks-info", superuser, "the racks that bookies were started with", a.on.broker(a.serveRacks),
		})
}

func (a *brokersAPI) checkOwnCluster(r *http.Request) error {
	if name := r.PathValue("cluster"); name != "" && name != a.brokers.ClusterName() {
		return fmt.Errorf("%w here: these are the brokers of %q", catalog.ErrNoCluster, a.brokers.ClusterName())
	}
	return nil
}

func (a *brokersAPI) listBrokers(w http.ResponseWriter, r *http.Request) error {
	return replyList(w)(a.brokers.ListBrokers(), a.checkOwnCluster(r))
}

func (a *brokersAPI) serveLeader(w http.ResponseWriter, r *http.Request) error {
	leader := a.brokers.Leader()
	web, err := a.owners.clientWebURLs(r, leader.Web())
	return reply(w, map[string]string{"serviceUrl": web.For(r.TLS != nil), "brokerId": leader.Name()}, err)
}

func (a *brokersAPI) serveOwnedBundles(w http.ResponseWriter, r *http.Request) error {
	if err := a.checkOwnCluster(r); err != nil {
		return err
	}
	bundles, err := a.brokers.BundlesOfBroker(r.Context(), r.PathValue("broker"))
	owned := map[string]any{}
	notIsolated := map[string]any{"broker_assignment": "shared", "is_controlled": false, "is_active": true}
	for _, name := range bundles {
		owned[name] = notIsolated
	}
	return reply(w, owned, err)
}

// serveInternalConfiguration gives the one store under Pulsar's four names. A standalone needs no setting for it.
func (a *brokersAPI) serveInternalConfiguration(w http.ResponseWriter, _ *http.Request) error {
	settings, err := a.config.RuntimeSettings()
	store := settings["metadataStoreUrl"]
	return reply(w, map[string]string{
		"metadataStoreUrl": store, "configurationMetadataStoreUrl": store, "zookeeperServers": store,
		"configurationStoreServers": store,
	}, err)
}

func (a *brokersAPI) listBookies(w http.ResponseWriter, r *http.Request) error {
	bookies, err := a.brokers.Bookies(r.Context())
	shown := make([]map[string]string, len(bookies))
	for i, bookie := range bookies {
		shown[i] = map[string]string{"bookieId": bookie.ID, "address": bookie.Address}
	}
	return reply(w, map[string]any{"bookies": shown}, err)
}

func (a *brokersAPI) serveRacks(w http.ResponseWriter, r *http.Request) error {
	bookies, err := a.brokers.Bookies(r.Context())
	var groups struct {
		Default map[string]map[string]string `json:"default,omitempty"`
	}
	for _, bookie := range bookies {
		host, _, _ := net.SplitHostPort(bookie.Address)
		if bookie.Rack != "" {
			put(&groups.Default, bookie.ID, map[string]string{"rack": bookie.Rack, "hostname": host})
		}
	}
	return reply(w, groups, err)
}
