package subjects

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/authz"
)

const (
	valueSuffix = "-value"
	keySuffix   = "-key"

	maxSubjectSize = 1200 // escaping may triple it in a key
)

// ParseSubject checks a name, and removes the mark of the default context.
func ParseSubject(name string) (string, error) {
	name = strings.TrimPrefix(name, DefaultContext)
	context, local := SplitContext(name)
	if err := checkContext(context); err != nil {
		return "", err
	}
	if local == "" || len(name) > maxSubjectSize || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return "", fmt.Errorf("%w: it must be 1 to %d bytes of UTF-8 without control characters", ErrBadSubject, maxSubjectSize)
	}
	return name, nil
}

// Names relates subjects to topics, which Kafka's clients call t, tenant/namespace/t, or by their full names.
type Names struct{ namespace naming.NamespaceName }

// NamesIn takes the namespace of the topics that subjects name without one.
func NamesIn(namespace naming.NamespaceName) Names { return Names{namespace} }

// TopicOf returns the topic whose keys or values a subject describes. For any other subject, and for all in a
// context, it returns false, and the topic of the subject's own name in the default namespace.
func (n Names) TopicOf(subject string) (naming.TopicName, bool) {
	for _, suffix := range []string{valueSuffix, keySuffix} {
		name, ok := strings.CutSuffix(subject, suffix)
		ok = ok && !inContext(subject)
		if !strings.Contains(name, "/") {
			name = n.namespace.String() + "/" + name
		}
		if topic, err := naming.ParseTopicName(name); ok && err == nil && topic.IsPersistent() && topic.Partition < 0 {
			return topic, true
		}
	}
	return naming.TopicName{
		Domain: naming.Persistent, Tenant: n.namespace.Tenant, Namespace: n.namespace.Namespace, Local: subject, Partition: -1,
	}, false
}

// Permission returns what a role needs to read, write, delete or configure a subject. A subject that is named after a topic has the
// permissions of that topic, since Pulsar clients read and change it through the topic. Any other has ACLs of its own. Where none of
// those decides, any role may read it, because the readers of all topics share it, and it is changed like a topic of its name.
func (n Names) Permission(op acl.Operation, subject string) authz.Request {
	need := authz.NeedOf(acl.Topic, op)
	switch op { //nolint:exhaustive // the others mean the same as on a topic
	case acl.Read:
		need = authz.Lookup
	case acl.Delete:
		need = authz.DeleteRecords
	}
	topic, named := n.TopicOf(subject)
	r := authz.OnTopic(need, topic, "")
	if named {
		return r
	}
	if op == acl.Read {
		r = authz.Request{Need: authz.AnyRole}
	}
	r.Subject, r.Operation = subject, op
	return r
}

// ValueSubjects returns the subjects that may describe the values of a topic or partition, the shortest first.
func (n Names) ValueSubjects(topic naming.TopicName) []string {
	topic = topic.Partitioned()
	topic.Domain = naming.Persistent
	all := []string{topic.Local + valueSuffix, withNamespace(topic) + valueSuffix, topic.String() + valueSuffix}
	if topic.NamespaceName() != n.namespace || strings.Contains(topic.Local, "/") {
		return all[1:]
	}
	return all
}

// KeyAndValueSubjects returns the ValueSubjects, and those that may describe the keys.
func (n Names) KeyAndValueSubjects(topic naming.TopicName) (all []string) {
	for _, subject := range n.ValueSubjects(topic) {
		all = append(all, subject, strings.TrimSuffix(subject, valueSuffix)+keySuffix)
	}
	return all
}

func withNamespace(topic naming.TopicName) string {
	return topic.NamespaceName().String() + "/" + topic.Local
}

// renamed returns what a subject is called when its topic gets another name.
func renamed(subject string, from, to naming.TopicName) string {
	short := withNamespace(to)
	if from.NamespaceName() == to.NamespaceName() {
		short = to.Local
	}
	for _, suffix := range []string{valueSuffix, keySuffix} {
		switch subject {
		case from.Local + suffix:
			return short + suffix
		case withNamespace(from) + suffix:
			return withNamespace(to) + suffix
		case from.String() + suffix:
			return to.String() + suffix
		}
	}
	return subject
}
