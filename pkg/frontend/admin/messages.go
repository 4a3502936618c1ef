package admin

import (
	"cmp"
	"context"
	"math"
	"net/http"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
)

// messagesAPI finds and shows stored messages.
type messagesAPI struct {
	on       *adapter
	owners   *forwarder
	messages Messages
}

func (a *messagesAPI) messageRoutes() []route {
	return []route{
		{"GET", pathPersistent + "/ledger/{ledger}/entry/{entry}", mayConsume, "one entry", a.on.owner(a.serveEntry)},
		{
			"GET", pathSubscription + "/position/{n}", mayConsume, "peek at an entry of the backlog; creates a missing subscription",
			a.on.partition(a.peek),
		},
		{
			"GET", pathTopic + "/examinemessage", mayConsume, "the entry `messagePosition` from `initialPosition`",
			a.on.partition(a.examine),
		},
		{"GET", pathTopic + "/lastMessageId", mayConsume, "the id of the last message", a.on.persistent(a.serveLastID)},
		{
			"GET", pathTopic + "/messageid/{millis}", mayConsume, "the id of the first message at or after a time",
			a.on.partition(a.serveIDByTime),
		},
		{
			"GET", pathTopic + "/getMessageIdByIndex", mayConsume, "the id of the entry with the message of an `index`",
			a.on.partition(a.serveIDByIndex),
		},
	}
}

func (a *messagesAPI) serveEntry(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	ledger, bad1 := number("ledger", r.PathValue("ledger"), 0)
	entry, bad2 := number("entry", r.PathValue("entry"), 0)
	if bad1 != nil || bad2 != nil {
		return errBadEntry
	}
	return a.writeEntry(r.Context(), w, name, serving.MessageID{Ledger: ledger, Entry: entry})
}

func (a *messagesAPI) peek(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := number("the position", r.PathValue("n"), 1)
	if err != nil {
		return err
	}
	id, err := a.messages.FindInBacklog(r.Context(), name, subscriptionOf(r), n)
	if err != nil {
		return err
	}
	return a.writeEntry(r.Context(), w, name, id)
}

func (a *messagesAPI) examine(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	n, err := number("messagePosition", cmp.Or(query.Get("messagePosition"), "1"), math.MinInt64)
	if err != nil {
		return err
	}
	id, err := a.messages.FindNth(r.Context(), name, n, query.Get("initialPosition") != "earliest")
	if err != nil {
		return err
	}
	return a.writeEntry(r.Context(), w, name, id)
}

func (a *messagesAPI) serveLastID(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return a.owners.plainOrPartitioned(w, r, name, func() error {
		last, err := a.messages.LastMessage(r.Context(), name)
		return reply(w, entryID{last.MessageID, name.Partition, int(last.BatchIndex), 0}, err)
	}, refusePartitioned(name, catalog.ErrNoSuchTopic))
}

func (a *messagesAPI) serveIDByTime(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	millis, err := number("the time", r.PathValue("millis"), math.MinInt64)
	if err != nil {
		return err
	}
	id, err := a.messages.FindTime(r.Context(), name, millis)
	return reply(w, entryID{id, name.Partition, -1, 0}, err)
}

func (a *messagesAPI) serveIDByIndex(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	index, err := number("index", r.URL.Query().Get("index"), math.MinInt64)
	if err != nil {
		return err
	}
	id, err := a.messages.FindIndex(r.Context(), name, index)
	return reply(w, entryID{id, name.Partition, -1, 0}, err)
}

// entryID is Pulsar's JSON of the id of an entry.
type entryID struct {
	serving.MessageID
	PartitionIndex int `json:"partitionIndex"`
	BatchIndex     int `json:"batchIndex"`
	BatchSize      int `json:"batchSize"`
}

func wholeEntry(id serving.MessageID) entryID { return entryID{id, -1, -1, 0} }

// writeEntry answers a stored entry: what its metadata says in headers, the message or the batch as the body.
func (a *messagesAPI) writeEntry(ctx context.Context, w http.ResponseWriter, name naming.TopicName, id serving.MessageID) error {
	e, err := a.messages.ReadEntry(ctx, name, id.Ledger, id.Entry)
	if err != nil {
		return err
	}
	addEntryHeaders(w.Header(), id, &e)
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(e.Body)
	return nil
}
