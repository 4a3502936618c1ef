package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
)

// Any broker serves a request about a partitioned topic, by making the same request to the owner of each partition.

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
func (f *forwarder) changeWhole(w http.ResponseWriter, r *http.Request, name protocol.TopicName, body any, change func(protocol.TopicName) error) error {
	return f.plainOrPartitioned(w, r, name, func() error { return answerDone(w, change(name)) }, func(n int) error {
		return answerDone(w, f.changeEach(r, name, n, body, change))
	})
}

func (f *forwarder) changeEach(r *http.Request, name protocol.TopicName, n int, body any, change func(protocol.TopicName) error) error {
	c := call{method: r.Method, below: belowTopic(r), body: body}
	return whereItApplies(name, n, func(p protocol.TopicName) error {
		return f.atOwner(r.Context(), p, c, func() error { return change(p) })
	})
}

// whereItApplies calls do for all partitions. That one lacks the subscription (404), or has nothing to do (409), is an error
// only if it is so with all.
func whereItApplies(name protocol.TopicName, n int, do func(protocol.TopicName) error) error {
	needless := make([]error, n)
	err := broker.EachPartition(name, n, func(p protocol.TopicName) error {
		err := do(p)
		if code := statusOf(err); code == http.StatusConflict || code == http.StatusNotFound && !unknownPath(err) {
			needless[p.Partition], err = err, nil
		}
		return err
	})
	if err != nil || slices.Contains(needless, nil) {
		return err
	}
	return slices.MaxFunc(needless, func(a, b error) int { return cmp.Compare(statusOf(a), statusOf(b)) })
}

// unknownPath reports the answer of a broker that runs an older version.
func unknownPath(err error) bool { return strings.Contains(err.Error(), errNoPath.Error()+": /") }

// askEach gets a path below each partition; here answers it on this broker. The answers are by the partitions' full names.
func askEach[T any](f *forwarder, r *http.Request, name protocol.TopicName, n int, q question[T]) (map[string]T, error) {
	answers := make([]*T, n)
	err := whereItApplies(name, n, func(p protocol.TopicName) error {
		var v T
		err := f.atOwner(r.Context(), p, call{method: http.MethodGet, below: q.below, answer: &v}, func() (err error) {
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
