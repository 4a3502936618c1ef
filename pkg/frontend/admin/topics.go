package admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/replicator"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/observe/health"
)

// topicsAPI creates, deletes, unloads and terminates topics. See also compaction.go and internals.go.
type topicsAPI struct {
	on            *adapter
	owners        *forwarder
	subscriptions *subscriptionsAPI
	catalog       Catalog
	topics        Topics
	policies      Policies
	replicators   *replicator.Manager
}

func (a *topicsAPI) topicRoutes() []route {
	return []route{
		{
			"GET", "/lookup/v2/topic/{domain}/{tenant}/{namespace}/{topic}", mayLookUp, "the broker that serves a topic",
			a.on.topic(a.owners.serveLookup),
		},
		{"PUT", pathTopic, mayReplicate, "create a topic without partitions", a.on.owner(a.createTopic)},
		{"DELETE", pathTopic, tenantAdmin, "delete a topic without partitions", a.on.owner(a.deleteTopic)},
		{"GET", pathTopic + "/partitions", mayLookUp, "the number of partitions", a.on.topic(a.servePartitions)},
		{"PUT", pathTopic + "/partitions", mayReplicate, "create a partitioned topic", a.on.topic(a.createPartitions)},
		{"POST", pathTopic + "/partitions", mayReplicate, "add partitions", a.on.topic(a.updatePartitions)},
		{"DELETE", pathTopic + "/partitions", tenantAdmin, "delete a partitioned topic", a.on.topic(a.deletePartitions)},
		{
			"POST", pathTopic + "/createMissedPartitions", tenantAdmin, "create the partitions that nobody has used yet",
			a.on.topic(a.createMissedPartitions),
		},
		{
			"GET", pathTopic + "/connected", mayLookUp, "whether clients use a topic, and its readers (not in Pulsar)",
			a.on.topic(a.serveConnected),
		},
		{"PUT", pathTopic + "/unload", tenantAdmin, "close a topic; its clients open it again", a.on.topic(a.unload)},
		{"POST", pathTopic + "/terminate", tenantAdmin, "take no more messages", a.on.persistent(a.terminate)},
		{"POST", pathTopic + "/terminate/partitions", tenantAdmin, "terminate all partitions", a.on.persistent(a.terminatePartitions)},
	}
}

// partitionsAnswer is Pulsar's PartitionedTopicMetadata.
type partitionsAnswer struct {
	Partitions int               `json:"partitions"`
	Deleted    bool              `json:"deleted"`
	Properties map[string]string `json:"properties,omitempty"`
}

func (a *topicsAPI) servePartitions(name naming.TopicName, w http.ResponseWriter, r *http.Request) (err error) {
	var shown partitionsAnswer
	shown.Partitions, err = a.catalog.Partitions(r.Context(), name)
	if err == nil && shown.Partitions == 0 {
		// Clients that look topics up by HTTP say whether a missing one may be created.
		shown.Partitions, err = a.catalog.PartitionsForClient(r.Context(), name, r.URL.Query().Get(queryAutoCreation) == "true")
	}
	if err == nil && shown.Partitions > 0 {
		shown.Properties, err = topicProperties(r.Context(), a.policies, name)
	}
	return reply(w, shown, err)
}

func (a *topicsAPI) createPartitions(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	wanted, err := readPartitions(r.Body)
	if err != nil {
		return err
	}
	create := func() error {
		if err := a.catalog.CreatePartitions(r.Context(), name, wanted.Partitions); err != nil {
			return err
		}
		a.copyPartitions(name, w, r)
		return replyNoContent(w, a.setTopicProperties(r.Context(), name, wanted.Properties))
	}
	if name.IsPersistent() {
		return create()
	}
	return a.owners.serveOrRedirect(w, r, name, create) // only the owner knows whether a topic of the name is open
}

func (a *topicsAPI) updatePartitions(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	wanted, err := readPartitions(r.Body)
	if err != nil {
		return err
	}
	if err = a.grow(r.Context(), name, wanted.Partitions); err == nil {
		a.copyPartitions(name, w, r)
	}
	return replyNoContent(w, err)
}

func (a *topicsAPI) grow(ctx context.Context, name naming.TopicName, partitions int) error {
	if err := a.subscriptions.adoptPartitions(ctx, name, partitions); err != nil {
		return err
	}
	return a.catalog.UpdatePartitions(ctx, name, partitions)
}

var errNoPartitions = errors.New("the number of partitions must be more than 0")

// readPartitions reads 4, "4" or {"partitions": 4}: older and newer clients, with a content type of their own.
func readPartitions(body io.Reader) (none partitionsAnswer, _ error) {
	var raw json.RawMessage
	if err := json.NewDecoder(body).Decode(&raw); err != nil {
		return none, errBadCount
	}
	var m struct {
		Partitions json.Number
		Properties map[string]string
	}
	if json.Unmarshal(raw, &m.Partitions) != nil {
		if err := json.Unmarshal(raw, &m); err != nil {
			return none, fmt.Errorf("%w, and properties must be strings", errBadCount)
		}
	}
	switch n, err := m.Partitions.Int64(); {
	case err != nil || n > policy.MaxPartitions:
		return none, errBadCount
	case n < 1:
		return none, errNoPartitions
	default:
		return partitionsAnswer{Partitions: int(n), Properties: m.Properties}, nil
	}
}

func (a *topicsAPI) createMissedPartitions(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := a.catalog.Partitions(r.Context(), name)
	if err != nil || n == 0 {
		return cmp.Or(err, fmt.Errorf("partitioned %w: %s", catalog.ErrNoSuchTopic, name))
	}
	return replyNoContent(w, catalog.EachPartition(name, n, func(p naming.TopicName) error {
		err := a.owners.atOwner(r.Context(), p, peerCall{method: http.MethodPut}, func() error {
			return a.topics.CreateTopic(r.Context(), p)
		})
		if statusOf(err) == http.StatusConflict {
			return nil
		}
		return err
	}))
}

// createTopic makes a topic without partitions. The body holds its properties, if it is an object: some clients send 0.
func (a *topicsAPI) createTopic(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var properties map[string]string
	body, err := io.ReadAll(r.Body)
	if err == nil && bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) {
		err = json.Unmarshal(body, &properties)
	}
	if err != nil {
		return fmt.Errorf("%w: properties: %w", errBadValue, err)
	}
	if err := a.topics.CreateTopic(r.Context(), name); err != nil {
		return cmp.Or(a.checkPartitionIndex(r.Context(), name, err), err)
	}
	return replyNoContent(w, a.setTopicProperties(r.Context(), name, properties))
}

var errBeyondPartitions = errors.New("the partitioned topic has no partition of this index")

// checkPartitionIndex returns errBeyondPartitions if that is why a topic could not be created.
func (a *topicsAPI) checkPartitionIndex(ctx context.Context, name naming.TopicName, refusal error) error {
	if name.Partition < 0 || !errors.Is(refusal, catalog.ErrNoSuchTopic) {
		return nil
	}
	n, err := a.catalog.Partitions(ctx, name.Partitioned())
	if n > 0 && name.Partition >= n {
		return fmt.Errorf("%s: %w: there are %d partitions", name, errBeyondPartitions, n)
	}
	return err
}

func topicProperties(ctx context.Context, policies Policies, name naming.TopicName) (map[string]string, error) {
	own, _, err := policies.PoliciesOfTopic(ctx, name)
	return own.Properties, err
}

// setTopicProperties stores those of a new topic. A partition has the properties of its topic.
func (a *topicsAPI) setTopicProperties(ctx context.Context, name naming.TopicName, properties map[string]string) error {
	if len(properties) == 0 || name.Partition >= 0 {
		return nil
	}
	if err := a.policies.EditTopicPolicies(ctx, name, func(p *policy.Policies) { p.Properties = properties }); err != nil {
		return fmt.Errorf("the topic is created, but without its properties: %w", err)
	}
	return nil
}

func (a *topicsAPI) serveConnected(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return a.owners.plainOrPartitioned(w, r, name, func() error {
		c, err := a.topics.Connected(r.Context(), name)
		return reply(w, c, err)
	}, refusePartitioned(name, refusal.ErrNotAllowed))
}

// checkUnused runs before the first partition is deleted, so that a topic in use is not deleted in part.
func (a *topicsAPI) checkUnused(r *http.Request, name naming.TopicName) error {
	if forced(r) {
		return nil
	}
	n, err := a.catalog.Partitions(r.Context(), name)
	if err != nil {
		return err
	}
	all, err := a.subscriptions.connected(r, name, n)
	if i := slices.IndexFunc(all, func(c serving.Connected) bool { return c.InUse }); i >= 0 {
		return fmt.Errorf("nothing is deleted: %s: %w", name.WithPartition(i), refusal.ErrInUse)
	}
	return err
}

func (a *topicsAPI) deleteTopic(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.topics.DeleteTopic(r.Context(), name, forced(r)))
}

// deletePartitions is served by any broker.
func (a *topicsAPI) deletePartitions(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	if err := a.checkUnused(r, name); err != nil {
		return err
	}
	ctx := r.Context()
	return replyNoContent(w, a.catalog.DeletePartitions(ctx, name, func(partition naming.TopicName) error {
		return a.deleteAtOwner(ctx, partition, forced(r))
	}))
}

func (a *topicsAPI) deleteAtOwner(ctx context.Context, name naming.TopicName, force bool) error {
	return a.owners.atOwner(ctx, name, peerCall{method: http.MethodDelete, force: force}, func() error {
		return a.topics.DeleteTopic(ctx, name, force)
	})
}

func forced(r *http.Request) bool { return r.URL.Query().Get("force") == "true" }

func (a *topicsAPI) unload(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	return a.owners.plainOrPartitioned(w, r, name, func() error {
		return replyNoContent(w, a.topics.Unload(ctx, name))
	}, func(n int) error {
		return replyNoContent(w, catalog.EachPartition(name, n, func(p naming.TopicName) error {
			return a.owners.atOwner(ctx, p, peerCall{method: http.MethodPut, subpath: "/unload"}, func() error {
				return a.topics.Unload(ctx, p)
			})
		}))
	})
}

func (a *topicsAPI) terminate(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	if n, err := a.catalog.Partitions(r.Context(), name); err != nil || n > 0 {
		return cmp.Or(err, fmt.Errorf("%w: %s has partitions, use terminate/partitions", refusal.ErrNotAllowed, name))
	}
	return a.owners.serveOrRedirect(w, r, name, func() error {
		last, err := a.topics.Terminate(r.Context(), name)
		return reply(w, wholeEntry(last), err)
	})
}

func (a *topicsAPI) terminatePartitions(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	n, err := a.catalog.Partitions(ctx, name)
	if err != nil || n == 0 {
		return cmp.Or(err, fmt.Errorf("%w: %s has no partitions, use terminate", refusal.ErrNotAllowed, name))
	}
	last := make([]serving.MessageID, n)
	err = catalog.EachPartition(name, n, func(p naming.TopicName) error {
		id := &last[p.Partition]
		return a.owners.atOwner(ctx, p, peerCall{method: http.MethodPost, subpath: "/terminate", answer: id}, func() (err error) {
			*id, err = a.topics.Terminate(ctx, p)
			return err
		})
	})
	if err != nil {
		return err
	}
	byPartition := make(map[int]entryID, n)
	for i, id := range last {
		byPartition[i] = wholeEntry(id)
	}
	health.WriteJSON(w, http.StatusOK, byPartition)
	return nil
}
