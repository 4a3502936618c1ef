package admin

import (
	"cmp"
	"context"
	"math"
	"net/http"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
)

// Finder finds messages in a topic that this broker serves.
type Finder interface {
	Stored
	FindInBacklog(ctx context.Context, name protocol.TopicName, subscription string, n int64) (broker.MessageID, error)
	FindNth(ctx context.Context, name protocol.TopicName, n int64, fromEnd bool) (broker.MessageID, error)
	FindTime(ctx context.Context, name protocol.TopicName, millis int64) (broker.MessageID, error)
	FindIndex(ctx context.Context, name protocol.TopicName, index int64) (broker.MessageID, error)
	LastMessage(ctx context.Context, name protocol.TopicName) (broker.Place, error)
}

func (h *handler) messageRoutes() []route {
	return []route{
		{"GET", pathPersistent + "/ledger/{ledger}/entry/{entry}", mayConsume, "one entry", h.withStored(serveEntry)},
		{"GET", pathSubscription + "/position/{n}", mayConsume, "peek at an entry of the backlog; creates a missing subscription", onPartition(h, peek)},
		{"GET", pathTopic + "/examinemessage", mayConsume, "the entry `messagePosition` from `initialPosition`", onPartition(h, examine)},
		{"GET", pathTopic + "/lastMessageId", mayConsume, "the id of the last message", onPersistent(h, h.serveLastID)},
		{"GET", pathTopic + "/messageid/{millis}", mayConsume, "the id of the first message at or after a time", onPartition(h, serveIDByTime)},
		{"GET", pathTopic + "/getMessageIdByIndex", mayConsume, "the id of the entry with the message of an `index`", onPartition(h, serveIDByIndex)},
	}
}

func serveEntry(s Stored, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	ledger, bad1 := number("ledger", r.PathValue("ledger"), 0)
	entry, bad2 := number("entry", r.PathValue("entry"), 0)
	if bad1 != nil || bad2 != nil {
		return errBadEntry
	}
	return writeEntry(r.Context(), w, s, name, broker.MessageID{Ledger: ledger, Entry: entry})
}

func peek(f Finder, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := number("the position", r.PathValue("n"), 1)
	if err != nil {
		return err
	}
	id, err := f.FindInBacklog(r.Context(), name, subscriptionOf(r), n)
	if err != nil {
		return err
	}
	return writeEntry(r.Context(), w, f, name, id)
}

func examine(f Finder, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	n, err := number("messagePosition", cmp.Or(query.Get("messagePosition"), "1"), math.MinInt64)
	if err != nil {
		return err
	}
	id, err := f.FindNth(r.Context(), name, n, query.Get("initialPosition") != "earliest")
	if err != nil {
		return err
	}
	return writeEntry(r.Context(), w, f, name, id)
}

func (h *handler) serveLastID(f Finder, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	return h.plainOrPartitioned(w, r, name, func() error {
		last, err := f.LastMessage(r.Context(), name)
		return reply(w, entryID{last.MessageID, name.Partition, int(last.BatchIndex), 0}, err)
	}, refuseWhole(name, broker.ErrNoSuchTopic))
}

func serveIDByTime(f Finder, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	millis, err := number("the time", r.PathValue("millis"), math.MinInt64)
	if err != nil {
		return err
	}
	id, err := f.FindTime(r.Context(), name, millis)
	return reply(w, entryID{id, name.Partition, -1, 0}, err)
}

func serveIDByIndex(f Finder, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	index, err := number("index", r.URL.Query().Get("index"), math.MinInt64)
	if err != nil {
		return err
	}
	id, err := f.FindIndex(r.Context(), name, index)
	return reply(w, entryID{id, name.Partition, -1, 0}, err)
}
