package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/observe/health"
)

// adapter makes an http.HandlerFunc of a function that returns an error. It sets the deadline, parses the names in the
// path, and answers the error.
type adapter struct {
	timeout time.Duration
	log     *slog.Logger
	owners  *forwarder
}

type topicHandler func(naming.TopicName, http.ResponseWriter, *http.Request) error

// broker serves a request whose path names no namespace or topic.
func (a *adapter) broker(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), a.timeout)
		defer cancel()
		if err := serve(w, r.WithContext(ctx)); err != nil {
			fail(a.log, w, r, err)
		}
	}
}

// transfer is broker for a request that sets its own deadline.
func (a *adapter) transfer(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := serve(w, r); err != nil {
			fail(a.log, w, r, err)
		}
	}
}

// namespace serves a request about one namespace.
func (a *adapter) namespace(serve func(naming.NamespaceName, http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return a.broker(func(w http.ResponseWriter, r *http.Request) error {
		ns, err := namespaceOf(r)
		if err != nil {
			return err
		}
		return serve(ns, w, r)
	})
}

// topic serves a request about one topic, on any broker.
func (a *adapter) topic(serve topicHandler) http.HandlerFunc {
	return a.broker(func(w http.ResponseWriter, r *http.Request) error {
		name, err := topicOf(r)
		if err != nil {
			return err
		}
		return serve(name, w, r)
	})
}

// owner serves a request on the owner of its topic. Other brokers redirect.
func (a *adapter) owner(serve topicHandler) http.HandlerFunc {
	return a.topic(func(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
		return a.owners.serveOrRedirect(w, r, name, func() error { return serve(name, w, r) })
	})
}

// persistent is like topic, but refuses a non-persistent one.
func (a *adapter) persistent(serve topicHandler) http.HandlerFunc {
	return a.topic(func(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
		if !name.IsPersistent() {
			return fmt.Errorf("%w: %s stores no messages", refusal.ErrNotAllowed, name)
		}
		return serve(name, w, r)
	})
}

// partition serves a request on the owner of one persistent partition, or of a topic without partitions. It refuses a
// partitioned topic as a whole.
func (a *adapter) partition(serve topicHandler) http.HandlerFunc {
	return a.persistent(func(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
		return a.owners.plainOrPartitioned(w, r, name, func() error {
			return serve(name, w, r)
		}, refusePartitioned(name, refusal.ErrNotAllowed))
	})
}

// reply writes an answer, unless there is an error.
func reply(w http.ResponseWriter, v any, err error) error {
	if err == nil {
		health.WriteJSON(w, http.StatusOK, v)
	}
	return err
}

// replyList writes a list, unless there is an error.
func replyList(w http.ResponseWriter) func([]string, error) error {
	return func(names []string, err error) error {
		return reply(w, append([]string{}, names...), err)
	}
}

// replyNoContent answers 204, unless there is an error.
func replyNoContent(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// readStrictJSON refuses fields that it does not know. A misspelt dryRun must not make a change.
func readStrictJSON(r *http.Request, v any) error {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("%w: the body: %w", errBadValue, err)
	}
	return nil
}
