package admin

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"geminga/pkg/broker/scalable"
	"geminga/pkg/frontend/admin/scalableapi"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/layout"
)

const (
	pathScalable             = pathAdmin + "/scalable/{tenant}/{namespace}"
	pathScalableTopic        = pathScalable + "/{topic}"
	pathScalableSubscription = pathScalableTopic + "/subscriptions/{subscription}"
)

// scalableAPI serves scalable topics on any broker.
type scalableAPI struct {
	on       *adapter
	service  *scalable.Service
	policies *policiesAPI
}

func (a *scalableAPI) scalableRoutes() []route {
	const (
		ofRoles   = withAuthorization + "the actions of roles"
		ofScaling = "when segments split and merge by themselves"
	)
	rows := []route{
		{"GET", pathScalable, mayLookUp, "the topics that have each `property`, as `key=value`", a.on.namespace(a.list)},
		{"PUT", pathScalableTopic, tenantAdmin, "create one with `numInitialSegments`, and a body of properties", a.on.topic(a.create)},
		{"GET", pathScalableTopic, mayLookUp, "its graph", a.on.topic(a.serveGraph)},
		{"DELETE", pathScalableTopic, tenantAdmin, "delete it; with `force` also while clients are connected", a.on.topic(a.remove)},
		{"POST", pathScalableTopic + "/split/{segment}", tenantAdmin, "split a segment", a.on.topic(a.split)},
		{"POST", pathScalableTopic + "/merge/{segment}/{other}", tenantAdmin, "merge two neighbours", a.on.topic(a.merge)},
		{"POST", pathScalableTopic + "/rebucket/{segment}", tenantAdmin, "give it `bucketCount` buckets", a.on.topic(a.rebucket)},
		{"POST", pathScalableTopic + "/migrate", tenantAdmin,
			"make a persistent topic scalable; with `force` also while older clients are connected", a.on.topic(a.migrate)},
		{"GET", pathScalableTopic + "/stats", mayLookUp, "its statistics", a.on.topic(a.serveStats)},
		{"GET", pathScalableTopic + "/segments/{segment}/stats", mayLookUp, "those of a segment", a.on.topic(a.serveSegmentStats)},
		{"PUT", pathScalableSubscription, mayConsume, "create a subscription at the earliest message", a.on.topic(a.subscribe)},
		{"DELETE", pathScalableSubscription, mayConsume, "delete it; with `force` despite consumers", a.on.topic(a.unsubscribe)},
		{"POST", pathScalableSubscription + "/seek", mayConsume, "move it to a `timestamp`", a.on.topic(a.seek)},
		{"POST", pathScalableSubscription + "/skip-all", mayConsume, "acknowledge its backlog", a.on.topic(a.skipAll)},
		{"GET", pathScalableTopic + "/permissions", tenantAdmin, ofRoles, a.inScope(getPermissions)},
		{"POST", pathScalableTopic + "/permissions/{role}", tenantAdmin, ofRoles, a.inScope(grant)},
		{"DELETE", pathScalableTopic + "/permissions/{role}", tenantAdmin, ofRoles, a.inScope(revoke)},
	}
	for _, path := range []string{pathScalableTopic + "/autoScalePolicy", pathNamespace + "/scalableTopicAutoScalePolicy"} {
		rows = append(rows, route{"GET", path, tenantAdmin, ofScaling, a.inScope(getScaling)},
			route{"POST", path, tenantAdmin, ofScaling, a.inScope(a.setScaling)},
			route{"DELETE", path, tenantAdmin, ofScaling, a.inScope(removeScaling)})
	}
	return append(rows, route{"POST", scalable.CallsPath, superuser, "how brokers call each other (not in Pulsar)",
		a.on.broker(a.service.ServeCalls)})
}

// inScope is that of the policies for a namespace, or for a topic that must be scalable.
func (a *scalableAPI) inScope(serve func(policyScope) error) http.HandlerFunc {
	return a.policies.inScope(func(sc policyScope) error {
		if sc.topic != nil {
			if _, err := a.service.Record(sc.r.Context(), *sc.topic); err != nil {
				return err
			}
		}
		return serve(sc)
	})
}

func wholeNumber(what, text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%w: %s must be a whole number", errBadValue, what)
	}
	return n, nil
}

func segmentIn(r *http.Request, value string) (int64, error) {
	return wholeNumber("a segment", r.PathValue(value))
}

func isForced(r *http.Request) bool { return strings.EqualFold(r.URL.Query().Get("force"), "true") }

func (a *scalableAPI) list(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	properties := map[string]string{}
	for _, filter := range r.URL.Query()["property"] {
		key, value, ok := strings.Cut(filter, "=")
		if !ok {
			return fmt.Errorf("%w: a property is written key=value", errBadValue)
		}
		properties[key] = value
	}
	_, _, missing := a.policies.policies.PoliciesOfNamespace(r.Context(), ns)
	names, err := a.service.List(r.Context(), ns, properties)
	return reply(w, names, cmp.Or(missing, err))
}

func (a *scalableAPI) create(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var properties map[string]string
	n, err := wholeNumber("numInitialSegments", cmp.Or(r.URL.Query().Get("numInitialSegments"), "1"))
	if err := cmp.Or(err, readJSON(r, &properties)); err != nil {
		return err
	}
	return replyNoContent(w, a.service.CreateAsAdmin(r.Context(), name, int(n), properties))
}

func (a *scalableAPI) serveGraph(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	record, err := a.service.Record(r.Context(), name)
	if err != nil {
		return err
	}
	own, _, err := a.policies.policies.PoliciesOfTopic(r.Context(), name)
	return reply(w, scalableapi.MetadataOf(name, record, own.AutoScale), err)
}

func (a *scalableAPI) remove(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.service.Delete(r.Context(), name, isForced(r)))
}

func (a *scalableAPI) migrate(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.service.Migrate(r.Context(), name, isForced(r)))
}

// change plans with the segment that the path names.
func (a *scalableAPI) change(
	name naming.TopicName, r *http.Request, plan func(*layout.Graph, int64) (*layout.Change, error),
) error {
	id, err := segmentIn(r, "segment")
	if err != nil {
		return err
	}
	return a.service.Change(r.Context(), name, func(now *layout.Record) (*layout.Change, error) { return plan(&now.Graph, id) })
}

func (a *scalableAPI) split(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.change(name, r, (*layout.Graph).Split))
}

func (a *scalableAPI) merge(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	other, err := segmentIn(r, "other")
	if err != nil {
		return err
	}
	plan := func(g *layout.Graph, id int64) (*layout.Change, error) { return g.Merge(id, other) }
	return replyNoContent(w, a.change(name, r, plan))
}

func (a *scalableAPI) rebucket(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := wholeNumber("bucketCount", r.URL.Query().Get("bucketCount"))
	if err != nil {
		return err
	}
	plan := func(g *layout.Graph, id int64) (*layout.Change, error) { return g.Rebucket(id, int(n)) }
	return replyNoContent(w, a.change(name, r, plan))
}

func (a *scalableAPI) serveStats(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	survey, err := a.service.Survey(r.Context(), name)
	if err != nil {
		return err
	}
	rules, unusable := a.service.Rules(r.Context(), name)
	return reply(w, scalableapi.StatsOf(name, survey, rules, unusable), nil)
}

func (a *scalableAPI) serveSegmentStats(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	id, err := segmentIn(r, "segment")
	if err != nil {
		return err
	}
	st, sealed, err := a.service.SegmentStats(r.Context(), name, id)
	if err != nil {
		return err
	}
	return reply(w, scalableapi.SegmentStatsOf(id, st, sealed), nil)
}

func (a *scalableAPI) subscribe(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	kind := cmp.Or(r.URL.Query().Get("type"), scalableapi.Stream)
	if kind != scalableapi.Stream && kind != scalableapi.Queue {
		return fmt.Errorf("%w: type is STREAM or QUEUE", errBadValue)
	}
	return replyNoContent(w, a.service.CreateSubscription(r.Context(), name, subscriptionOf(r), kind == scalableapi.Queue))
}

func (a *scalableAPI) unsubscribe(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.service.DeleteSubscription(r.Context(), name, subscriptionOf(r), isForced(r)))
}

func (a *scalableAPI) seek(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	millis, err := wholeNumber("timestamp", r.URL.Query().Get("timestamp"))
	if err != nil {
		return err
	}
	return replyNoContent(w, a.service.Seek(r.Context(), name, subscriptionOf(r), millis))
}

func (a *scalableAPI) skipAll(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.service.SkipAll(r.Context(), name, subscriptionOf(r)))
}

func getScaling(sc policyScope) error {
	own, _, err := sc.read()
	if own.AutoScale == nil {
		return sc.answer(nil, err)
	}
	return sc.answer(own.AutoScale, err)
}

func (a *scalableAPI) setScaling(sc policyScope) error {
	var set map[string]any
	if err := readJSON(sc.r, &set); err != nil {
		return err
	}
	maps.DeleteFunc(set, func(_ string, value any) bool { return value == nil })
	var below policies
	var err error
	if sc.topic != nil {
		below, _, err = sc.broker.PoliciesOfNamespace(sc.r.Context(), sc.namespace)
	}
	if _, refused := a.service.RulesWith(policies{AutoScale: set}.Over(below).AutoScale); err != nil || refused != nil {
		return cmp.Or(err, refused)
	}
	return sc.change(func(p *policies) { p.AutoScale = set })
}

func removeScaling(sc policyScope) error { return sc.change(func(p *policies) { p.AutoScale = nil }) }
