package kafka

import (
	"context"
	"errors"
	"slices"
	"sync"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/authz"
)

// topicRef is how a request names a topic: by its name, or in the newest versions by its id. An id never names a later topic of
// the same name, so a client that has an offset in a deleted topic cannot use it in the next.
type topicRef struct {
	name string
	id   [16]byte
	byID bool
}

// refIn returns the one of name and id that a request has.
func refIn(byID bool, name string, id [16]byte) topicRef {
	if byID {
		return topicRef{id: id, byID: true}
	}
	return topicRef{name: name}
}

// maxKnownIDs bounds knownIDs, which are all forgotten when there are more.
const maxKnownIDs = 1 << 19

// knownIDs has the names of the topics whose ids this broker has seen. They may have been deleted since. Any goroutine.
type knownIDs struct {
	mu struct {
		sync.Mutex
		names map[[16]byte]naming.TopicName
	}
}

func (k *knownIDs) add(t catalog.TopicInfo) (id [16]byte) {
	id = t.ID()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.names == nil || len(k.mu.names) >= maxKnownIDs {
		k.mu.names = map[[16]byte]naming.TopicName{}
	}
	k.mu.names[id] = t.Name
	return id
}

func (k *knownIDs) nameOf(id [16]byte) (naming.TopicName, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	name, ok := k.mu.names[id]
	return name, ok
}

// learnIDs lists the namespaces that unknown ids point to, each once. A request calls it before it describes its topics.
func (f *Frontend) learnIDs(ctx context.Context, n int, ref func(i int) topicRef) error {
	marks := map[naming.NamespaceMark]bool{}
	for i := range n {
		if r := ref(i); r.byID {
			if _, known := f.ids.nameOf(r.id); !known {
				marks[naming.NamespaceMark(r.id[:])] = true
			}
		}
	}
	if len(marks) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, metadataPatience)
	defer cancel()
	namespaces, err := f.core.Catalog.Tenants.AllNamespaces(ctx)
	if err != nil {
		return err
	}
	if own := f.own.Namespace; !slices.Contains(namespaces, own) { // public/default needs no record
		namespaces = append(namespaces, own)
	}
	for _, ns := range namespaces {
		if !marks[naming.MarkOf(ns)] {
			continue
		}
		topics, err := f.core.Catalog.DescribeAll(ctx, ns)
		if err != nil {
			return err
		}
		for _, t := range topics {
			f.ids.add(t)
		}
	}
	return nil
}

// describeRef is describe for a name or an id. unlearned is the result of learnIDs.
func (c *client) describeRef(ctx context.Context, ref topicRef, need authz.Need, unlearned error) (catalog.TopicInfo, error) {
	if !ref.byID {
		return c.describe(ctx, ref.name, need)
	}
	name, err := c.front.nameOfID(ref.id, unlearned)
	if err != nil {
		return catalog.TopicInfo{}, err
	}
	t, err := c.describe(ctx, name, need)
	if errors.Is(err, catalog.ErrNoSuchTopic) || err == nil && t.ID() != ref.id {
		return t, errUnknownTopicID
	}
	return t, err
}

// nameOfID returns the full name that the topic with an id has, or had. unlearned is the result of learnIDs.
func (f *Frontend) nameOfID(id [16]byte, unlearned error) (string, error) {
	name, known := f.ids.nameOf(id)
	switch {
	case known:
		return name.String(), nil
	case unlearned != nil:
		return "", unlearned
	}
	return "", errUnknownTopicID
}

// describeForLog returns the best name that is known for a topic.
func (f *Frontend) describeForLog(ref topicRef) string {
	if name, known := f.ids.nameOf(ref.id); ref.byID && known {
		return f.kafkaName(name)
	}
	return ref.name
}
