package admin

import (
	"net/http"

	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

type policies = policy.Policies

// level is a request about the policies of the namespace, or of the topic, that its path names.
type level struct {
	w         http.ResponseWriter
	r         *http.Request
	broker    Policies
	namespace protocol.NamespaceName
	topic     *protocol.TopicName
}

func (a *policiesAPI) atLevel(serve func(level) error) http.HandlerFunc {
	return a.on.namespace(func(ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
		l := level{w: w, r: r, broker: a.policies, namespace: ns}
		if r.PathValue("topic") != "" {
			name, err := topicOf(r)
			if err != nil {
				return err
			}
			l.topic = &name
		}
		return serve(l)
	})
}

func (l level) read() (own, applied policies, err error) {
	if l.topic != nil {
		return l.broker.PoliciesOfTopic(l.r.Context(), *l.topic)
	}
	return l.broker.PoliciesOfNamespace(l.r.Context(), l.namespace)
}

func (l level) edit(edit func(*policies)) error {
	if l.topic != nil {
		return l.broker.EditTopicPolicies(l.r.Context(), *l.topic, edit)
	}
	return l.broker.EditNamespacePolicies(l.r.Context(), l.namespace, edit)
}

// change is edit with an answer.
func (l level) change(edit func(*policies)) error { return answerDone(l.w, l.edit(edit)) }

// Answers that are not JSON, although Pulsar says so.
type (
	bare      string // text without quotes
	noContent struct{}
)

// answer writes a value unless there is an error. nil is an empty body.
func (l level) answer(value any, err error) error {
	if err != nil {
		return err
	}
	switch value.(type) {
	case noContent:
		l.w.WriteHeader(http.StatusNoContent)
	case nil, bare:
		text, _ := value.(bare)
		l.w.Header().Set("Content-Type", "application/json")
		l.w.Header().Set("X-Content-Type-Options", "nosniff")
		_, _ = l.w.Write([]byte(text))
	default:
		writeJSON(l.w, http.StatusOK, value)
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
