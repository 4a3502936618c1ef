package broker

import (
	"context"
	"encoding/json"
	"reflect"
	"strings"
	"sync"
	"time"

	"geminga/pkg/metadata"
	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

// policyWatch follows the policies of all namespaces and topics and the admins of all tenants, so that clients need no
// read of the metadata for them, and open topics learn of a change.
type policyWatch struct {
	meta   *metaStore
	config *liveConfig
	mu     struct {
		sync.Mutex
		byKey   map[string]watchedPolicies
		waiting map[string]bool // prefixes that the watches have not told all of
		news    chan struct{}   // closed and replaced when changes have been posted to their topics
	}
}

type watchedPolicies struct {
	policy.Policies
	adminRoles []string // of a tenant
	posted     int64    // the version of the record that the open topics have been told of
}

func newPolicyWatch(meta *metaStore, config *liveConfig) *policyWatch {
	w := &policyWatch{meta: meta, config: config}
	w.mu.byKey = map[string]watchedPolicies{}
	w.mu.waiting = map[string]bool{metadata.TenantsPrefix: true, metadata.NamespacesPrefix: true, metadata.TopicPoliciesPrefix: true}
	w.mu.news = make(chan struct{})
	return w
}

// follow watches the records below a prefix until ctx ends, and has the loaded topics apply each change.
func (w *policyWatch) follow(ctx context.Context, prefix string, loaded *topics) {
	w.config.opts.Watch(ctx, prefix, func(items []metadata.Item, synced bool) {
		versions, all := w.take(prefix, items, synced)
		if len(versions) == 0 && !all {
			return
		}
		if all {
			loaded.enforceAll()
		} else {
			for key := range versions {
				for _, h := range loaded.governedBy(key) {
					h.exec.PostFunc(h.enforce)
				}
			}
		}
		w.posted(versions)
	})
}

// take returns the versions of the records that have changed, and whether the watch has just told of all.
func (w *policyWatch) take(prefix string, items []metadata.Item, synced bool) (versions map[string]int64, all bool) {
	versions = map[string]int64{}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, item := range items {
		p, err := watchedIn(item)
		if err != nil {
			w.config.opts.Logger.Warn("Policies are not applied", "record", item.Key, "reason", err)
			continue
		}
		versions[item.Key] = item.Version
		if !p.grantsSame(w.mu.byKey[item.Key]) {
			w.config.grantChanges.Add(1)
		}
		if w.mu.byKey[item.Key] = p; item.Version == 0 {
			delete(w.mu.byKey, item.Key)
		}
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
	close(w.mu.news)
	w.mu.news = make(chan struct{})
}

// awaitChange waits a second at most until a record is in force here in a version after the given one. So a script that
// sets a policy and goes on at once finds it enforced.
func (w *policyWatch) awaitChange(ctx context.Context, key string, after int64) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for {
		w.mu.Lock()
		posted, news := w.mu.byKey[key].posted, w.mu.news
		w.mu.Unlock()
		if posted > after || !receive(ctx, news) {
			return
		}
	}
}

func (w *policyWatch) complete() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.mu.waiting) == 0
}

// known returns the policies in force for a topic as the watches have told them; false until they have told of all.
func (w *policyWatch) known(name protocol.TopicName) (policy.Policies, bool) {
	ofTopic, ofNamespace := policiesKey(name), namespaceKey(name.NamespaceName())
	w.mu.Lock()
	topic, namespace, ok := w.mu.byKey[ofTopic], w.mu.byKey[ofNamespace], len(w.mu.waiting) == 0
	w.mu.Unlock()
	return w.config.inForce(topic.Policies, namespace.Policies), ok
}

// get is known, or else a read of the metadata.
func (w *policyWatch) get(ctx context.Context, name protocol.TopicName) (policy.Policies, error) {
	if p, ok := w.known(name); ok {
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
	item, err := w.meta.get(ctx, key)
	if err != nil {
		return policy.Policies{}, err
	}
	return policiesIn(item)
}

// policiesOf reads what a topic sets and what is in force for it. The topic need not exist.
func (w *policyWatch) policiesOf(ctx context.Context, name protocol.TopicName) (own, applied policy.Policies, err error) {
	namespace, err := w.policiesAt(ctx, namespaceKey(name.NamespaceName()))
	if err == nil {
		own, err = w.policiesAt(ctx, policiesKey(name))
	}
	return own, w.config.inForce(own, namespace), err
}

// watchedIn decodes the record of a tenant, a namespace or a topic's policies.
func watchedIn(item metadata.Item) (w watchedPolicies, err error) {
	if strings.HasPrefix(item.Key, metadata.TenantsPrefix) {
		var info TenantInfo
		_ = json.Unmarshal(item.Value, &info) // a deleted tenant's is no object, and has no admins
		return watchedPolicies{adminRoles: info.AdminRoles}, nil
	}
	w.Policies, err = policiesIn(item)
	return w, err
}

func (w *watchedPolicies) grantsSame(v watchedPolicies) bool {
	return w.SubscriptionAuthMode == v.SubscriptionAuthMode && reflect.DeepEqual(w.adminRoles, v.adminRoles) && reflect.DeepEqual(w.Permissions, v.Permissions)
}
