package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
)

// Any broker serves a request about a partitioned topic, by making the same request to the owner of each partition.

func refusePartitioned(name naming.TopicName, cause error) func(int) error {
	return func(n int) error {
		return fmt.Errorf("%w: %s has %d partitions, name one such as %s", cause, name, n, name.WithPartition(0).Local)
	}
}

// topicSubpath is the part of a request's path that follows the topic.
func topicSubpath(r *http.Request) string {
	at := slices.Index(strings.Split(r.Pattern, "/"), "{topic}")
	return "/" + strings.Join(strings.Split(r.URL.EscapedPath(), "/")[at+1:], "/")
}

// changeTopic makes a change to a topic, or to each of its partitions, and answers 204.
func (f *forwarder) changeTopic(
	w http.ResponseWriter, r *http.Request, name naming.TopicName, body any, change func(naming.TopicName) error,
) error {
	return f.plainOrPartitioned(w, r, name, func() error { return replyNoContent(w, change(name)) }, func(n int) error {
		return replyNoContent(w, f.changePartitions(r, name, n, body, change))
	})
}

func (f *forwarder) changePartitions(
	r *http.Request, name naming.TopicName, n int, body any, change func(naming.TopicName) error,
) error {
	c := peerCall{method: r.Method, subpath: topicSubpath(r), body: body}
	return onEachPartition(name, n, func(p naming.TopicName) error {
		return f.atOwner(r.Context(), p, c, func() error { return change(p) })
	})
}

// onEachPartition calls do for all partitions. A missing subscription (404) or nothing to do (409) is an error only if all
// partitions answer so.
func onEachPartition(name naming.TopicName, n int, do func(naming.TopicName) error) error {
	needless := make([]error, n)
	err := catalog.EachPartition(name, n, func(p naming.TopicName) error {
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

// queryPartitions asks the owner of each partition, and returns the answers by the partitions' full names.
func queryPartitions[T any](
	f *forwarder, r *http.Request, name naming.TopicName, n int, q partitionQuery[T],
) (map[string]T, error) {
	answers := make([]*T, n)
	err := onEachPartition(name, n, func(p naming.TopicName) error {
		var v T
		err := f.atOwner(r.Context(), p, peerCall{method: http.MethodGet, subpath: q.subpath, answer: &v}, func() (err error) {
			v, err = q.local(p)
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

// partitionQuery is a GET of subpath for other brokers, and the function that answers it on this one.
type partitionQuery[T any] struct {
	subpath string
	local   func(naming.TopicName) (T, error)
}
