package subjects

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"geminga/pkg/messaging/naming"
)

const (
	valueSuffix = "-value"
	keySuffix   = "-key"

	maxSubjectSize = 1200 // escaping may triple it in a key
)

// ParseSubject checks a name, and removes the mark of the default context.
func ParseSubject(name string) (string, error) {
	switch name = strings.TrimPrefix(name, ":.:"); {
	case name == "" || len(name) > maxSubjectSize || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return "", fmt.Errorf("%w: it must be 1 to %d bytes of UTF-8 without control characters", ErrBadSubject, maxSubjectSize)
	case strings.HasPrefix(name, ":."):
		return "", fmt.Errorf("%w: %.300q names a context, and this registry has only the default one", ErrBadSubject, name)
	}
	return name, nil
}

// Names relates subjects to topics, which Kafka's clients call t, tenant/namespace/t, or by their full names.
type Names struct{ namespace naming.NamespaceName }

// TopicOf returns the topic whose keys or values a subject describes. For any other subject it returns false, and the topic of
// the subject's own name in the default namespace, whose permissions it takes.
func (n Names) TopicOf(subject string) (naming.TopicName, bool) {
	for _, suffix := range []string{valueSuffix, keySuffix} {
		name, ok := strings.CutSuffix(subject, suffix)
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
