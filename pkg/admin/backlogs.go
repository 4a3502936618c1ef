package admin

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/policy"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// Backlogs moves the subscriptions of a topic that this broker serves.
type Backlogs interface {
	Skip(ctx context.Context, name protocol.TopicName, subscription string, entries int64) error
	ClearBacklog(ctx context.Context, name protocol.TopicName, subscription string) error
	Expire(ctx context.Context, name protocol.TopicName, subscription string, age time.Duration) error
	ExpireTo(ctx context.Context, name protocol.TopicName, subscription string, to broker.Place) error
	Reset(ctx context.Context, name protocol.TopicName, subscription string, to broker.Place) error
	ResetToTime(ctx context.Context, name protocol.TopicName, subscription string, millis int64) error
	AnalyzeBacklog(ctx context.Context, name protocol.TopicName, subscription string, from broker.Place, within time.Duration) (topic.Analysis, error)
	BytesAfter(ctx context.Context, name protocol.TopicName, at broker.Place) (int64, error)
	Trim(ctx context.Context, name protocol.TopicName) error
	Truncate(ctx context.Context, name protocol.TopicName) error
	CheckBacklogQuotas(ctx context.Context) error
}

const pathSubscription = pathTopic + "/subscription/{subscription}"

func (h *handler) backlogRoutes() []route {
	return []route{
		{"POST", pathSubscription + "/skip/{entries}", mayConsume, "acknowledge the first entries of the backlog", onPartition(h, skip)},
		{"POST", pathSubscription + "/skip_all", mayConsume, "clear the backlog", onPersistent(h, h.skipAll)},
		{"POST", pathSubscription + "/expireMessages/{seconds}", mayConsume, "acknowledge the messages that are older", onPersistent(h, h.expire)},
		{"POST", pathTopic + "/all_subscription/expireMessages/{seconds}", mayConsumeAll, "the same for all subscriptions", onPersistent(h, h.expire)},
		{"POST", pathSubscription + "/expireMessages", mayConsume, "acknowledge up to a message", toPlace(h, Backlogs.ExpireTo)},
		{"POST", pathSubscription + "/resetcursor/{millis}", mayConsume, "go on at a time", onPersistent(h, h.resetToTime)},
		{"POST", pathSubscription + "/resetcursor", mayConsume, "go on at a message", toPlace(h, Backlogs.Reset)},
		{"POST", pathSubscription + "/analyzeBacklog", mayConsume, "count the messages of the backlog", onPartition(h, h.analyzeBacklog)},
		{"PUT", pathTopic + "/backlogSize", mayConsume, "the bytes behind a message", onPartition(h, serveBacklogSize)},
		{"POST", pathTopic + "/trim", tenantAdmin, "delete the ledgers that nothing keeps", onPersistent(h, h.trim)},
		{"DELETE", pathTopic + "/truncate", tenantAdmin, "clear all backlogs and delete the messages", onPersistent(h, h.truncate)},
		{"GET", pathAdmin + "/brokers/backlog-quota-check", superuser, "enforce the backlog quotas on this broker now", with(h, checkQuotas)},
	}
}

// number parses a value of a path or of a query.
func number(what, text string, least int64) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w: %s must be a whole number, not %q", errBadValue, what, text)
	case n < least:
		return 0, fmt.Errorf("%w: %s must be at least %d, not %d", errBadValue, what, least, n)
	}
	return n, nil
}

// readPlace has no default: a request that names no message must not move a subscription.
func readPlace(r *http.Request) (broker.Place, error) {
	const missing = math.MinInt64
	at := broker.Place{MessageID: broker.MessageID{Ledger: missing, Entry: missing}, BatchIndex: -1}
	err := readJSON(r, &at)
	if err == nil && min(at.Ledger, at.Entry) == missing {
		err = fmt.Errorf("%w: the body must have ledgerId and entryId", errBadValue)
	}
	return at, err
}

func toPlace(h *handler, move func(Backlogs, context.Context, protocol.TopicName, string, broker.Place) error) http.HandlerFunc {
	return onPartition(h, func(b Backlogs, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
		to, err := readPlace(r)
		if err != nil {
			return err
		}
		return answerDone(w, move(b, r.Context(), name, subscriptionOf(r), to))
	})
}

func skip(b Backlogs, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := number("entries", r.PathValue("entries"), math.MinInt64)
	if err != nil {
		return err
	}
	return answerDone(w, b.Skip(r.Context(), name, subscriptionOf(r), n))
}

func (h *handler) skipAll(b Backlogs, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	return h.changeWhole(w, r, name, nil, func(p protocol.TopicName) error { return b.ClearBacklog(r.Context(), p, subscriptionOf(r)) })
}

func (h *handler) expire(b Backlogs, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	seconds, err := number("seconds", r.PathValue("seconds"), 0)
	if err != nil {
		return err
	}
	return h.changeWhole(w, r, name, nil, func(p protocol.TopicName) error {
		return b.Expire(r.Context(), p, subscriptionOf(r), policy.Duration(seconds, time.Second))
	})
}

func (h *handler) resetToTime(b Backlogs, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	millis, err := number("the time", r.PathValue("millis"), math.MinInt64)
	if err != nil {
		return err
	}
	return h.changeWhole(w, r, name, nil, func(p protocol.TopicName) error { return b.ResetToTime(r.Context(), p, subscriptionOf(r), millis) })
}

func (h *handler) truncate(b Backlogs, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	return h.changeWhole(w, r, name, nil, func(p protocol.TopicName) error { return b.Truncate(r.Context(), p) })
}

// trim answers 200 without a body, as Pulsar does.
func (h *handler) trim(b Backlogs, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	trim := func(p protocol.TopicName) error { return b.Trim(r.Context(), p) }
	return h.plainOrPartitioned(w, r, name, func() error { return trim(name) }, func(n int) error { return h.changeEach(r, name, n, nil, trim) })
}

func (h *handler) analyzeBacklog(b Backlogs, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	var from broker.Place
	if err := readJSON(r, &from); err != nil {
		return err
	}
	a, err := b.AnalyzeBacklog(r.Context(), name, subscriptionOf(r), from, h.opts.RequestTimeout/2)
	result := object{ // there are neither markers nor entry filters
		"entries": a.Entries, "messages": a.Messages, "aborted": a.Aborted, "markerMessages": 0,
		"filterAcceptedEntries": a.Entries, "filterRejectedEntries": 0, "filterRescheduledEntries": 0,
		"filterAcceptedMessages": a.Messages, "filterRejectedMessages": 0, "filterRescheduledMessages": 0,
	}
	if a.Entries > 0 {
		result["firstMessageId"], result["lastMessageId"] = a.First.String(), a.Last.String()
	}
	return reply(w, result, err)
}

func serveBacklogSize(b Backlogs, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	at, err := readPlace(r)
	if err != nil {
		return err
	}
	n, err := b.BytesAfter(r.Context(), name, at)
	return reply(w, n, err)
}

func checkQuotas(b Backlogs, w http.ResponseWriter, r *http.Request) error {
	return answerDone(w, b.CheckBacklogQuotas(r.Context()))
}
