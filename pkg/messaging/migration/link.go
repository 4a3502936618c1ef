package migration

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"geminga/pkg/messaging/adminclient"
)

// Link says how the brokers of one cluster reach the other.
type Link struct {
	// Record has fields of Pulsar's ClusterData. The addresses that it leaves out are those that the cluster gives of itself.
	Record map[string]any
	// Needed says that those addresses alone will not do, because the cluster wants TLS or credentials.
	Needed bool
}

const startAt = "replicationStartAt"

func clusterPath(name string) string { return root + "/clusters/" + url.PathEscape(name) }

func (j *Job) other(c *cluster) *cluster {
	if c == j.pulsar {
		return j.geminga
	}
	return j.pulsar
}

func (j *Job) side(title string) *cluster {
	if title == j.pulsar.title {
		return j.pulsar
	}
	return j.geminga
}

// registration is the record that a cluster has, or is to get, of the other.
type registration struct {
	fields map[string]any // nil: it cannot be known
	exists bool
	write  bool
}

func (r registration) address() string {
	if tls, _ := r.fields["brokerClientTlsEnabled"].(bool); tls {
		return settings(r.fields).text("brokerServiceUrlTls")
	}
	return settings(r.fields).text("brokerServiceUrl")
}

// registrationOn keeps a record that somebody else has made.
func (j *Job) registrationOn(ctx context.Context, c *cluster) (r registration, _ error) {
	to, link := j.other(c), j.opts.ToPulsar
	if c == j.pulsar {
		link = j.opts.ToGeminga
	}
	if err := unless(http.StatusNotFound, c.get(ctx, clusterPath(to.name), &r.fields)); err != nil {
		return r, err
	}
	_, ours := j.journal.find(record{Kind: kindCluster, On: c.title})
	if r.exists = r.fields != nil; r.exists && (!ours || link.Record == nil) || link.Needed && link.Record == nil {
		return r, nil
	}
	var own settings
	if err := unless(http.StatusNotFound, to.get(ctx, clusterPath(to.name), &own)); err != nil {
		return r, err
	}
	suffix := ""
	if link.Record["brokerClientTlsEnabled"] == true {
		suffix = "Tls"
	}
	r.fields, r.write = map[string]any{}, true
	for _, name := range []string{"serviceUrl" + suffix, "brokerServiceUrl" + suffix} {
		if address := own.text(name); address != "" {
			r.fields[name] = address
		}
	}
	maps.Copy(r.fields, link.Record)
	return r, nil
}

func (j *Job) register(ctx context.Context, c *cluster) error {
	r, err := j.registrationOn(ctx, c)
	if err != nil || !r.write {
		return err
	}
	if err := j.journal.note(ctx, record{Kind: kindCluster, On: c.title}); err != nil {
		return err
	}
	method := http.MethodPut
	if r.exists {
		method = http.MethodPost
	}
	return c.send(ctx, method, clusterPath(j.other(c).name), r.fields)
}

// startAtEarliest makes Pulsar's new replicators send what is stored already. It must stay so until the end: a topic that is opened
// or created later gets its replicator then.
func (j *Job) startAtEarliest(ctx context.Context) error {
	earliest := func() bool { return strings.EqualFold(j.pulsar.settings.text(startAt), "earliest") }
	if err := j.pulsar.readSettings(ctx); err != nil || earliest() {
		return err
	}
	var stored settings
	if err := unless(http.StatusNotFound, j.pulsar.get(ctx, root+"/brokers/configuration/values", &stored)); err != nil {
		return err
	}
	r := record{Kind: kindSetting, On: j.pulsar.title, Place: place{Path: root + "/brokers/configuration/" + startAt}, Value: stored.text(startAt)}
	if err := j.journal.note(ctx, r); err != nil {
		return err
	}
	if err := j.pulsar.send(ctx, http.MethodPost, r.Place.Path+"/earliest", nil); err != nil {
		return err
	}
	return j.await(ctx, func() (string, error) {
		if err := j.pulsar.readSettings(ctx); err != nil || earliest() {
			return "", err
		}
		return "Pulsar does not show " + startAt + "=earliest", nil
	})
}

// edited returns a list of clusters with or without the other one. Every list that is sent comes from here.
func (j *Job) edited(c *cluster, subject string, list []string, with bool) ([]string, error) {
	other := j.other(c).name
	list = slices.DeleteFunc(slices.Clone(list), func(name string) bool { return name == other })
	if !slices.Contains(list, c.name) {
		return nil, c.failed(subject, fmt.Errorf("%w: %q has no %q", errOwnAbsent, list, c.name))
	}
	if with {
		list = append(list, other)
	}
	return list, nil
}

// globalList is the Value of a record whose topic had only a global list, which the local one covers.
const globalList = "global"

// addToList adds the other cluster to a list of a namespace or a topic.
func (j *Job) addToList(ctx context.Context, c *cluster, namespace, path string) error {
	r := record{Kind: kindList, On: c.title, Owner: namespace, Place: place{Path: path}}
	var list []string
	err := c.get(ctx, path, &list)
	if err == nil && len(list) == 0 {
		r.Value, err = globalList, c.get(ctx, withQuery(path, "isGlobal", "true"), &list)
	}
	if err != nil || slices.Contains(list, j.other(c).name) {
		return err
	}
	if list, err = j.edited(c, path, list, true); err != nil {
		return err
	}
	if err := j.journal.note(ctx, r); err != nil {
		return err
	}
	return c.send(ctx, http.MethodPost, path, list)
}

func (j *Job) removeFromList(ctx context.Context, c *cluster, r record) error {
	var list, global []string
	path := r.Place.Path
	err := c.get(ctx, path, &list)
	if err != nil || !slices.Contains(list, j.other(c).name) {
		return unless(http.StatusNotFound, err)
	}
	if list, err = j.edited(c, path, list, false); err != nil {
		return err
	}
	if r.Value == globalList {
		if err := c.get(ctx, withQuery(path, "isGlobal", "true"), &global); err != nil {
			return err
		}
		if slices.Equal(slices.Sorted(slices.Values(list)), slices.Sorted(slices.Values(global))) {
			return c.send(ctx, http.MethodDelete, path, nil)
		}
	}
	return c.send(ctx, http.MethodPost, path, list)
}

// allow lets a tenant use the other cluster, or no longer.
func (j *Job) allow(ctx context.Context, c *cluster, name string, allowed bool) error {
	tenant, err := c.Tenant(ctx, name)
	if err != nil || slices.Contains(tenant.AllowedClusters, j.other(c).name) == allowed {
		return c.failed("tenant "+name, err)
	}
	if tenant.AllowedClusters, err = j.edited(c, "tenant "+name, tenant.AllowedClusters, allowed); err != nil {
		return err
	}
	if allowed {
		if err := j.journal.note(ctx, record{Kind: kindTenant, On: c.title, Owner: name}); err != nil {
			return err
		}
	}
	return c.failed("tenant "+name, c.UpdateTenant(ctx, name, tenant))
}

// link switches replication on, in both directions.
func (j *Job) link(ctx context.Context, ns *namespace) error {
	for _, c := range []*cluster{j.pulsar, j.geminga} {
		var now namespacePolicies
		if err := c.get(ctx, ns.path(), &now); err != nil {
			return err
		}
		if err := j.allow(ctx, c, ns.name.Tenant, true); err != nil {
			return err
		}
		if len(now.Allowed) > 0 {
			if err := j.addToList(ctx, c, ns.String(), ns.path()+"/allowedClusters"); err != nil {
				return err
			}
		}
		if err := j.addToList(ctx, c, ns.String(), ns.path()+"/replication"); err != nil {
			return err
		}
	}
	for _, t := range ns.topics {
		if len(t.clusters) > 0 {
			if err := j.addToList(ctx, j.pulsar, ns.String(), adminclient.TopicPath(t.Name)+"/replication"); err != nil {
				return err
			}
		}
	}
	return nil
}

// undo reverses the changes of a kind that are wanted, and forgets them.
func (j *Job) undo(ctx context.Context, kind string, wanted func(record) bool) error {
	for _, r := range j.journal.list(kind, wanted) {
		var err error
		switch c := j.side(r.On); kind {
		case kindPolicy:
			err = c.set(ctx, r.Place, r.Value)
		case kindList:
			err = j.removeFromList(ctx, c, r)
		case kindTenant:
			err = j.allow(ctx, c, r.Owner, false)
		case kindCluster:
			err = j.persist(ctx, http.StatusPreconditionFailed, func() error { return c.send(ctx, http.MethodDelete, clusterPath(j.other(c).name), nil) })
		case kindSetting:
			if r.Value == "" {
				err = c.send(ctx, http.MethodDelete, r.Place.Path, nil)
			} else {
				err = c.send(ctx, http.MethodPost, r.Place.Path+"/"+url.PathEscape(r.Value), nil)
			}
		}
		if err := unless(http.StatusNotFound, err); err != nil {
			return err
		}
		if err := j.journal.remove(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// undoShared reverses what no namespace needs any more.
func (j *Job) undoShared(ctx context.Context) error {
	needed := map[string]bool{} // by owner
	for _, r := range j.journal.list(kindState, func(r record) bool { return underWay(r.Value) }) {
		tenant, _, _ := strings.Cut(r.Owner, "/")
		needed[tenant], needed[""] = true, true
	}
	for _, kind := range []string{kindTenant, kindSetting, kindCluster} {
		if err := j.undo(ctx, kind, func(r record) bool { return !needed[r.Owner] }); err != nil {
			return err
		}
	}
	return nil
}
