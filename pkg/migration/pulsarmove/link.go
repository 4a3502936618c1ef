package pulsarmove

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/remote/adminclient"
)

// Link says how the brokers of one cluster reach the other.
type Link struct {
	// Record has fields of Pulsar's ClusterData. The addresses that it leaves out are those that the cluster gives of itself.
	Record map[string]any
	// Needed says that those addresses alone will not do, because the cluster wants TLS or credentials.
	Needed bool
}

const startAt = "replicationStartAt"

// registration is the record that a cluster has, or is to get, of the other.
type registration struct {
	fields adminclient.ClusterData // nil: it cannot be known
	exists bool
	ours   bool // the job has made it
	write  bool
}

func (r registration) address() string {
	if tls, _ := r.fields["brokerClientTlsEnabled"].(bool); tls {
		return settings(r.fields).text("brokerServiceUrlTls")
	}
	return settings(r.fields).text("brokerServiceUrl")
}

// writes reports whether the job must store a record. It keeps one that somebody else has made.
func (l Link) writes(existing registration) bool {
	if l.Record == nil {
		return !existing.exists && !l.Needed
	}
	return !existing.exists || existing.ours
}

// recordWith completes the link by the record that its cluster has of itself.
func (l Link) recordWith(own adminclient.ClusterData) adminclient.ClusterData {
	suffix := ""
	if l.Record["brokerClientTlsEnabled"] == true {
		suffix = "Tls"
	}
	fields := adminclient.ClusterData{}
	for _, name := range []string{"serviceUrl" + suffix, "brokerServiceUrl" + suffix} {
		if address := settings(own).text(name); address != "" {
			fields[name] = address
		}
	}
	maps.Copy(fields, l.Record)
	return fields
}

// linker sets up replication between the clusters, and undoes the changes that the journal records.
type linker struct {
	*env
}

func (lk *linker) registrationOn(ctx context.Context, c *cluster) (r registration, err error) {
	to, link := lk.other(c), lk.opts.ToPulsar
	if c == lk.pulsar {
		link = lk.opts.ToGeminga
	}
	r.fields, err = c.recordOf(ctx, to.name)
	if err != nil {
		return r, err
	}
	r.exists = r.fields != nil
	_, r.ours = lk.journal.find(record{Kind: kindCluster, On: c.side})
	if !link.writes(r) {
		return r, nil
	}
	own, err := to.recordOf(ctx, to.name)
	r.fields, r.write = link.recordWith(own), true
	return r, err
}

func (lk *linker) register(ctx context.Context, c *cluster) error {
	r, err := lk.registrationOn(ctx, c)
	if err != nil || !r.write {
		return err
	}
	if err := lk.journal.note(ctx, record{Kind: kindCluster, On: c.side}); err != nil {
		return err
	}
	name := lk.other(c).name
	if r.exists {
		return c.failed("cluster "+name, c.UpdateCluster(ctx, name, r.fields))
	}
	return c.failed("cluster "+name, unless(http.StatusConflict, c.CreateCluster(ctx, name, r.fields)))
}

// startAtEarliest makes Pulsar's new replicators send what is stored already. It must stay so until the end: a topic that is
// opened or created later gets its replicator then.
func (lk *linker) startAtEarliest(ctx context.Context) error {
	earliest := func() bool { return strings.EqualFold(lk.pulsar.settings.text(startAt), "earliest") }
	if err := lk.pulsar.readSettings(ctx); err != nil || earliest() {
		return err
	}
	stored, err := lk.pulsar.storedSettings(ctx)
	if err != nil {
		return err
	}
	r := record{Kind: kindSetting, On: onPulsar, Place: settingPlace(startAt), Value: stored.text(startAt)}
	if err := lk.journal.note(ctx, r); err != nil {
		return err
	}
	if err := lk.pulsar.storeSetting(ctx, r.Place, "earliest"); err != nil {
		return err
	}
	return lk.await(ctx, func() ([]delay, error) {
		if err := lk.pulsar.readSettings(ctx); err != nil || earliest() {
			return nil, err
		}
		return []delay{{Subject: startAt + "=earliest", Reason: "Pulsar does not show a setting."}}, nil
	})
}

// editedList returns a cluster's list with or without the other one. Every list that is sent comes from here.
func editedList(list []string, own, other string, with bool) ([]string, error) {
	list = filter(list, func(name string) bool { return name != other })
	if !slices.Contains(list, own) {
		return nil, fmt.Errorf("%w: %q has no %q", errOwnAbsent, list, own)
	}
	if with {
		list = append(list, other)
	}
	return list, nil
}

// globalList is the Value of a record whose topic had only a global list, which the local one covers.
const globalList = "global"

// addToList adds the other cluster to a list of a namespace or a topic.
func (lk *linker) addToList(ctx context.Context, c *cluster, ns *namespace, at place) error {
	r := record{Kind: kindList, On: c.side, Owner: ns.String(), Place: at}
	list, err := c.clusterList(ctx, at)
	if err == nil && len(list) == 0 {
		r.Value = globalList
		list, err = c.clusterList(ctx, at.global())
	}
	if err != nil || slices.Contains(list, lk.other(c).name) {
		return err
	}
	if list, err = editedList(list, c.name, lk.other(c).name, true); err != nil {
		return c.failed(at.Path, err)
	}
	if err := lk.journal.note(ctx, r); err != nil {
		return err
	}
	return c.send(ctx, http.MethodPost, at.Path, list)
}

func (lk *linker) removeFromList(ctx context.Context, c *cluster, r record) error {
	list, err := c.clusterList(ctx, r.Place)
	if err != nil || !slices.Contains(list, lk.other(c).name) {
		return err
	}
	if list, err = editedList(list, c.name, lk.other(c).name, false); err != nil {
		return c.failed(r.Place.Path, err)
	}
	if r.Value == globalList {
		global, err := c.clusterList(ctx, r.Place.global())
		if err != nil {
			return err
		}
		if slices.Equal(slices.Sorted(slices.Values(list)), slices.Sorted(slices.Values(global))) {
			return c.send(ctx, http.MethodDelete, r.Place.Path, nil)
		}
	}
	return c.send(ctx, http.MethodPost, r.Place.Path, list)
}

// allow lets a tenant use the other cluster, or no longer.
func (lk *linker) allow(ctx context.Context, c *cluster, name string, allowed bool) error {
	tenant, err := c.Tenant(ctx, name)
	if err != nil || slices.Contains(tenant.AllowedClusters, lk.other(c).name) == allowed {
		return c.failed("tenant "+name, err)
	}
	tenant.AllowedClusters, err = editedList(tenant.AllowedClusters, c.name, lk.other(c).name, allowed)
	if err != nil {
		return c.failed("tenant "+name, err)
	}
	if allowed {
		if err := lk.journal.note(ctx, record{Kind: kindTenant, On: c.side, Owner: name}); err != nil {
			return err
		}
	}
	return c.failed("tenant "+name, c.UpdateTenant(ctx, name, tenant))
}

// link switches replication on, in both directions.
func (lk *linker) link(ctx context.Context, ns *namespace) error {
	for _, c := range []*cluster{lk.pulsar, lk.geminga} {
		_, now, err := c.namespacePolicies(ctx, ns.name)
		if err != nil {
			return err
		}
		if err := lk.allow(ctx, c, ns.name.Tenant, true); err != nil {
			return err
		}
		if len(now.Allowed) > 0 {
			if err := lk.addToList(ctx, c, ns, allowedClustersOf(ns.scope())); err != nil {
				return err
			}
		}
		if err := lk.addToList(ctx, c, ns, replicationClustersOf(ns.scope())); err != nil {
			return err
		}
	}
	for _, t := range ns.topics {
		if len(t.clusters) > 0 {
			if err := lk.addToList(ctx, lk.pulsar, ns, replicationClustersOf(t.scope())); err != nil {
				return err
			}
		}
	}
	return nil
}

// undo reverses the changes of a kind that are wanted, and forgets them.
func (lk *linker) undo(ctx context.Context, kind recordKind, wanted func(record) bool) error {
	for _, r := range lk.journal.list(kind, wanted) {
		if err := unless(http.StatusNotFound, lk.reverse(ctx, r)); err != nil {
			return err
		}
		if err := lk.journal.remove(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func (lk *linker) reverse(ctx context.Context, r record) error {
	switch c := lk.clusterOn(r.On); r.Kind {
	case kindList:
		return lk.removeFromList(ctx, c, r)
	case kindTenant:
		return lk.allow(ctx, c, r.Owner, false)
	case kindCluster:
		name := lk.other(c).name
		return c.failed("cluster "+name, lk.retryOn(ctx, http.StatusPreconditionFailed, func() error {
			return c.DeleteCluster(ctx, name)
		}))
	case kindSetting:
		return c.storeSetting(ctx, r.Place, r.Value)
	default:
		return c.setPolicy(ctx, r.Place, policyValue(r.Value))
	}
}

// undoShared reverses what no namespace needs any more.
func (lk *linker) undoShared(ctx context.Context) error {
	needed := map[string]bool{} // by owner
	for _, r := range lk.journal.list(kindState, func(r record) bool { return state(r.Value).underWay() }) {
		tenant, _, _ := strings.Cut(r.Owner, "/")
		needed[tenant], needed[""] = true, true
	}
	for _, kind := range []recordKind{kindTenant, kindSetting, kindCluster} {
		if err := lk.undo(ctx, kind, func(r record) bool { return !needed[r.Owner] }); err != nil {
			return err
		}
	}
	return nil
}
