package broker

import (
	"context"
	"sync"
	"time"

	"geminga/pkg/metadata"
	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

// policyWatch follows the policies of all namespaces and topics and the admins of all tenants, so that clients need no
// read of the metadata for them, and open topics learn of a change.
type policyWatch struct {
	server *Server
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

func (w *policyWatch) init(s *Server) {
	w.server = s
	w.mu.byKey = map[string]watchedPolicies{}
	w.mu.waiting = map[string]bool{metadata.TenantsPrefix: true, metadata.NamespacesPrefix: true, metadata.TopicPoliciesPrefix: true}
	w.mu.news = make(chan struct{})
}

func (w *policyWatch) follow(prefix string) {
	s := w.server
	s.opts.Watch(s.life, prefix, func(items []metadata.Item, synced bool) {
		versions, all := w.take(prefix, items, synced)
		if len(versions) == 0 && !all {
			return
		}
		if all {
			s.enforceAll()
		} else {
			for key := range versions {
				for _, h := range s.topics.governedBy(key) {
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
			w.server.log.Warn("Policies are not applied", "record", item.Key, "reason", err)
			continue
		}
		versions[item.Key] = item.Version
		if !p.grantsSame(w.mu.byKey[item.Key]) {
			w.server.grantChanges.Add(1)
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
	return w.server.inForce(topic.Policies, namespace.Policies), ok
}

// get is known, or else a read of the metadata.
func (w *policyWatch) get(ctx context.Context, name protocol.TopicName) (policy.Policies, error) {
	if p, ok := w.known(name); ok {
		return p, nil
	}
	_, p, err := w.server.Directory().policiesOf(ctx, name)
	return p, err
}
