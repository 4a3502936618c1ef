package admin

import (
	"net/http"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/observe/health"
)

type policies = policy.Policies

// policyScope is a request about the policies of the namespace, or of the topic, that its path names.
type policyScope struct {
	w         http.ResponseWriter
	r         *http.Request
	broker    Policies
	namespace naming.NamespaceName
	topic     *naming.TopicName
}

func (a *policiesAPI) inScope(serve func(policyScope) error) http.HandlerFunc {
	return a.on.namespace(func(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
		sc := policyScope{w: w, r: r, broker: a.policies, namespace: ns}
		if r.PathValue("topic") != "" {
			name, err := topicOf(r)
			if err != nil {
				return err
			}
			sc.topic = &name
		}
		return serve(sc)
	})
}

func (sc policyScope) read() (own, applied policies, err error) {
	if sc.topic != nil {
		return sc.broker.PoliciesOfTopic(sc.r.Context(), *sc.topic)
	}
	return sc.broker.PoliciesOfNamespace(sc.r.Context(), sc.namespace)
}

func (sc policyScope) edit(edit func(*policies)) error {
	if sc.topic != nil {
		return sc.broker.EditTopicPolicies(sc.r.Context(), *sc.topic, edit)
	}
	return sc.broker.EditNamespacePolicies(sc.r.Context(), sc.namespace, edit)
}

// change is edit with an answer.
func (sc policyScope) change(edit func(*policies)) error { return replyNoContent(sc.w, sc.edit(edit)) }

// Answers that are not JSON, although Pulsar says so.
type (
	rawText   string // text without quotes
	noContent = policy.NoContent
)

// answer writes a value unless there is an error. nil is an empty body.
func (sc policyScope) answer(value any, err error) error {
	if err != nil {
		return err
	}
	switch value.(type) {
	case noContent:
		sc.w.WriteHeader(http.StatusNoContent)
	case nil, rawText:
		text, _ := value.(rawText)
		sc.w.Header().Set("Content-Type", "application/json")
		sc.w.Header().Set("X-Content-Type-Options", "nosniff")
		_, _ = sc.w.Write([]byte(text))
	default:
		health.WriteJSON(sc.w, http.StatusOK, value)
	}
	return nil
}

// put sets a key of a map that may be nil.
func put[M ~map[string]V, V any](m *M, key string, value V) {
	if *m == nil {
		*m = M{}
	}
	(*m)[key] = value
}
