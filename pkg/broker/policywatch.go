package broker

import (
	"context"
	"sync"

	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
)

// policyWatch follows the Policies of all namespaces and topics, so that a producer without a schema needs no read of the
// metadata, and open topics learn of a change.
type policyWatch struct {
	server *Server
	mu     struct {
		sync.Mutex
		byKey   map[string]Policies // of those that set any
		waiting map[string]bool     // prefixes that the watches have not told all of
	}
}

func (w *policyWatch) init(s *Server) {
	w.server = s
	w.mu.byKey = map[string]Policies{}
	w.mu.waiting = map[string]bool{metadata.NamespacesPrefix: true, metadata.TopicPoliciesPrefix: true}
}

func (w *policyWatch) follow(prefix string) {
	s := w.server
	s.opts.Watch(s.life, prefix, func(items []metadata.Item, synced bool) {
		keys, all := w.take(prefix, items, synced)
		if len(keys) == 0 && !all {
			return
		}
		for _, h := range s.topics.all(nil) {
			if all || keys[h.policiesKey] || keys[h.namespaceKey] {
				w.enforce(h)
			}
		}
	})
}

// take returns the records that have or had a say in deduplication, and whether the watch has just told of all.
func (w *policyWatch) take(prefix string, items []metadata.Item, synced bool) (keys map[string]bool, all bool) {
	keys = map[string]bool{}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, item := range items {
		p, err := policiesIn(item)
		if err != nil {
			w.server.log.Warn("Policies are not applied", "record", item.Key, "reason", err)
			continue
		}
		if p.Deduplication != nil || w.mu.byKey[item.Key].Deduplication != nil {
			keys[item.Key] = true
		}
		setOrDelete(w.mu.byKey, item.Key, p)
	}
	return keys, setOrDelete(w.mu.waiting, prefix, !synced)
}

// known returns the policies in force for a topic as the watches have told them; false until they have told of all.
func (w *policyWatch) known(name protocol.TopicName) (Policies, bool) {
	topic, namespace := policiesKey(name), namespaceKey(name.NamespaceName())
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.server.applied(w.mu.byKey[topic], w.mu.byKey[namespace]), len(w.mu.waiting) == 0
}

// get is known, or else a read of the metadata.
func (w *policyWatch) get(ctx context.Context, name protocol.TopicName) (Policies, error) {
	if p, ok := w.known(name); ok {
		return p, nil
	}
	_, p, err := w.server.Directory().policiesOf(ctx, name)
	return p, err
}

// enforce unloads a topic that was opened with another deduplication than it has now: a topic recovers its producers'
// sequence ids when it opens.
func (w *policyWatch) enforce(h *hosted) {
	ts := &w.server.topics
	if p, ok := w.known(h.name); ok && h.name.IsPersistent() && ts.serving(h.text) == h && *p.Deduplication != h.deduplicates {
		ts.unload(h, func(error) {})
	}
}
