package inventory

import (
	"iter"

	"geminga/pkg/messaging/naming"
)

// Readers counts those for which a topic keeps messages.
type Readers struct {
	Subscriptions, KafkaGroups int
	Incomplete                 bool // there may be more
}

// Namespaces returns all of them. The slice must not be changed.
func (s *Snapshot) Namespaces() []naming.NamespaceName { return s.namespaces }

// Readers yields those of each topic, by its name.
func (s *Snapshot) Readers() iter.Seq2[naming.TopicName, Readers] {
	return func(yield func(naming.TopicName, Readers) bool) {
		for _, t := range s.topics {
			r := Readers{Incomplete: t.Incomplete}
			for _, sub := range t.subscriptions {
				if sub.Type == typeKafka {
					r.KafkaGroups++
				} else if sub.Durable {
					r.Subscriptions++
				}
			}
			if !yield(t.name, r) {
				return
			}
		}
	}
}
