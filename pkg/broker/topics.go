package broker

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/executor"
	"geminga/pkg/ledger"
	"geminga/pkg/managedledger"
	"geminga/pkg/policy"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// topics is the map of the topics that are open here, opening or closing.
//
//	(absent) ──get──▶ opening ──ok──▶ serving ──unload, bundle lost, shutdown──▶ closing ──▶ (absent)
//	   ▲                 │ failed         │ topic.Lost
//	   └─────────────────┴────────────────┘
//
// A topic has one opening at a time, and all requests wait for it. After a failure the next request starts another.
type topics struct {
	server   *Server
	deleted  [1024]atomic.Int64 // topics deleted here, see deletions
	openings pacer
	closings pacer
	cleanups pacer // deletions of unused topics
	mu       struct {
		sync.Mutex
		byName     map[string]*hosted
		byPolicies map[string]map[*hosted]struct{} // by policiesKey and by namespaceKey
		remains    []protocol.TopicName            // unused topics of which something is left, see resume
	}
}

type hostedState uint8

const (
	hostedOpening hostedState = iota
	hostedServing
	hostedClosing
)

// hosted is a topic that is in the map.
type hosted struct {
	server                    *Server
	name                      protocol.TopicName
	text                      string
	policiesKey, namespaceKey string
	bundle                    *bundle
	exec                      *executor.Executor
	t                         *topic.Topic // set before hostedServing
	batches                   []*batch     // by loop; each owned by its loop
	in, out                   traffic
	rateLimited               atomic.Int64
	last                      lastStats
	peers                     peers
	opening                   job
	limit                     publishLimit
	policies                  atomic.Pointer[policy.Policies] // in force; set before hostedServing

	stranded     bool                // when it was opened; see create.go
	admitted     map[schemaUse]int64 // versions; on exec
	deduplicates bool
	subscribes   subscribeLimit // on exec
	inflow       inflow         // on exec

	// Guarded by topics.mu.
	state   hostedState
	waiting []func(*hosted, error)
	closed  []func(error)
	doomed  bool // to be closed as soon as it is open
}

// aside runs work that waits for the metadata on a goroutine of its own, again after errors that pass. failed or next
// follows on the topic's executor.
func (h *hosted) aside(work func(context.Context) error, failed func(error), next func()) {
	go func() {
		if err := h.server.meta.retry(h.server.life, work); err != nil {
			next = func() { failed(err) }
		}
		h.exec.PostFunc(next)
	}()
}

// traffic counts messages and bytes.
type traffic struct{ messages, bytes atomic.Int64 }

func (t *traffic) add(messages, bytes int64) {
	t.messages.Add(messages)
	t.bytes.Add(bytes)
}

func (ts *topics) init(s *Server) {
	ts.server = s
	ts.openings.pace, ts.closings.pace, ts.cleanups.pace = openingPace(), closingPace(), closingPace()
	ts.mu.byName = make(map[string]*hosted)
	ts.mu.byPolicies = make(map[string]map[*hosted]struct{})
}

// get gives the topic to done on the topic's executor, opening it if need be. Errors come on any goroutine, perhaps
// inline. create allows a topic that does not exist to be made, if the policies do.
func (ts *topics) get(name protocol.TopicName, create bool, done func(*hosted, error)) {
	s := ts.server
	if s.closing.Load() {
		done(nil, errShuttingDown)
		return
	}
	b := s.owners.owned(name)
	if b == nil {
		s.owners.awaitArrival(name, func() { ts.get(name, create, done) }, func() { done(nil, errNotOwner) })
		return
	}
	if ts.join(name, create, done) || ts.afterClosing(name, func() { ts.get(name, create, done) }) {
		return
	}
	if p, ok := s.policies.known(name); create && ok && p.AutoTopicCreation.Allow {
		ts.open(name, b, done)
		return
	}
	ts.openIf(func(ctx context.Context, name protocol.TopicName) (bool, error) {
		if auto, err := s.catalog.autoCreation(ctx, name, create); auto.Allow || err != nil {
			return true, err
		}
		return s.catalog.exists(ctx, name)
	}, name, b, done)
}

// join serves a request from a topic that is open or opening, which saves asking whether it exists or may be created.
func (ts *topics) join(name protocol.TopicName, create bool, done func(*hosted, error)) bool {
	ts.mu.Lock()
	h := ts.mu.byName[name.String()]
	serving, opening := h != nil && h.state == hostedServing, h != nil && h.state == hostedOpening && create
	if opening {
		h.waiting = append(h.waiting, done)
	}
	ts.mu.Unlock()
	if serving {
		h.exec.PostFunc(func() { done(h, nil) })
	}
	return serving || opening
}

// deletions counts how often a topic, or one of the few that share its counter, has been deleted here. With one counter for all no topic
// could be opened while thousands are deleted.
func (ts *topics) deletions(text string) *atomic.Int64 {
	return &ts.deleted[crc32.ChecksumIEEE([]byte(text))%uint32(len(ts.deleted))]
}

// afterClosing reports whether a topic is closing or being deleted; then again is called when that has ended. A client that
// is told to come again might give up instead: the one for Go does when it creates a producer.
func (ts *topics) afterClosing(name protocol.TopicName, again func()) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	h := ts.mu.byName[name.String()]
	if h == nil || h.state != hostedClosing {
		return false
	}
	h.closed = append(h.closed, func(error) { h.exec.PostFunc(again) }) // posted: a deletion that waits as well comes first
	return true
}

// existence is Catalog.exists.
type existence func(context.Context, protocol.TopicName) (bool, error)

// openIf opens a topic only if it exists. It asks again if the topic may have been deleted meanwhile.
func (ts *topics) openIf(exists existence, name protocol.TopicName, b *bundle, done func(*hosted, error)) {
	deletions := ts.deletions(name.String())
	before := deletions.Load()
	go func() {
		switch ok, err := exists(ts.server.life, name); {
		case err != nil:
			done(nil, err)
		case !ok:
			done(nil, fmt.Errorf("%s: %w", name, errNoSuchTopic))
		case before != deletions.Load():
			ts.openIf(exists, name, b, done)
		default:
			ts.open(name, b, done)
		}
	}()
}

func (ts *topics) open(name protocol.TopicName, b *bundle, done func(*hosted, error)) {
	text := name.String()
	ts.mu.Lock()
	h := ts.mu.byName[text]
	if h != nil {
		switch h.state {
		case hostedServing:
			ts.mu.Unlock()
			h.exec.PostFunc(func() { done(h, nil) })
			return
		case hostedOpening:
			h.waiting = append(h.waiting, done)
			ts.mu.Unlock()
			return
		}
		ts.mu.Unlock()
		done(nil, errMoved)
		return
	}
	h = ts.addLocked(name, b)
	h.waiting = []func(*hosted, error){done}
	ts.mu.Unlock()
	if !ts.server.owners.holds(b) { // whoever closed the topics of the bundle may have missed this one
		ts.unload(h, func(error) {})
	}
	ts.openings.add(&h.opening)
}

func (ts *topics) addLocked(name protocol.TopicName, b *bundle) *hosted {
	text := name.String()
	h := &hosted{
		server: ts.server, name: name, text: text, bundle: b, exec: ts.server.topicPool.For(text),
		batches: make([]*batch, len(ts.server.states)), policiesKey: policiesKey(name), namespaceKey: namespaceKey(name.NamespaceName()),
	}
	h.limit.why = throttleTopicRate
	h.opening.start = func(finished func(error)) { ts.load(h, finished) }
	ts.mu.byName[text] = h
	for _, key := range []string{h.policiesKey, h.namespaceKey} {
		if ts.mu.byPolicies[key] == nil {
			ts.mu.byPolicies[key] = map[*hosted]struct{}{}
		}
		ts.mu.byPolicies[key][h] = struct{}{}
	}
	return h
}

func (ts *topics) forgetLocked(h *hosted) {
	delete(ts.mu.byName, h.text)
	for _, key := range []string{h.policiesKey, h.namespaceKey} {
		if delete(ts.mu.byPolicies[key], h); len(ts.mu.byPolicies[key]) == 0 {
			delete(ts.mu.byPolicies, key)
		}
	}
}

// governedBy returns the topics to which a record of policies applies.
func (ts *topics) governedBy(key string) []*hosted {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.Collect(maps.Keys(ts.mu.byPolicies[key]))
}

// load opens a topic whose turn has come, and creates it first if need be. Its timeouts start here.
func (ts *topics) load(h *hosted, finished func(error)) {
	ts.mu.Lock()
	doomed := h.doomed
	ts.mu.Unlock()
	if doomed {
		h.exec.PostFunc(func() {
			ts.opened(h, nil, errMoved)
			finished(errMoved)
		})
		return
	}
	env := ts.server.topicEnv
	env.Ledger.Executor = h.exec
	env.Ledger.Epoch = h.bundle.epoch
	env.Lost = func(_ *topic.Topic, err error) { ts.lost(h, err) }
	began := time.Now()
	opened := func(t *topic.Topic, err error) { // on the topic's executor
		ts.server.metrics.loaded(began, err)
		finished(err)
		ts.opened(h, t, err)
	}
	h.aside(func(ctx context.Context) error {
		policies, err := ts.server.policies.get(ctx, h.name)
		if err != nil {
			return err
		}
		h.policies.Store(&policies)
		h.deduplicates = *policies.Deduplication
		h.stranded, err = ts.server.catalog.prepare(ctx, h.name)
		return err
	}, func(err error) { opened(nil, err) }, func() {
		env.Options = h.options(h.policies.Load())
		env.LedgerOptions.RetentionTime, env.LedgerOptions.RetentionBytes = h.retention()
		topic.Open(env, h.name, opened)
	})
}

// setLoads changes maxConcurrentTopicLoadRequest.
func (ts *topics) setLoads(most int) { ts.openings.setLimit(most) }

func (ts *topics) opened(h *hosted, t *topic.Topic, err error) {
	h.t = t
	ts.mu.Lock()
	waiting := h.waiting
	h.waiting = nil
	doomed := h.doomed
	switch {
	case err != nil:
		ts.forgetLocked(h)
	case doomed:
		h.state = hostedClosing
		err = errMoved
	default:
		h.state = hostedServing
	}
	closed := h.closed
	if t == nil {
		h.closed = nil
	}
	ts.mu.Unlock()
	if err == nil {
		h.enforce()
	} else if !doomed {
		ts.notOpened(h, err)
	}
	if t == nil {
		for _, f := range closed { // first, so that a waiting deletion comes before a client opens the topic again
			f(nil)
		}
	}
	for _, done := range waiting {
		if err != nil {
			done(nil, err)
		} else {
			done(h, nil)
		}
	}
	if t != nil && doomed {
		ts.shut(h)
	}
}

func (ts *topics) notOpened(h *hosted, err error) {
	if !errors.Is(err, ledger.ErrOutage) { // an outage is logged once, not for each client that tries
		ts.server.log.Warn("Topic cannot be opened", "topic", h.text, "error", err)
	}
	if errors.Is(err, managedledger.ErrLost) {
		ts.server.owners.lost(h.bundle)
	}
}

// lost forgets a topic that another owner has taken, or whose log failed. On its executor. The topic has closed its
// producers and consumers and ends by itself.
func (ts *topics) lost(h *hosted, err error) {
	ts.server.log.Warn("Topic lost", "topic", h.text, "error", err)
	if errors.Is(err, managedledger.ErrLost) {
		ts.server.owners.lost(h.bundle)
	}
	ts.unload(h, func(error) {})
}

// unload closes a topic; done comes on some goroutine when it is closed.
func (ts *topics) unload(h *hosted, done func(error)) {
	ts.mu.Lock()
	if ts.mu.byName[h.text] != h {
		ts.mu.Unlock()
		done(nil)
		return
	}
	h.closed = append(h.closed, done)
	before := h.state
	if before == hostedServing {
		h.state = hostedClosing
	}
	h.doomed = true
	ts.mu.Unlock()
	switch {
	case before == hostedServing:
		ts.shut(h)
	case ts.openings.cancel(&h.opening):
		h.exec.PostFunc(func() { ts.opened(h, nil, errMoved) })
	}
}

// shut closes a topic in state closing when its turn comes. Until then the topic serves the clients that it has.
func (ts *topics) shut(h *hosted) {
	ts.closings.add(&job{start: func(finished func(error)) {
		h.limit.close()
		h.exec.PostFunc(func() {
			h.t.Close(func(err error) {
				finished(err)
				ts.ended(h, err)
			})
		})
	}})
}

// ended forgets a topic that has closed.
func (ts *topics) ended(h *hosted, err error) {
	ts.mu.Lock()
	ts.forgetLocked(h)
	closed := h.closed
	h.closed = nil
	ts.mu.Unlock()
	if err != nil {
		ts.server.log.Warn("Topic closed with errors", "topic", h.text, "error", err)
	}
	for _, f := range closed {
		f(err)
	}
}

// remove deletes a topic. It is closing until all of it is gone: whoever asks for it meanwhile waits, and
// makes a new one then, or none. On its executor; done comes there too.
func (ts *topics) remove(h *hosted, force bool, done func(error)) {
	if !force && h.t.InUse() {
		done(fmt.Errorf("%s: %w", h.text, topic.ErrInUse))
		return
	}
	ts.mu.Lock()
	if ts.mu.byName[h.text] != h || h.state != hostedServing {
		ts.mu.Unlock()
		done(errMoved)
		return
	}
	h.state, h.doomed = hostedClosing, true
	h.closed = append(h.closed, done)
	ts.mu.Unlock()
	h.limit.close()
	h.t.Delete(true, func(err error) { ts.removed(h, err) })
}

// removed ends a deletion, on the topic's executor.
func (ts *topics) removed(h *hosted, err error) {
	ts.deletions(h.text).Add(1)
	if err != nil || !h.name.IsPersistent() && len(h.admitted) == 0 {
		ts.ended(h, err)
		return
	}
	h.aside(func(ctx context.Context) error {
		return ts.server.catalog.afterDeletion(ctx, h.name)
	}, func(err error) { ts.ended(h, err) }, func() { ts.ended(h, nil) })
}

// erase deletes a topic by force, without opening it: that would fail while its ledgers do not answer. done comes on some goroutine.
func (ts *topics) erase(name protocol.TopicName, b *bundle, done func(error)) {
	if ts.server.closing.Load() {
		done(errShuttingDown)
		return
	}
	ts.mu.Lock()
	h := ts.mu.byName[name.String()]
	switch {
	case h == nil:
		h = ts.addLocked(name, b)
		h.state, h.doomed, h.closed = hostedClosing, true, []func(error){done}
		ts.mu.Unlock()
		env := ts.server.topicEnv.Ledger
		env.Executor, env.Epoch = h.exec, b.epoch
		managedledger.Remove(env, topic.Key(name), func(err error) {
			if errors.Is(err, managedledger.ErrLost) {
				ts.server.owners.lost(b)
			}
			ts.removed(h, err)
		})
	case h.state == hostedServing:
		ts.mu.Unlock()
		h.exec.PostFunc(func() { ts.remove(h, true, done) })
	default: // opening or closing: when that has ended
		ts.mu.Unlock()
		ts.unload(h, func(error) { ts.erase(name, b, done) })
	}
}

// all returns the topics of a bundle, or of all (nil).
func (ts *topics) all(b *bundle) []*hosted {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	var out []*hosted
	for _, h := range ts.mu.byName {
		if b == nil || h.bundle.key == b.key {
			out = append(out, h)
		}
	}
	return out
}

// serving returns an open topic, or nil.
func (ts *topics) serving(text string) *hosted {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if h := ts.mu.byName[text]; h != nil && h.state == hostedServing {
		return h
	}
	return nil
}
