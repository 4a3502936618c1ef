package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
	"geminga/pkg/schema"
)

// Policies reads and changes the policies of namespaces and topics, on any broker.
type Policies interface {
	PoliciesOfNamespace(ctx context.Context, ns protocol.NamespaceName) (own, applied broker.Policies, err error)
	PoliciesOfTopic(ctx context.Context, name protocol.TopicName) (own, applied broker.Policies, err error)
	EditNamespacePolicies(ctx context.Context, ns protocol.NamespaceName, edit func(*broker.Policies)) error
	EditTopicPolicies(ctx context.Context, name protocol.TopicName, edit func(*broker.Policies)) error
}

// policy is the routes of one field of broker.Policies: GET, a method that sets it, and DELETE.
type policy[T comparable] struct {
	path, set string
	field     func(*broker.Policies) *T
	unset     T    // what GET answers if the policy is not set; zero: no body
	applied   bool // GET answers what is in force, also without ?applied=true
}

func (h *handler) routePolicies() {
	strategy := func(p *broker.Policies) *schema.Strategy { return &p.SchemaStrategy }
	oldStrategy := func(p *broker.Policies) *string { return &p.AutoUpdateStrategy }
	autoUpdate := func(p *broker.Policies) **bool { return &p.AutoUpdateSchema }
	validation := func(p *broker.Policies) **bool { return &p.SchemaValidation }
	deduplication := func(p *broker.Policies) **bool { return &p.Deduplication }

	policy[schema.Strategy]{path: "schemaCompatibilityStrategy", set: "PUT", field: strategy, unset: schema.Undefined}.ofNamespaces(h)
	policy[string]{path: "schemaAutoUpdateCompatibilityStrategy", set: "PUT", field: oldStrategy}.ofNamespaces(h)
	policy[*bool]{path: "isAllowAutoUpdateSchema", set: "POST", field: autoUpdate, applied: true}.ofNamespaces(h)
	policy[*bool]{path: "schemaValidationEnforced", set: "POST", field: validation, unset: new(false)}.ofNamespaces(h)
	policy[*bool]{path: "deduplication", set: "POST", field: deduplication}.ofNamespaces(h)

	policy[schema.Strategy]{path: "schemaCompatibilityStrategy", set: "PUT", field: strategy}.ofTopics(h)
	policy[*bool]{path: "schemaValidationEnforced", set: "POST", field: validation, unset: new(false)}.ofTopics(h)
	policy[*bool]{path: "deduplicationEnabled", set: "POST", field: deduplication}.ofTopics(h)
}

func (p policy[T]) ofNamespaces(h *handler) {
	path := " /admin/v2/namespaces/{tenant}/{namespace}/" + p.path
	h.mux.HandleFunc("GET"+path, inNamespace(h, func(b Policies, ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
		return p.answer(w, r)(b.PoliciesOfNamespace(r.Context(), ns))
	}))
	change := inNamespace(h, func(b Policies, ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
		edit, err := p.edit(r)
		if err != nil {
			return err
		}
		return answerDone(w, b.EditNamespacePolicies(r.Context(), ns, edit))
	})
	h.mux.HandleFunc(p.set+path, change)
	h.mux.HandleFunc("DELETE"+path, change)
}

func (p policy[T]) ofTopics(h *handler) {
	handle := h.topicRoutes("/admin/v2", protocol.Persistent)
	handle("GET", "/"+p.path, onTopic(h, func(b Policies, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
		return p.answer(w, r)(b.PoliciesOfTopic(r.Context(), name))
	}))
	change := onTopic(h, func(b Policies, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
		edit, err := p.edit(r)
		if err != nil {
			return err
		}
		return answerDone(w, b.EditTopicPolicies(r.Context(), name, edit))
	})
	handle(p.set, "/"+p.path, change)
	handle("DELETE", "/"+p.path, change)
}

func (p policy[T]) answer(w http.ResponseWriter, r *http.Request) func(own, applied broker.Policies, err error) error {
	return func(own, applied broker.Policies, err error) error {
		var zero T
		value := cmp.Or(*p.field(&own), p.unset)
		if p.applied || r.URL.Query().Get("applied") == "true" {
			value = cmp.Or(*p.field(&applied), value)
		}
		if err != nil || value == zero {
			return answerDone(w, err)
		}
		writeJSON(w, http.StatusOK, value)
		return nil
	}
}

// edit is the change that a request asks for. As in Pulsar, no body or null takes the policy away.
func (p policy[T]) edit(r *http.Request) (func(*broker.Policies), error) {
	var value T
	if r.Method != http.MethodDelete {
		if err := readJSON(r, &value); err != nil {
			return nil, fmt.Errorf("%s: %w", p.path, err)
		}
	}
	return func(policies *broker.Policies) { *p.field(policies) = value }, nil
}
