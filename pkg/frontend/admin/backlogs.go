package admin

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
)

const pathSubscription = pathTopic + "/subscription/{subscription}"

func (a *subscriptionsAPI) backlogRoutes() []route {
	return []route{
		{
			"POST", pathSubscription + "/skip/{entries}", mayConsume, "acknowledge the first entries of the backlog",
			a.on.partition(a.skip),
		},
		{"POST", pathSubscription + "/skip_all", mayConsume, "clear the backlog", a.on.persistent(a.skipAll)},
		{
			"POST", pathSubscription + "/expireMessages/{seconds}", mayConsume, "acknowledge the messages that are older",
			a.on.persistent(a.expire),
		},
		{
			"POST", pathTopic + "/all_subscription/expireMessages/{seconds}", mayConsumeAll, "the same for all subscriptions",
			a.on.persistent(a.expire),
		},
		{"POST", pathSubscription + "/expireMessages", mayConsume, "acknowledge up to a message", a.moveTo(Subscriptions.ExpireTo)},
		{"POST", pathSubscription + "/resetcursor/{millis}", mayConsume, "go on at a time", a.on.persistent(a.resetToTime)},
		{"POST", pathSubscription + "/resetcursor", mayConsume, "go on at a message", a.moveTo(Subscriptions.Reset)},
		{
			"POST", pathSubscription + "/analyzeBacklog", mayConsume, "count the messages of the backlog",
			a.on.partition(a.analyzeBacklog),
		},
		{"PUT", pathTopic + "/backlogSize", mayConsume, "the bytes behind a message", a.on.partition(a.serveBacklogSize)},
		{"POST", pathTopic + "/trim", tenantAdmin, "delete the ledgers that nothing keeps", a.on.persistent(a.trim)},
		{"DELETE", pathTopic + "/truncate", tenantAdmin, "clear all backlogs and delete the messages", a.on.persistent(a.truncate)},
		{
			"GET", pathAdmin + "/brokers/backlog-quota-check", superuser, "enforce the backlog quotas on this broker now",
			a.on.broker(a.checkQuotas),
		},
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

// readPosition has no default: a request that names no message must not move a subscription.
func readPosition(r *http.Request) (serving.MessagePosition, error) {
	const missing = math.MinInt64
	at := serving.MessagePosition{MessageID: serving.MessageID{Ledger: missing, Entry: missing}, BatchIndex: -1}
	err := readJSON(r, &at)
	if err == nil && min(at.Ledger, at.Entry) == missing {
		err = fmt.Errorf("%w: the body must have ledgerId and entryId", errBadValue)
	}
	return at, err
}

func (a *subscriptionsAPI) moveTo(
	move func(Subscriptions, context.Context, naming.TopicName, string, serving.MessagePosition) error,
) http.HandlerFunc {
	return a.on.partition(func(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
		to, err := readPosition(r)
		if err != nil {
			return err
		}
		return replyNoContent(w, move(a.subscriptions, r.Context(), name, subscriptionOf(r), to))
	})
}

func (a *subscriptionsAPI) skip(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := number("entries", r.PathValue("entries"), math.MinInt64)
	if err != nil {
		return err
	}
	return replyNoContent(w, a.subscriptions.Skip(r.Context(), name, subscriptionOf(r), n))
}

func (a *subscriptionsAPI) skipAll(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return a.owners.changeTopic(w, r, name, nil, func(p naming.TopicName) error {
		return a.subscriptions.ClearBacklog(r.Context(), p, subscriptionOf(r))
	})
}

func (a *subscriptionsAPI) expire(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	seconds, err := number("seconds", r.PathValue("seconds"), 0)
	if err != nil {
		return err
	}
	return a.owners.changeTopic(w, r, name, nil, func(p naming.TopicName) error {
		return a.subscriptions.Expire(r.Context(), p, subscriptionOf(r), policy.Duration(seconds, time.Second))
	})
}

func (a *subscriptionsAPI) resetToTime(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	millis, err := number("the time", r.PathValue("millis"), math.MinInt64)
	if err != nil {
		return err
	}
	return a.owners.changeTopic(w, r, name, nil, func(p naming.TopicName) error {
		return a.subscriptions.ResetToTime(r.Context(), p, subscriptionOf(r), millis)
	})
}

func (a *subscriptionsAPI) truncate(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return a.owners.changeTopic(w, r, name, nil, func(p naming.TopicName) error { return a.topics.Truncate(r.Context(), p) })
}

// trim answers 200 without a body, as Pulsar does.
func (a *subscriptionsAPI) trim(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	trim := func(p naming.TopicName) error { return a.topics.Trim(r.Context(), p) }
	return a.owners.plainOrPartitioned(w, r, name, func() error { return trim(name) }, func(n int) error {
		return a.owners.changePartitions(r, name, n, nil, trim)
	})
}

func (a *subscriptionsAPI) analyzeBacklog(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var from serving.MessagePosition
	if err := readJSON(r, &from); err != nil {
		return err
	}
	counted, err := a.subscriptions.AnalyzeBacklog(r.Context(), name, subscriptionOf(r), from, a.on.timeout/2)
	result := object{ // there are neither markers nor entry filters
		"entries": counted.Entries, "messages": counted.Messages, "aborted": counted.Aborted, "markerMessages": 0,
		"filterAcceptedEntries": counted.Entries, "filterRejectedEntries": 0, "filterRescheduledEntries": 0,
		"filterAcceptedMessages": counted.Messages, "filterRejectedMessages": 0, "filterRescheduledMessages": 0,
	}
	if counted.Entries > 0 {
		result["firstMessageId"], result["lastMessageId"] = counted.First.String(), counted.Last.String()
	}
	return reply(w, result, err)
}

func (a *subscriptionsAPI) serveBacklogSize(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	at, err := readPosition(r)
	if err != nil {
		return err
	}
	n, err := a.messages.BytesAfter(r.Context(), name, at)
	return reply(w, n, err)
}

func (a *subscriptionsAPI) checkQuotas(w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.topics.CheckBacklogQuotas(r.Context()))
}
