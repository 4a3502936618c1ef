package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/roster"
	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/frontend/admin/overview"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/sys/selfreport"
)

// The paths on which brokers ask each other.
const (
	pathPulse      = pathOwn + "/broker"
	pathOpenTopics = pathOwn + "/broker/topics"
	pathReport     = pathOwn + "/broker/report"
)

// surveyAPI serves the views of the whole cluster. They show each caller only what it may see.
type surveyAPI struct {
	on        *adapter
	peers     peers
	guard     *guard
	roster    *roster.Roster
	schemas   Schemas
	inventory *inventory.Inventory
	overview  *overview.Overview
	checkup   checkup
}

func (a *surveyAPI) surveyRoutes() []route {
	return []route{
		{
			"GET", pathOwn + "/overview", anybody, "sums over the caller's topics; for a superuser also brokers, bookies and groups",
			a.on.broker(a.serveOverview),
		},
		{
			"GET", pathOwn + "/namespaces", anybody, "the caller's tenants and namespaces, and what it may do there",
			a.on.broker(a.serveTenants),
		},
		{"GET", pathOwn + "/topics", anybody, "a page of the caller's topics, with their figures", a.on.broker(a.serveTopics)},
		{
			"GET", pathOwn + "/subscriptions", anybody, "a page of their subscriptions, the worst first, and why each backlog waits",
			a.fromSnapshot(listSubscriptions),
		},
		{
			"GET", pathOwn + "/replication", anybody,
			"their traffic with each other cluster, and a page of their replicators, the worst first", a.fromSnapshot(listReplicators),
		},
		{"GET", pathOwn + "/schemas", anybody, "a page of their schemas", a.fromSnapshot(a.listSchemas)},
		{
			"GET", pathOwn + "/topics" + pathTopicName, mayLookUp, "one topic with its partitions and subscriptions, as of now",
			a.on.topic(a.serveTopic),
		},
		{"DELETE", pathOwn + "/brokers/{broker}", superuser, "forgets a broker that is gone for good", a.on.broker(a.serveForget)},
		{
			"GET", pathOwn + "/checkup", superuser, "what `geminga doctor` checks; with `details=true` also metrics and stacks",
			a.withReports(func(ctx context.Context, details bool) any { return a.checkup.Collect(ctx, details) }),
		},
		{
			"GET", pathReport, superuser, "what a broker gives to the checkup; for other brokers",
			a.withReports(func(_ context.Context, details bool) any { return a.checkup.Report(details) }),
		},
		{"GET", pathPulse, superuser, "what a broker gives to the overview; for other brokers", a.on.broker(a.servePulse)},
		{"GET", pathOpenTopics, superuser, "the topics that a broker has open; for other brokers", a.on.broker(a.serveOpenTopics)},
	}
}

func wantsFresh(r *http.Request) bool { return r.URL.Query().Get("fresh") == "true" }

func (a *surveyAPI) serveOverview(w http.ResponseWriter, r *http.Request) error {
	return reply(w, a.overview.Describe(r.Context(), a.guard.viewer(r), wantsFresh(r)), nil)
}

func (a *surveyAPI) serveForget(w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.roster.Forget(r.Context(), r.PathValue("broker")))
}

func (a *surveyAPI) withReports(answer func(ctx context.Context, details bool) any) http.HandlerFunc {
	return a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
		if a.checkup.Report == nil {
			return refusal.ErrNotSupported
		}
		return reply(w, answer(r.Context(), r.URL.Query().Get("details") == "true"), nil)
	})
}

func (a *surveyAPI) serveTenants(w http.ResponseWriter, r *http.Request) error {
	tenants, err := a.inventory.Tenants(r.Context(), a.guard.viewer(r), wantsFresh(r))
	return reply(w, object{"tenants": tenants}, err)
}

func (a *surveyAPI) serveTopics(w http.ResponseWriter, r *http.Request) error {
	q, err := inventory.ParseQuery(r.URL.Query())
	if err != nil {
		return err
	}
	page, err := a.inventory.Topics(r.Context(), a.guard.viewer(r), q, wantsFresh(r))
	return reply(w, page, err)
}

// listing is a request for a list.
type listing struct {
	*inventory.Snapshot
	viewer inventory.Viewer
	query  *inventory.Query
}

func listSubscriptions(_ context.Context, l listing) (any, error) {
	return l.Subscriptions(l.viewer, l.query), nil
}

func listReplicators(_ context.Context, l listing) (any, error) {
	return l.Replication(l.viewer, l.query), nil
}

func (a *surveyAPI) listSchemas(ctx context.Context, l listing) (any, error) {
	return l.Schemas(ctx, a.schemas.SchemaRegistry(), l.viewer, l.query)
}

func (a *surveyAPI) fromSnapshot(list func(context.Context, listing) (any, error)) http.HandlerFunc {
	return a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
		q, err := inventory.ParseQuery(r.URL.Query())
		if err != nil {
			return err
		}
		s, err := a.inventory.Current(r.Context(), wantsFresh(r))
		if err != nil {
			return err
		}
		answer, err := list(r.Context(), listing{s, a.guard.viewer(r), q})
		return reply(w, answer, err)
	})
}

func (a *surveyAPI) serveTopic(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	detail, err := a.inventory.Describe(r.Context(), a.guard.viewer(r), name)
	return reply(w, detail, err)
}

func (a *surveyAPI) servePulse(w http.ResponseWriter, r *http.Request) error {
	return reply(w, a.overview.PulseHere(r.Context()), nil)
}

func (a *surveyAPI) serveOpenTopics(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	only := inventory.Choice{NonPersistent: query.Has("nonPersistent"), Members: query.Has("topic")}
	for _, text := range slices.Concat(query["topic"], query["among"]) {
		name, err := naming.ParseTopicName(text)
		if err != nil {
			return err
		}
		only.Topics = append(only.Topics, name)
	}
	return reply(w, a.inventory.OpenHere(only), nil)
}

func (a *surveyAPI) pulseAt(ctx context.Context, m ownership.Member) (p overview.Pulse, err error) {
	err = a.ask(ctx, m, pathPulse, &p)
	return p, err
}

func (a *surveyAPI) reportAt(ctx context.Context, m ownership.Member, details bool) (*selfreport.Daemon, error) {
	d := &selfreport.Daemon{}
	err := a.ask(ctx, m, fmt.Sprintf("%s?details=%t", pathReport, details), d)
	if err != nil && statusOf(err) == http.StatusNotFound {
		return nil, errors.ErrUnsupported
	}
	return d, err
}

// openAt may return more than was chosen: an older build knows only the parameter topic, and only once.
func (a *surveyAPI) openAt(ctx context.Context, m ownership.Member, only inventory.Choice) (parts []inventory.Part, err error) {
	query, parameter := url.Values{}, "among"
	if only.Members {
		parameter = "topic"
	}
	for _, name := range only.Topics {
		query.Add(parameter, name.String())
	}
	if only.NonPersistent {
		query.Set("nonPersistent", "true")
	}
	err = a.ask(ctx, m, pathOpenTopics+"?"+query.Encode(), &parts)
	return parts, err
}

func (a *surveyAPI) ask(ctx context.Context, m ownership.Member, path string, answer any) error {
	webURL := m.Web().For(a.peers.tls)
	if webURL == "" {
		return fmt.Errorf("%s has no web port that this broker may use", m.Name())
	}
	return peerCall{method: http.MethodGet, answer: answer}.send(ctx, a.peers.client, webURL+path)
}
