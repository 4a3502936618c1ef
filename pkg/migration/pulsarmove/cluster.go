package pulsarmove

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
)

// side names one of the two clusters in messages and in the journal.
type side string

const (
	onPulsar  side = "Pulsar"
	onGeminga side = "Geminga"
)

// Connect returns a new client of the brokers of a topic's cluster, with client.Options.Replicator set.
type Connect func(context.Context, naming.TopicName) (*client.Client, error)

// cluster is one of the two sides. Its own methods name it in their errors.
type cluster struct {
	*adminclient.Client
	side     side
	name     string
	settings settings
	connect  Connect
	// readTimeout is how long a reader waits for an entry that it knows to exist.
	readTimeout time.Duration

	mu     sync.Mutex
	binary *client.Client // nil: not connected yet
}

func openCluster(ctx context.Context, s side, admin *adminclient.Client, connect Connect, readTimeout time.Duration) (*cluster, error) {
	c := &cluster{Client: admin, side: s, connect: connect, readTimeout: readTimeout}
	if err := c.readSettings(ctx); err != nil {
		return nil, err
	}
	c.name = c.settings.text("clusterName")
	if c.name == "" {
		return nil, fmt.Errorf("%s: %w: its settings have no clusterName", s, adminclient.ErrBadAnswer)
	}
	return c, nil
}

// brokers returns the client of the binary protocol, which all topics share.
func (c *cluster) brokers(ctx context.Context, topic naming.TopicName) (_ *client.Client, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.binary == nil {
		c.binary, err = c.connect(ctx, topic)
	}
	return c.binary, c.failed("its brokers", err)
}

func (c *cluster) close() {
	if c.binary != nil {
		c.binary.Close()
	}
}

// sideError says which cluster an error comes from.
type sideError struct {
	side    side
	subject any
	cause   error
}

func (e *sideError) Error() string { return fmt.Sprintf("%s, %v: %v", e.side, e.subject, e.cause) }
func (e *sideError) Unwrap() error { return e.cause }

func (c *cluster) failed(subject any, err error) error {
	if err == nil {
		return nil
	}
	return &sideError{c.side, subject, err}
}

func (c *cluster) get(ctx context.Context, path string, answer any) error {
	return c.failed("GET "+path, c.Do(ctx, http.MethodGet, path, nil, answer))
}

func (c *cluster) send(ctx context.Context, method, path string, body any) error {
	return c.failed(method+" "+path, c.Do(ctx, method, path, body, nil))
}

// unless drops a refusal with a status: 409 of what exists already, 404 of what is gone.
func unless(status int, err error) error {
	if adminclient.StatusOf(err) == status {
		return nil
	}
	return err
}

// unlessNoRoute also drops the refusals of a version that lacks a route.
func unlessNoRoute(err error) error {
	return unless(http.StatusNotImplemented, unless(http.StatusMethodNotAllowed, unless(http.StatusNotFound, err)))
}

func (c *cluster) readSettings(ctx context.Context) error {
	return c.get(ctx, settingPlace("runtime").Path, &c.settings)
}

// storedSettings returns the dynamic settings that have been changed.
func (c *cluster) storedSettings(ctx context.Context) (stored settings, err error) {
	err = unless(http.StatusNotFound, c.get(ctx, settingPlace("values").Path, &stored))
	return stored, err
}

func (c *cluster) dynamicSettingNames(ctx context.Context) (names []string, err error) {
	err = c.get(ctx, root+"/brokers/configuration", &names)
	return names, err
}

// storeSetting removes the setting if the value is empty.
func (c *cluster) storeSetting(ctx context.Context, at place, value string) error {
	if value == "" {
		return c.send(ctx, http.MethodDelete, at.Path, nil)
	}
	return c.send(ctx, http.MethodPost, at.Path+"/"+url.PathEscape(value), nil)
}

func (c *cluster) version(ctx context.Context) (string, error) {
	var text string
	err := c.get(ctx, root+"/brokers/version", &text)
	return strings.Trim(text, "\"\n"), err
}

// running lists a service's instances in a namespace. A refusal means that this Pulsar has no such service.
func (c *cluster) running(ctx context.Context, s service, ns naming.NamespaceName) (names []string, _ error) {
	err := c.get(ctx, string(s)+strings.TrimPrefix(adminclient.NamespacePath(ns), root+"/namespaces/"), &names)
	if status := adminclient.StatusOf(err); status == 0 || status == http.StatusTooManyRequests {
		return names, err
	}
	return nil, nil
}

// recordOf returns a cluster's record; nil if it is not registered.
func (c *cluster) recordOf(ctx context.Context, name string) (adminclient.ClusterData, error) {
	data, err := c.Cluster(ctx, name)
	return data, c.failed("cluster "+name, unless(http.StatusNotFound, err))
}

func (c *cluster) clusterList(ctx context.Context, at place) (list []string, err error) {
	err = c.get(ctx, at.Path, &list)
	return list, err
}

// properties is empty for a namespace or a topic that does not exist.
func (c *cluster) properties(ctx context.Context, scope adminclient.Scope) (all map[string]string, err error) {
	err = unless(http.StatusNotFound, c.get(ctx, propertiesOf(scope).Path, &all))
	return all, err
}

func (c *cluster) addProperties(ctx context.Context, scope adminclient.Scope, some map[string]string) error {
	if len(some) == 0 {
		return nil
	}
	at := propertiesOf(scope)
	return c.send(ctx, at.Method, at.Path, some)
}

func (c *cluster) deleteProperty(ctx context.Context, ns naming.NamespaceName, key string) error {
	return c.send(ctx, http.MethodDelete, adminclient.NamespacePath(ns)+"/property/"+key, nil)
}

func (c *cluster) setSubscriptionProperties(
	ctx context.Context, t naming.TopicName, subscription string, all map[string]string,
) error {
	at := put("subscription/" + adminclient.SubscriptionSegment(subscription) + "/properties").of(adminclient.Scope{Topic: &t})
	return c.send(ctx, at.Method, at.Path, all)
}

// namespacePolicies returns all that a namespace sets, and those that policyTable leaves out.
func (c *cluster) namespacePolicies(
	ctx context.Context, ns naming.NamespaceName,
) (all policyFields, own namespacePolicies, _ error) {
	var text json.RawMessage
	if err := c.get(ctx, adminclient.NamespacePath(ns), &text); err != nil {
		return nil, own, err
	}
	for _, into := range []any{&all, &own} {
		if err := json.Unmarshal(text, into); err != nil {
			return nil, own, c.failed(ns, fmt.Errorf("%w: %w", adminclient.ErrBadAnswer, err))
		}
	}
	return all, own, nil
}

// setPolicy removes the policy if the value is unset.
func (c *cluster) setPolicy(ctx context.Context, at place, value policyValue) error {
	switch {
	case value == unset:
		return c.send(ctx, http.MethodDelete, at.Path, nil)
	case at.Parameter != "":
		return c.send(ctx, at.Method, at.with(at.Parameter, string(value)).Path, nil)
	}
	return c.send(ctx, at.Method, at.Path, json.RawMessage(value))
}

// readPolicy reads what one level sets. A route that this version lacks sets nothing.
func (c *cluster) readPolicy(ctx context.Context, p *policy, at place) (policyValue, error) {
	path := at.Path
	if p.quota != "" {
		path = strings.Replace(path, "/backlogQuota?", "/backlogQuotaMap?", 1)
	}
	var text string
	err := unlessNoRoute(c.get(ctx, path, &text))
	return p.ofRoute(valueIn([]byte(text))), err
}

// partitions returns absent for a topic that has been deleted since it was listed.
func (c *cluster) partitions(ctx context.Context, name naming.TopicName) (int, error) {
	t, err := c.Topic(ctx, name)
	if adminclient.IsNotFound(err) {
		return absent, nil
	}
	return t.Partitions, c.failed(name, err)
}

// readView reads the positions before the backlogs, so a backlog of 0 covers the last entry that it has seen.
func (c *cluster) readView(ctx context.Context, name naming.TopicName, other *cluster) (_ view, err error) {
	var internal adminclient.InternalStats
	var stats topicStats
	if name.IsPersistent() {
		internal, err = c.InternalStats(ctx, name)
		err = c.failed(name, err)
	}
	if err == nil {
		err = c.get(ctx, adminclient.TopicPath(name)+"/stats?getPreciseBacklog=true&subscriptionBacklogSize=false", &stats)
	}
	if err != nil {
		return view{}, unless(http.StatusNotFound, err)
	}
	return newView(internal, stats, other.name), nil
}

// settings are those in force on a broker.
type settings map[string]any

func (s settings) text(name string) string {
	if s[name] == nil {
		return ""
	}
	return fmt.Sprint(s[name])
}

func (s settings) number(name string) int64 {
	n, _ := strconv.ParseFloat(s.text(name), 64)
	return int64(n)
}

func (s settings) on(name string) bool { return s.text(name) == "true" }
