package groupoffsets

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/storage/metadata"
)

// Board holds what all publishers have written. Its zero value is empty; its methods may be called from any goroutine.
type Board struct {
	mu struct {
		sync.Mutex
		byTopic  map[string]map[string]func() *record // by key; decoded when first asked for, which on most brokers is never
		synced   bool
		revision int64         // the version of revisionKey
		advanced chan struct{} // is closed at the next change; nil: nobody waits for that
	}
}

// Changed is the callback of a watch on Prefix.
func (b *Board) Changed(items []metadata.Item, synced bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, item := range items {
		if item.Key == revisionKey {
			b.mu.revision = item.Version
		} else {
			b.putLocked(item)
		}
	}
	b.mu.synced = synced
	if b.mu.advanced != nil {
		close(b.mu.advanced)
		b.mu.advanced = nil
	}
}

func (b *Board) putLocked(item metadata.Item) {
	topic, _ := metadata.Unescape(item.Key[strings.LastIndexByte(item.Key, '/')+1:])
	records := b.mu.byTopic[topic]
	if item.Version == 0 {
		delete(records, item.Key)
		if len(records) == 0 {
			delete(b.mu.byTopic, topic)
		}
		return
	}
	if b.mu.byTopic == nil {
		b.mu.byTopic = map[string]map[string]func() *record{}
	}
	if records == nil {
		records = map[string]func() *record{}
		b.mu.byTopic[topic] = records
	}
	records[item.Key] = sync.OnceValue(func() *record {
		var r record
		if json.Unmarshal(item.Value, &r) != nil {
			return &record{}
		}
		return &r
	})
}

// Confirm waits until the board has everything that was published before the call. get must not answer from a cache.
func (b *Board) Confirm(ctx context.Context, get func(context.Context, string) (metadata.Item, error)) error {
	latest, err := get(ctx, revisionKey)
	if err != nil {
		return err
	}
	for {
		advanced := b.behind(latest.Version)
		if advanced == nil {
			return nil
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// behind returns nil if the board has a revision, and otherwise a channel that is closed at its next change.
func (b *Board) behind(revision int64) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.synced && b.mu.revision >= revision {
		return nil
	}
	if b.mu.advanced == nil {
		b.mu.advanced = make(chan struct{})
	}
	return b.mu.advanced
}

// Unused reports that the board is up to date as far as it knows, and has no group.
func (b *Board) Unused() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.synced && len(b.mu.byTopic) == 0
}

// Has reports whether any group has offsets or members in a topic of this name.
func (b *Board) Has(topic string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.byTopic[topic] != nil
}

// Groups returns those that read a partition. Unless topicID is nil, offsets in other topics of the same name do not count.
func (b *Board) Groups(topic string, topicID []byte, partition int32) (groups []kafkareaders.Group) {
	b.mu.Lock()
	records := slices.Collect(maps.Values(b.mu.byTopic[topic]))
	b.mu.Unlock()
	for _, decode := range records {
		groups = decode().appendGroups(groups, topicID, partition)
	}
	slices.SortFunc(groups, func(a, b kafkareaders.Group) int { return strings.Compare(a.ID, b.ID) })
	return groups
}

// Share returns what is known of a share group in the topic of a name.
func (b *Board) Share(topic, groupID string) (Share, bool) {
	b.mu.Lock()
	records := slices.Collect(maps.Values(b.mu.byTopic[topic]))
	b.mu.Unlock()
	for _, decode := range records {
		if share, found := decode().Shares[groupID]; found {
			return share, true
		}
	}
	return Share{}, false
}

// SharesOf returns what is known of a share group, by topic. It looks through all topics.
func (b *Board) SharesOf(groupID string) map[string]Share {
	b.mu.Lock()
	topics := slices.Collect(maps.Keys(b.mu.byTopic))
	b.mu.Unlock()
	all := map[string]Share{}
	for _, topic := range topics {
		if share, found := b.Share(topic, groupID); found {
			all[topic] = share
		}
	}
	return all
}
