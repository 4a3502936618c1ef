package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// Any broker serves a request about a partitioned topic, by making the same request to the owner of each partition.

type topicHandler[T any] func(T, protocol.TopicName, http.ResponseWriter, *http.Request) error

// onPersistent is onTopic for what needs stored messages.
func onPersistent[T any](h *handler, serve topicHandler[T]) http.HandlerFunc {
	return onTopic(h, func(part T, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
		if !name.IsPersistent() {
			return fmt.Errorf("%w: %s stores no messages", topic.ErrNotAllowed, name)
		}
		return serve(part, name, w, r)
	})
}

// onPartition is onPersistent on the owner, for what has a meaning only within one partition or a topic without.
func onPartition[T any](h *handler, serve topicHandler[T]) http.HandlerFunc {
	return onPersistent(h, func(part T, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
		return h.plainOrPartitioned(w, r, name, func() error { return serve(part, name, w, r) }, refuseWhole(name, topic.ErrNotAllowed))
	})
}

func refuseWhole(name protocol.TopicName, cause error) func(int) error {
	return func(n int) error {
		return fmt.Errorf("%w: %s has %d partitions, name one such as %s", cause, name, n, name.WithPartition(0).Local)
	}
}

// belowTopic is the part of a request's path that follows the topic.
func belowTopic(r *http.Request) string {
	at := slices.Index(strings.Split(r.Pattern, "/"), "{topic}")
	return "/" + strings.Join(strings.Split(r.URL.EscapedPath(), "/")[at+1:], "/")
}

// changeWhole makes a change to a topic, or to each of its partitions.
func (h *handler) changeWhole(w http.ResponseWriter, r *http.Request, name protocol.TopicName, body any, change func(protocol.TopicName) error) error {
	return h.plainOrPartitioned(w, r, name, func() error { return answerDone(w, change(name)) }, func(n int) error {
		return answerDone(w, h.changeEach(r, name, n, body, change))
	})
}

func (h *handler) changeEach(r *http.Request, name protocol.TopicName, n int, body any, change func(protocol.TopicName) error) error {
	c := call{method: r.Method, below: belowTopic(r), body: body}
	return h.whereItApplies(name, n, func(p protocol.TopicName) error {
		return h.atOwner(r.Context(), p, c, func() error { return change(p) })
	})
}

// whereItApplies calls do for all partitions. That one lacks the subscription (404), or has nothing to do (409), is an error
// only if it is so with all.
func (h *handler) whereItApplies(name protocol.TopicName, n int, do func(protocol.TopicName) error) error {
	needless := make([]error, n)
	err := broker.EachPartition(name, n, func(p protocol.TopicName) error {
		err := do(p)
		if code := h.code(err); code == http.StatusConflict || code == http.StatusNotFound && !unknownPath(err) {
			needless[p.Partition], err = err, nil
		}
		return err
	})
	if err != nil || slices.Contains(needless, nil) {
		return err
	}
	return slices.MaxFunc(needless, func(a, b error) int { return cmp.Compare(h.code(a), h.code(b)) })
}

// unknownPath reports the answer of a broker that runs an older version.
func unknownPath(err error) bool { return strings.Contains(err.Error(), errNoPath.Error()+": /") }

// askEach gets a path below each partition; here answers it on this broker. The answers are by the partitions' full names.
func askEach[T any](h *handler, r *http.Request, name protocol.TopicName, n int, q question[T]) (map[string]T, error) {
	answers := make([]*T, n)
	err := h.whereItApplies(name, n, func(p protocol.TopicName) error {
		var v T
		err := h.atOwner(r.Context(), p, call{method: http.MethodGet, below: q.below, answer: &v}, func() (err error) {
			v, err = q.here(p)
			return err
		})
		if err == nil {
			answers[p.Partition] = &v
		}
		return err
	})
	byName := make(map[string]T, n)
	for i, v := range answers {
		if v != nil {
			byName[name.WithPartition(i).String()] = *v
		}
	}
	return byName, err
}

type question[T any] struct {
	below string
	here  func(protocol.TopicName) (T, error)
}

// connected asks who uses each partition. A broker of an older version cannot tell.
func (h *handler) connected(r *http.Request, name protocol.TopicName, n int) ([]broker.Connected, error) {
	m, ok := h.opts.Broker.(Manager)
	if !ok {
		return nil, nil
	}
	all := make([]broker.Connected, n)
	return all, broker.EachPartition(name, n, func(p protocol.TopicName) error {
		c := &all[p.Partition]
		err := h.atOwner(r.Context(), p, call{method: http.MethodGet, below: "/connected", answer: c}, func() (err error) {
			*c, err = m.Connected(r.Context(), p)
			return err
		})
		if err != nil && unknownPath(err) {
			return nil
		}
		return err
	})
}

func (h *handler) serveConnected(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	return h.plainOrPartitioned(w, r, name, func() error {
		c, err := m.Connected(r.Context(), name)
		return reply(w, c, err)
	}, refuseWhole(name, topic.ErrNotAllowed))
}

// checkUnused comes before the first partition is deleted.
func (h *handler) checkUnused(r *http.Request, name protocol.TopicName) error {
	c, ok := h.opts.Broker.(Counter)
	if !ok || forced(r) {
		return nil
	}
	n, err := c.Partitions(r.Context(), name)
	if err != nil {
		return err
	}
	all, err := h.connected(r, name, n)
	if i := slices.IndexFunc(all, func(c broker.Connected) bool { return c.InUse }); i >= 0 {
		return fmt.Errorf("nothing is deleted: %s: %w", name.WithPartition(i), topic.ErrInUse)
	}
	return err
}
