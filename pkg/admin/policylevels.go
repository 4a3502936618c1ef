package admin

import (
	"context"
	"net/http"

	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

// Policies reads and changes the policies of namespaces and topics, on any broker.
type Policies interface {
	ClusterName() string
	PoliciesOfNamespace(ctx context.Context, ns protocol.NamespaceName) (own, applied policy.Policies, err error)
	PoliciesOfTopic(ctx context.Context, name protocol.TopicName) (own, applied policy.Policies, err error)
	EditNamespacePolicies(ctx context.Context, ns protocol.NamespaceName, edit func(*policy.Policies)) error
	EditTopicPolicies(ctx context.Context, name protocol.TopicName, edit func(*policy.Policies)) error
}

type policies = policy.Policies

// level is a request about the policies of the namespace, or of the topic, that its path names.
type level struct {
	w         http.ResponseWriter
	r         *http.Request
	broker    Policies
	namespace protocol.NamespaceName
	topic     *protocol.TopicName
}

func (h *handler) atLevel(serve func(level) error) http.HandlerFunc {
	return inNamespace(h, func(b Policies, ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
		l := level{w: w, r: r, broker: b, namespace: ns}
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
