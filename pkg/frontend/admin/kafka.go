package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/frontend/admin/kafkagroups"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
)

// A group is named by the parameter id, since a path cannot hold every name: it may be empty, or two dots.
const (
	pathKafka      = pathOwn + "/kafka"
	pathKafkaHere  = pathOwn + "/broker/kafka"
	subpathOffsets = "/offsetRange"
	subpathShare   = "/shareGroup"

	// maxKafkaBody has room for an offset in each of 100,000 partitions.
	maxKafkaBody = 4 << 20
)

// kafkaAPI serves Kafka's groups, configs and offsets on any broker.
type kafkaAPI struct {
	on        *adapter
	owners    *forwarder
	guard     *guard
	broker    *Broker
	inventory *inventory.Inventory
	cluster   *kafkagroups.Cluster
}

func newKafkaAPI(on *adapter, g *guard, topics *inventory.Inventory) *kafkaAPI {
	b := on.owners.opts.Broker
	a := &kafkaAPI{on: on, owners: on.owners, guard: g, broker: b, inventory: topics}
	a.cluster = &kafkagroups.Cluster{
		Coordinator: a.coordinatorOf, Brokers: a.everyBroker, Topic: b.DescribeTopic, Range: a.rangeAtOwner,
		Authorize: b.Authorizer.Authorize,
		Passes:    func(err error) bool { return statusOf(err) == http.StatusServiceUnavailable },
	}
	return a
}

func (a *kafkaAPI) kafkaRoutes() []route {
	const forBrokers = "the same for a caller, of the groups that a broker coordinates; for other brokers"
	rows := []route{
		{"GET", pathKafka + "/groups", anybody, "a page of the groups that the caller may use, with their lag",
			a.on.broker(a.serveGroups)},
		{"GET", pathKafka + "/group", anybody, "the group `id` with its members, offsets and lag, as of now",
			a.onGroup(a.serveGroup)},
		{"POST", pathKafka + "/group/reset", anybody, "move the offsets of a group without members, or preview that",
			a.onGroup(a.resetGroup)},
		{"DELETE", pathKafka + "/group", anybody, "delete a group without members, or its offsets in each `topic`",
			a.onGroup(a.deleteGroup)},
		{"GET", pathKafkaHere + "/groups", superuser, forBrokers, a.on.broker(a.serveGroupsHere)},
		{"GET", pathKafkaHere + "/group", superuser, forBrokers, a.onGroup(a.serveGroupHere)},
		{"GET", pathKafkaHere + "/group/check", superuser, forBrokers, a.onGroup(a.checkHere)},
		{"PUT", pathKafkaHere + "/group", superuser, forBrokers, a.onGroup(a.commitHere)},
		{"DELETE", pathKafkaHere + "/group", superuser, forBrokers, a.onGroup(a.deleteHere)},
		{"PUT", pathKafka + "/topics" + pathTopicName, authz.CreateTopic, "create a topic as a Kafka client would",
			a.on.persistent(a.createTopic)},
		{"GET", pathKafka + "/configs" + pathTopicName, authz.DescribeConfigs, "a topic's configs", a.on.persistent(a.serveConfigs)},
		{"POST", pathKafka + "/configs" + pathTopicName, authz.AlterConfigs, "change some of them",
			a.on.persistent(a.changeConfigs)},
		{"GET", pathKafka + "/offsets" + pathTopicName, authz.DescribeOffsets, "the first and the next offset of each partition",
			a.on.persistent(a.serveRanges)},
		{"GET", pathPersistent + subpathOffsets, superuser, "those of one partition; for other brokers",
			a.on.owner(a.serveRangeHere)},
		{"GET", pathPersistent + subpathShare, superuser, "the start of the share group `id` in a partition; for other brokers",
			a.on.owner(a.serveShareHere)},
		{"PUT", pathPersistent + subpathShare, superuser, "move it; for other brokers", a.on.owner(a.moveShareHere)},
		{"DELETE", pathPersistent + subpathShare, superuser, "delete it; for other brokers", a.on.owner(a.deleteShareHere)},
		{"POST", pathDeadLetters + pathTopicName, superuser, "store dead letters of a share group in a partition; for other brokers",
			a.on.persistent(a.writeDeadLettersHere)},
		{"PUT", pathShareMember, superuser, "give a member of a share group no records for a moment; for other brokers",
			a.on.broker(a.reserveMemberHere)},
	}
	if a.broker.Kafka == nil {
		for i := range rows {
			rows[i].serve = a.on.broker(func(http.ResponseWriter, *http.Request) error { return kafkaadmin.ErrOff })
		}
	}
	return rows
}

func (a *kafkaAPI) onGroup(serve func(kafkagroups.Call, http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
		query, err := url.ParseQuery(r.URL.RawQuery)
		if err != nil || len(query["id"]) != 1 {
			return fmt.Errorf("%w: name one group by the parameter id, escaped as the value of a form", errBadValue)
		}
		return serve(kafkagroups.Call{Who: auth.FromContext(r.Context()), GroupID: query.Get("id")}, w, r)
	})
}

// readStrictJSON refuses fields that it does not know. A misspelt dryRun must not make a change.
func readStrictJSON(r *http.Request, v any) error {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("%w: the body: %w", errBadValue, err)
	}
	return nil
}

func (a *kafkaAPI) serveGroups(w http.ResponseWriter, r *http.Request) error {
	q, err := inventory.ParseQuery(r.URL.Query())
	if err != nil {
		return err
	}
	s, err := a.inventory.Current(r.Context(), wantsFresh(r))
	if err != nil {
		return err
	}
	l := kafkagroups.Listing{Snapshot: s, Viewer: a.guard.viewer(r), Query: q}
	return reply(w, a.cluster.List(r.Context(), auth.FromContext(r.Context()), l), nil)
}

func (a *kafkaAPI) serveGroup(call kafkagroups.Call, w http.ResponseWriter, r *http.Request) error {
	detail, err := a.cluster.Describe(r.Context(), call)
	return reply(w, detail, err)
}

func (a *kafkaAPI) resetGroup(call kafkagroups.Call, w http.ResponseWriter, r *http.Request) error {
	var reset kafkagroups.Reset
	if err := readStrictJSON(r, &reset); err != nil {
		return err
	}
	plan, err := a.cluster.Reset(r.Context(), call, &reset)
	return reply(w, plan, err)
}

func (a *kafkaAPI) deleteGroup(call kafkagroups.Call, w http.ResponseWriter, r *http.Request) error {
	var topics []string
	for _, text := range r.URL.Query()["topic"] {
		name, err := kafkagroups.ParseTopic(text)
		if err != nil {
			return err
		}
		topics = append(topics, name.String())
	}
	return replyNoContent(w, a.cluster.Delete(r.Context(), call, topics))
}

func (a *kafkaAPI) createTopic(name naming.TopicName, w http.ResponseWriter, r *http.Request) (err error) {
	var topic struct {
		Partitions int               `json:"partitions"`
		Configs    map[string]string `json:"configs,omitempty"`
	}
	if err := readStrictJSON(r, &topic); err != nil {
		return err
	}
	topic.Partitions, err = a.broker.Kafka.Topics.Create(r.Context(), name, topic.Partitions, topic.Configs)
	return reply(w, topic, err)
}

func (a *kafkaAPI) serveConfigs(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	configs, err := a.broker.Kafka.Topics.Configs(r.Context(), name.Partitioned())
	return reply(w, configs, err)
}

func (a *kafkaAPI) changeConfigs(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	if name.Partition >= 0 {
		return fmt.Errorf("%w: %s is a partition, which has the configs of its topic", errBadValue, name)
	}
	var changes map[string]*string
	if err := readStrictJSON(r, &changes); err != nil {
		return err
	}
	return replyNoContent(w, a.broker.Kafka.Topics.ChangeConfigs(r.Context(), name, changes))
}

func timeIn(r *http.Request) (*int64, error) {
	text := r.URL.Query().Get("time")
	if text == "" {
		return nil, nil
	}
	millis, err := strconv.ParseInt(text, 10, 64)
	if err != nil || millis < 0 {
		return nil, fmt.Errorf("%w: time must be milliseconds since 1970", errBadValue)
	}
	return &millis, nil
}

func (a *kafkaAPI) serveRanges(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	millis, err := timeIn(r)
	if err != nil {
		return err
	}
	ranges, err := a.cluster.Ranges(r.Context(), name, millis)
	return reply(w, object{"partitions": ranges}, err)
}

func (a *kafkaAPI) serveRangeHere(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	millis, err := timeIn(r)
	if err != nil {
		return err
	}
	offsets, err := a.rangeHere(r.Context(), name, millis)
	return reply(w, offsets, err)
}

func (a *kafkaAPI) rangeHere(ctx context.Context, name naming.TopicName, millis *int64) (serving.OffsetRange, error) {
	offsets, err := a.broker.OffsetRange(ctx, name, millis)
	if name.Partition < 0 || !errors.Is(err, catalog.ErrNoSuchTopic) {
		return offsets, err
	}
	var unused serving.OffsetRange
	if millis != nil {
		unused.AtTime = &unused.End
	}
	return unused, nil
}

func (a *kafkaAPI) rangeAtOwner(ctx context.Context, name naming.TopicName, millis *int64) (serving.OffsetRange, error) {
	var offsets serving.OffsetRange
	call := peerCall{method: http.MethodGet, subpath: subpathOffsets, answer: &offsets}
	if millis != nil {
		call.query = url.Values{"time": {strconv.FormatInt(*millis, 10)}}
	}
	err := a.owners.atOwner(ctx, name, call, func() (err error) {
		offsets, err = a.rangeHere(ctx, name, millis)
		return err
	})
	return offsets, ofOlderBuild(err)
}

func (a *kafkaAPI) serveShareHere(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	progress, err := a.broker.Shares.ShareProgress(r.Context(), name, r.URL.Query().Get("id"))
	return reply(w, shareAnswer{progress}, err)
}

func (a *kafkaAPI) moveShareHere(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var offset int64
	if err := readStrictJSON(r, &offset); err != nil {
		return err
	}
	return replyNoContent(w, a.broker.Shares.MoveShare(r.Context(), name, r.URL.Query().Get("id"), offset))
}

func (a *kafkaAPI) deleteShareHere(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.broker.Shares.DeleteShare(r.Context(), name, r.URL.Query().Get("id")))
}

// ofOlderBuild keeps the 404 of a broker that lacks a route from being taken for a missing group or topic.
func ofOlderBuild(err error) error {
	if err != nil && statusOf(err) == http.StatusNotFound && unknownPath(err) {
		return &peerError{http.StatusNotImplemented, "a broker that this needs runs an older build: finish the upgrade first"}
	}
	return err
}

func (a *kafkaAPI) coordinatorOf(ctx context.Context, groupID string) (kafkaadmin.Groups, error) {
	at, err := a.broker.Kafka.Locate(ctx, groupID)
	if err != nil || at.Here {
		return a.broker.Kafka.Groups, err
	}
	return a.groupsAt(at.Web()), nil
}

func (a *kafkaAPI) everyBroker() map[string]kafkaadmin.Groups {
	live := a.broker.Brokers.Live() // this broker comes first
	all := map[string]kafkaadmin.Groups{live[0].Name(): a.broker.Kafka.Groups}
	for _, m := range live[1:] {
		all[m.Name()] = a.groupsAt(m.Web())
	}
	return all
}

func (a *kafkaAPI) groupsAt(web ownership.Endpoints) kafkaadmin.Groups {
	return remoteGroups{a.owners.opts.Client, web.For(a.owners.opts.PeerTLS)}
}

// remoteGroups calls another broker with this one's credentials. It names the caller's roles, which that broker checks.
type remoteGroups struct {
	client *http.Client
	webURL string
}

func (g remoteGroups) send(ctx context.Context, who auth.Identity, c peerCall) error {
	if g.webURL == "" {
		return errNoWebURL
	}
	c.query.Set("role", who.Role)
	c.query.Set("originalRole", who.Original)
	c.query.Set("alias", who.Alias)
	c.query.Set("host", who.Host.String())
	err := ofOlderBuild(c.send(ctx, g.client, g.webURL+pathKafkaHere+c.subpath+"?"+c.query.Encode()))
	switch statusOf(err) {
	case statusCallerDenied:
		return fmt.Errorf("%w%s", authz.ErrDenied, strings.TrimPrefix(err.Error(), authz.ErrDenied.Error()))
	case http.StatusNotImplemented, http.StatusServiceUnavailable:
		return fmt.Errorf("%s: %w", g.webURL, err)
	}
	return err
}

// statusCallerDenied stands for 403 between brokers, where that says that the broker's own credentials are refused.
const statusCallerDenied = http.StatusUnprocessableEntity

func forBroker(err error) error {
	if errors.Is(err, authz.ErrDenied) {
		return &peerError{statusCallerDenied, err.Error()}
	}
	return err
}

// callerIn returns the caller for whom another broker asks.
func callerIn(r *http.Request) auth.Identity {
	query := r.URL.Query()
	host, _ := netip.ParseAddr(query.Get("host")) // it may be unknown
	return auth.Identity{Role: query.Get("role"), Original: query.Get("originalRole"), Alias: query.Get("alias"), Host: host}
}

func (g remoteGroups) Check(ctx context.Context, who auth.Identity, need authz.Need, groupID string) error {
	query := url.Values{"id": {groupID}, "need": {string(need)}}
	return g.send(ctx, who, peerCall{method: http.MethodGet, subpath: "/group/check", query: query})
}

func (a *kafkaAPI) checkHere(call kafkagroups.Call, w http.ResponseWriter, r *http.Request) error {
	need := authz.Need(r.URL.Query().Get("need"))
	return replyNoContent(w, forBroker(a.broker.Kafka.Groups.Check(r.Context(), callerIn(r), need, call.GroupID)))
}

func (g remoteGroups) List(ctx context.Context, who auth.Identity) (all []kafkaadmin.Summary, err error) {
	err = g.send(ctx, who, peerCall{method: http.MethodGet, subpath: "/groups", query: url.Values{}, answer: &all})
	return all, err
}

func (a *kafkaAPI) serveGroupsHere(w http.ResponseWriter, r *http.Request) error {
	all, err := a.broker.Kafka.Groups.List(r.Context(), callerIn(r))
	return reply(w, append([]kafkaadmin.Summary{}, all...), err)
}

func (g remoteGroups) Describe(ctx context.Context, who auth.Identity, groupID string) (group kafkaadmin.Group, err error) {
	err = g.send(ctx, who, peerCall{method: http.MethodGet, subpath: "/group", query: url.Values{"id": {groupID}},
		answer: &group})
	if statusOf(err) == http.StatusNotFound {
		return group, fmt.Errorf("%w: %.200q", kafkaadmin.ErrNoGroup, groupID)
	}
	return group, err
}

func (a *kafkaAPI) serveGroupHere(call kafkagroups.Call, w http.ResponseWriter, r *http.Request) error {
	group, err := a.broker.Kafka.Groups.Describe(r.Context(), callerIn(r), call.GroupID)
	return reply(w, group, forBroker(err))
}

func (g remoteGroups) Commit(ctx context.Context, who auth.Identity, groupID string, offsets kafkaadmin.Offsets) error {
	return g.send(ctx, who, peerCall{method: http.MethodPut, subpath: "/group", query: url.Values{"id": {groupID}},
		body: offsets})
}

func (a *kafkaAPI) commitHere(call kafkagroups.Call, w http.ResponseWriter, r *http.Request) error {
	var offsets kafkaadmin.Offsets
	if err := readStrictJSON(r, &offsets); err != nil {
		return err
	}
	return replyNoContent(w, forBroker(a.broker.Kafka.Groups.Commit(r.Context(), callerIn(r), call.GroupID, offsets)))
}

func (g remoteGroups) Delete(ctx context.Context, who auth.Identity, groupID string, topics []string) error {
	return g.send(ctx, who, peerCall{method: http.MethodDelete, subpath: "/group",
		query: url.Values{"id": {groupID}, "topic": topics}})
}

func (a *kafkaAPI) deleteHere(call kafkagroups.Call, w http.ResponseWriter, r *http.Request) error {
	err := a.broker.Kafka.Groups.Delete(r.Context(), callerIn(r), call.GroupID, r.URL.Query()["topic"])
	return replyNoContent(w, forBroker(err))
}
