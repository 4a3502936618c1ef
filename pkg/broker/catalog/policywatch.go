package catalog

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// policyWatch caches the policies of all namespaces and topics and the admins of all tenants, by watching the metadata. So
// clients need no read for them, and open topics learn of changes.
type policyWatch struct {
	meta   *metastore.Store
	config *liveConfig
	mu     struct {
		sync.Mutex
		byKey   map[string]watchedPolicies
		grants  grantIndex
		waiting map[string]bool // prefixes whose initial listing is not complete
		changed chan struct{}   // closed and replaced when changes have been posted to their topics
	}
}

type watchedPolicies struct {
	policy.Policies
	adminRoles []string // of a tenant
	unused     bool     // see fieldUnused
	exists     bool     // false for a namespace that is deleted
	posted     int64    // the version of the record that has been posted to the open topics
}

func newPolicyWatch(meta *metastore.Store, config *liveConfig) *policyWatch {
	w := &policyWatch{meta: meta, config: config}
	w.mu.byKey = map[string]watchedPolicies{}
	w.mu.waiting = map[string]bool{metadata.TenantsPrefix: true, metadata.NamespacesPrefix: true, metadata.TopicPoliciesPrefix: true}
	w.mu.changed = make(chan struct{})
	return w
}

// follow watches the records below a prefix until ctx ends, and reports each change.
func (w *policyWatch) follow(ctx context.Context, prefix string, changed func(keys []string)) {
	w.meta.Watch(ctx, prefix, func(items []metadata.Item, synced bool) {
		switch versions, all := w.apply(prefix, items, synced); {
		case all:
			changed(nil)
			w.posted(versions)
		case len(versions) > 0:
			changed(slices.Collect(maps.Keys(versions)))
			w.posted(versions)
		}
	})
}

// apply stores changed records and returns their versions, and whether this completes the watch's initial listing.
func (w *policyWatch) apply(prefix string, items []metadata.Item, synced bool) (versions map[string]int64, all bool) {
	versions = map[string]int64{}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, item := range items {
		p, err := watchedIn(item)
		if err != nil {
			w.config.opts.Logger.Warn("policies are not applied", "record", item.Key, "reason", err)
			continue
		}
		versions[item.Key] = item.Version
		before := w.mu.byKey[item.Key]
		if !p.grantsSame(before) {
			w.config.grantChanges.Add(1)
		}
		w.mu.byKey[item.Key] = p
		if item.Version == 0 || p.unused {
			delete(w.mu.byKey, item.Key)
		}
		w.mu.grants.replace(before, w.mu.byKey[item.Key])
	}
	return versions, setOrDelete(w.mu.waiting, prefix, !synced)
}

func (w *policyWatch) posted(versions map[string]int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, version := range versions {
		if p, ok := w.mu.byKey[key]; ok {
			p.posted = version
			w.mu.byKey[key] = p
		}
	}
	close(w.mu.changed)
	w.mu.changed = make(chan struct{})
}

// awaitChange waits up to a second until this broker applies a version of the record newer than after. So a script that sets a
// policy finds it in force at its next step.
func (w *policyWatch) awaitChange(ctx context.Context, key string, after int64) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for {
		w.mu.Lock()
		posted, changed := w.mu.byKey[key].posted, w.mu.changed
		w.mu.Unlock()
		if posted > after || !jobs.Receive(ctx, changed) {
			return
		}
	}
}

func (w *policyWatch) complete() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.mu.waiting) == 0
}

func (w *policyWatch) awaitComplete(ctx context.Context) error {
	for {
		w.mu.Lock()
		complete, changed := len(w.mu.waiting) == 0, w.mu.changed
		w.mu.Unlock()
		if complete {
			return nil
		}
		if !jobs.Receive(ctx, changed) {
			return metastore.Unreachable(ctx.Err())
		}
	}
}

// grantedAnywhere returns authz.Grants.Anywhere.
func (w *policyWatch) grantedAnywhere() map[string][]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.grants.actionsByRole()
}

// cached returns the effective policies of a topic; false until the watches have delivered all records.
func (w *policyWatch) cached(name naming.TopicName) (policy.Policies, bool) {
	ofTopic, ofNamespace := policiesKey(name), namespaceKey(name.NamespaceName())
	w.mu.Lock()
	topic, namespace, ok := w.mu.byKey[ofTopic], w.mu.byKey[ofNamespace], len(w.mu.waiting) == 0
	w.mu.Unlock()
	return w.config.effectivePolicies(topic.Policies, namespace.Policies), ok
}

// get returns the effective policies of a topic: from the cache once that is complete, else from the metadata.
func (w *policyWatch) get(ctx context.Context, name naming.TopicName) (policy.Policies, error) {
	if p, ok := w.cached(name); ok {
		return p, nil
	}
	_, p, err := w.policiesOf(ctx, name)
	return p, err
}

func (w *policyWatch) record(key string) watchedPolicies {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.byKey[key]
}

func (w *policyWatch) policiesAt(ctx context.Context, key string) (policy.Policies, error) {
	item, err := w.meta.Get(ctx, key)
	if err != nil {
		return policy.Policies{}, err
	}
	return policiesIn(item)
}

// policiesOf reads what a topic sets and what is in force for it. The topic need not exist.
func (w *policyWatch) policiesOf(ctx context.Context, name naming.TopicName) (own, applied policy.Policies, err error) {
	namespace, err := w.policiesAt(ctx, namespaceKey(name.NamespaceName()))
	if err == nil {
		own, err = w.policiesAt(ctx, policiesKey(name))
	}
	return own, w.config.effectivePolicies(own, namespace), err
}

// watchedIn decodes the record of a tenant, a namespace or a topic's policies.
func watchedIn(item metadata.Item) (w watchedPolicies, err error) {
	if strings.HasPrefix(item.Key, metadata.TenantsPrefix) {
		var info TenantInfo
		_ = json.Unmarshal(item.Value, &info) // a deleted tenant's is no object, and has no admins
		return watchedPolicies{adminRoles: info.AdminRoles}, nil
	}
	r, err := decodeNamespace(item)
	if err == nil {
		w.exists, w.unused = r.exists(), r.fields[fieldUnused] != nil
		w.Policies, err = policy.Decode(r.fields[fieldPolicies])
	}
	return w, err
}

func (w *watchedPolicies) grantsSame(v watchedPolicies) bool {
	return w.SubscriptionAuthMode == v.SubscriptionAuthMode && reflect.DeepEqual(w.adminRoles, v.adminRoles) &&
		reflect.DeepEqual(w.Permissions, v.Permissions)
}
