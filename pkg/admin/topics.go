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

	"geminga/pkg/broker"
	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

func (h *handler) topicRoutes() []route {
	return []route{
		{"GET", "/lookup/v2/topic/{domain}/{tenant}/{namespace}/{topic}", mayLookUp, "the broker that serves a topic", h.serveLookup},
		{"PUT", pathTopic, tenantAdmin, "create a topic without partitions", h.createTopic},
		{"DELETE", pathTopic, tenantAdmin, "delete a topic without partitions", h.withStored(deleteTopic)},
		{"GET", pathTopic + "/partitions", mayLookUp, "the number of partitions", onTopic(h, h.servePartitions)},
		{"PUT", pathTopic + "/partitions", tenantAdmin, "create a partitioned topic", onTopic(h, h.createPartitions)},
		{"POST", pathTopic + "/partitions", tenantAdmin, "add partitions", onTopic(h, h.updatePartitions)},
		{"DELETE", pathTopic + "/partitions", tenantAdmin, "delete a partitioned topic", h.deletePartitions},
		{"POST", pathTopic + "/createMissedPartitions", tenantAdmin, "create the partitions that nobody has used yet", onTopic(h, h.createMissedPartitions)},
		{"GET", pathTopic + "/connected", mayLookUp, "whether clients use a topic, and its readers (not in Pulsar)", onTopic(h, h.serveConnected)},
		{"PUT", pathTopic + "/unload", tenantAdmin, "close a topic; its clients open it again", onTopic(h, h.unload)},
		{"POST", pathTopic + "/terminate", tenantAdmin, "take no more messages", onPersistent(h, h.terminate)},
		{"POST", pathTopic + "/terminate/partitions", tenantAdmin, "terminate all partitions", onPersistent(h, h.terminatePartitions)},
	}
}

// withTopic serves one request about a topic, within RequestTimeout.
func (h *handler) withTopic(w http.ResponseWriter, r *http.Request, serve func(context.Context, protocol.TopicName) error) {
	name, err := topicOf(r)
	if err == nil {
		ctx, cancel := context.WithTimeout(r.Context(), h.opts.RequestTimeout)
		defer cancel()
		err = serve(ctx, name)
	}
	if err != nil {
		h.fail(w, r, err)
	}
}

// onTopic is with for a request about one topic, on any broker.
func onTopic[T any](h *handler, serve func(T, protocol.TopicName, http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return with(h, func(part T, w http.ResponseWriter, r *http.Request) error {
		name, err := topicOf(r)
		if err != nil {
			return err
		}
		return serve(part, name, w, r)
	})
}

// partitionsAnswer is Pulsar's PartitionedTopicMetadata.
type partitionsAnswer struct {
	Partitions int               `json:"partitions"`
	Deleted    bool              `json:"deleted"`
	Properties map[string]string `json:"properties,omitempty"`
}

func (h *handler) servePartitions(c Counter, name protocol.TopicName, w http.ResponseWriter, r *http.Request) (err error) {
	var a partitionsAnswer
	a.Partitions, err = c.Partitions(r.Context(), name)
	if m, ok := c.(Manager); ok && err == nil && a.Partitions == 0 {
		// Clients that look topics up by HTTP say whether a missing one may be created.
		a.Partitions, err = m.PartitionsForClient(r.Context(), name, r.URL.Query().Get("checkAllowAutoCreation") == "true")
	}
	if err == nil && a.Partitions > 0 {
		a.Properties, err = h.topicProperties(r.Context(), name)
	}
	return reply(w, a, err)
}

func (h *handler) createPartitions(p Partitioner, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	wanted, err := readPartitions(r.Body)
	if err != nil {
		return err
	}
	create := func() error {
		if err := p.CreatePartitions(r.Context(), name, wanted.Partitions); err != nil {
			return err
		}
		return answerDone(w, h.setTopicProperties(r.Context(), name, wanted.Properties))
	}
	if name.IsPersistent() {
		return create()
	}
	return h.hereOrRedirect(w, r, name, create) // only the owner knows whether a topic of the name is open
}

func (h *handler) updatePartitions(p Partitioner, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	wanted, err := readPartitions(r.Body)
	if m, ok := p.(Manager); ok && err == nil {
		err = h.adoptPartitions(r.Context(), m, name, wanted.Partitions)
	}
	if err != nil {
		return err
	}
	return answerDone(w, p.UpdatePartitions(r.Context(), name, wanted.Partitions))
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

func (h *handler) createMissedPartitions(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := m.Partitions(r.Context(), name)
	if err != nil || n == 0 {
		return cmp.Or(err, fmt.Errorf("partitioned %w: %s", broker.ErrNoSuchTopic, name))
	}
	return answerDone(w, broker.EachPartition(name, n, func(p protocol.TopicName) error {
		err := h.atOwner(r.Context(), p, call{method: http.MethodPut}, func() error { return m.CreateTopic(r.Context(), p) })
		if h.code(err) == http.StatusConflict {
			return nil
		}
		return err
	}))
}

// createTopic makes a topic without partitions. The body holds its properties, if it is an object: some clients send 0.
func (h *handler) createTopic(w http.ResponseWriter, r *http.Request) {
	h.withOwned(w, r, func(ctx context.Context, name protocol.TopicName) error {
		c, ok := h.opts.Broker.(Creator)
		if !ok {
			return errNotYet
		}
		var properties map[string]string
		body, err := io.ReadAll(r.Body)
		if err == nil && bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) {
			err = json.Unmarshal(body, &properties)
		}
		if err != nil {
			return fmt.Errorf("%w: properties: %w", errBadValue, err)
		}
		if err := c.CreateTopic(ctx, name); err != nil {
			return err
		}
		return answerDone(w, h.setTopicProperties(ctx, name, properties))
	})
}

func (h *handler) topicProperties(ctx context.Context, name protocol.TopicName) (map[string]string, error) {
	p, ok := h.opts.Broker.(Policies)
	if !ok {
		return nil, nil
	}
	own, _, err := p.PoliciesOfTopic(ctx, name)
	return own.Properties, err
}

// setTopicProperties stores those of a new topic. A partition has the properties of its topic.
func (h *handler) setTopicProperties(ctx context.Context, name protocol.TopicName, properties map[string]string) error {
	p, ok := h.opts.Broker.(Policies)
	if !ok || len(properties) == 0 || name.Partition >= 0 {
		return nil
	}
	if err := p.EditTopicPolicies(ctx, name, func(p *policy.Policies) { p.Properties = properties }); err != nil {
		return fmt.Errorf("the topic is created, but without its properties: %w", err)
	}
	return nil
}
