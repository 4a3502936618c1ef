package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
)

func (a *topicsAPI) internalRoutes() []route {
	return []route{
		{"GET", pathTopic + "/internalStats", mayLookUp, "ledgers and cursors", a.on.topic(a.serveInternalStats)},
		{
			"GET", pathTopic + "/partitioned-internalStats", mayLookUp, "the same of each partition",
			a.on.topic(a.servePartitionedInternals),
		},
		{
			"GET", pathTopic + "/internal-info", mayLookUp, "the records of a topic and its cursors", a.on.persistent(a.serveInternalInfo),
		},
		{"GET", pathTopic + "/backlog", mayConsume, "the sizes of ledgers and backlogs", a.on.partition(a.serveBacklog)},
	}
}

// object is a JSON answer in one of Pulsar's shapes that this package only writes.
type object = map[string]any

func (a *topicsAPI) serveInternalStats(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return a.owners.plainOrPartitioned(w, r, name, func() error {
		stats, err := a.internalStats(r, name)
		return reply(w, stats, err)
	}, refusePartitioned(name, catalog.ErrNoSuchTopic))
}

func (a *topicsAPI) servePartitionedInternals(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := a.catalog.Partitions(r.Context(), name)
	switch {
	case err != nil:
		return err
	case n == 0:
		return fmt.Errorf("partitioned %w: %s", catalog.ErrNoSuchTopic, name)
	}
	properties, err := topicProperties(r.Context(), a.policies, name)
	if err != nil {
		return err
	}
	all, err := queryPartitions(a.owners, r, name, n, partitionQuery[object]{
		"/internalStats", func(p naming.TopicName) (object, error) { return a.internalStats(r, p) },
	})
	return reply(w, object{"metadata": partitionsAnswer{Partitions: n, Properties: properties}, "partitions": all}, err)
}

// internalStats is Pulsar's PersistentTopicInternalStats. ledgerCount, ledgersReplaced and a ledger's group are ours.
func (a *topicsAPI) internalStats(r *http.Request, name naming.TopicName) (object, error) {
	in, err := a.topics.Internals(r.Context(), name)
	if err != nil {
		return nil, err
	}
	properties, err := topicProperties(r.Context(), a.policies, name)
	stats := object{
		"entriesAddedCounter": in.Added, "numberOfEntries": in.Stats.Entries, "totalSize": in.Stats.Bytes,
		"currentLedgerEntries": 0, "currentLedgerSize": 0, "pendingAddEntriesCount": in.Stats.Pending,
		"lastConfirmedEntry": in.Stats.LastConfirmed.String(), "state": "LedgerOpened", "properties": policy.Map[string](properties),
		"schemaLedgers": []object{}, "compactedLedger": ledgerStats(-1, -1, -1),
		"ledgerCount": in.Stats.Ledgers, "ledgersReplaced": in.Stats.Failovers,
	}
	if c := in.Stats.Compacted; c != nil {
		stats["compactedLedger"] = ledgerStats(int64(c.ID), c.Entries, c.Bytes)
	}
	if in.Terminated {
		stats["state"] = "Terminated"
	}
	ledgers := []object{}
	for _, l := range in.Ledgers {
		if !l.Closed { // Pulsar counts the open ledger apart, and scripts add it
			stats["currentLedgerEntries"], stats["currentLedgerSize"], l.Entries, l.Bytes = l.Entries, l.Bytes, 0, 0
			stats["lastLedgerCreatedTimestamp"] = pulsarDate(in.CurrentSince.UnixMilli())
		}
		shown := ledgerStats(int64(l.ID), l.Entries, l.Bytes)
		shown["group"], shown["offloaded"] = l.Group, l.Copied()
		if r.URL.Query().Get("metadata") == "true" {
			shown["metadata"] = fmt.Sprintf("LedgerMetadata{group=%d, closed=%t}", l.Group, l.Closed)
		}
		ledgers = append(ledgers, shown)
	}
	cursors, waiting := object{}, 0
	for subscription, c := range in.Cursors {
		cursors[url.QueryEscape(subscription)] = cursorStats(&c, in.Added)
		if c.Waiting {
			waiting++
		}
	}
	stats["ledgers"], stats["cursors"], stats["waitingCursorsCount"] = ledgers, cursors, waiting
	return stats, err
}

func ledgerStats(id, entries, size int64) object {
	return object{"ledgerId": id, "entries": entries, "size": size, "offloaded": false, "underReplicated": false}
}

func cursorStats(c *subscription.CursorInternals, added int64) object {
	ranges := make([]string, len(c.Deleted))
	for i, r := range c.Deleted {
		ranges[i] = fmt.Sprintf("(%s..%s]", r[0], r[1])
	}
	stats := object{
		"markDeletePosition": c.Mark.String(), "readPosition": c.Read.String(), "messagesConsumedCounter": added - c.Backlog,
		"waitingReadOp": c.Waiting, "pendingReadOps": 0, "state": "Open", "active": c.Connected, "properties": object{},
		"cursorLedger": c.Ledger, "cursorLedgerLastEntry": c.LastEntry, "numberOfEntriesSinceFirstNotAckedMessage": c.SinceMark,
		"individuallyDeletedMessages": "[" + strings.Join(ranges, ",") + "]", "totalNonContiguousDeletedMessagesRange": c.Ranges,
		"subscriptionHavePendingRead": c.Reading, "subscriptionHavePendingReplayRead": c.Replaying,
	}
	if c.Fetching {
		stats["pendingReadOps"] = 1
	}
	if c.Durable {
		stats["lastLedgerSwitchTimestamp"] = pulsarDate(c.Record.ModifiedAt)
	}
	return stats
}

func (a *topicsAPI) serveInternalInfo(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	local := func(p naming.TopicName) (object, error) {
		in, err := a.topics.Internals(r.Context(), p)
		return internalInfo(&in), err
	}
	return a.owners.plainOrPartitioned(w, r, name, func() error {
		info, err := local(name)
		return reply(w, info, err)
	}, func(n int) error {
		all, err := queryPartitions(a.owners, r, name, n, partitionQuery[object]{topicSubpath(r), local})
		return reply(w, object{"version": 0, "partitions": all}, err)
	})
}

// internalInfo is Pulsar's ManagedLedgerInfo.
func internalInfo(in *topic.Internals) object {
	ledgers, cursors := []object{}, object{}
	for _, l := range in.Ledgers {
		shown := object{"ledgerId": l.ID, "timestamp": l.ClosedAt, "isOffloaded": l.Copied()}
		if l.Closed {
			shown["entries"], shown["size"] = l.Entries, l.Bytes
		}
		if l.Copied() {
			shown["offloadContext"] = object{
				"complete": true, "bookkeeperDeleted": !l.OnBookies(), "timestamp": l.Copy.At, "store": l.Copy.Store,
			}
		}
		ledgers = append(ledgers, shown)
	}
	for subscription, c := range in.Cursors {
		if !c.Durable {
			continue
		}
		shown := recordInfo(c.Record.Version, c.Record.CreatedAt, c.Record.ModifiedAt)
		shown["cursorsLedgerId"], shown["markDelete"] = c.Ledger, serving.IDAt(c.Mark)
		var ranges []object
		for _, r := range c.Deleted {
			ranges = append(ranges, object{"from": serving.IDAt(r[0]), "to": serving.IDAt(r[1])})
		}
		if ranges != nil {
			shown["individualDeletedMessages"] = ranges
		}
		cursors[url.QueryEscape(subscription)] = shown
	}
	info := recordInfo(in.Record.Version, in.Record.CreatedAt, in.Record.ModifiedAt)
	info["ledgers"], info["cursors"] = ledgers, cursors
	if in.Terminated {
		info["terminatedPosition"] = serving.IDAt(in.Stats.LastConfirmed)
	}
	return info
}

func recordInfo(version, created, modified int64) object {
	info := object{"version": version, "modificationDate": pulsarDate(modified)}
	if created != 0 {
		info["creationDate"] = pulsarDate(created)
	}
	return info
}

// serveBacklog answers Pulsar's PersistentOfflineTopicStats.
func (a *topicsAPI) serveBacklog(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	in, err := a.topics.Internals(r.Context(), name)
	ledgers, cursors, backlog := []object{}, object{}, int64(0)
	for _, l := range in.Ledgers {
		ledgers = append(ledgers, object{"ledgerId": l.ID, "entries": l.Entries, "size": l.Bytes, "timestamp": l.ClosedAt})
	}
	for subscription, c := range in.Cursors {
		if c.Durable {
			cursors[url.QueryEscape(subscription)] = object{"cursorBacklog": c.Backlog, "cursorLedgerId": c.Ledger}
			backlog += c.Backlog
		}
	}
	return reply(w, object{
		"topicName":   name.NamespaceName().String() + "/persistent/" + url.QueryEscape(name.Local),
		"brokerName":  (&url.URL{Host: r.Host}).Hostname(),
		"storageSize": in.Stats.Bytes, "totalMessages": in.Stats.Entries, "messageBacklog": backlog,
		"dataLedgerDetails": ledgers, "cursorDetails": cursors, "statGeneratedAt": time.Now().UnixMilli(),
	}, err)
}
