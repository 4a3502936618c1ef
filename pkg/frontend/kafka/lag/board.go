package lag

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/storage/metadata"
)

// Board holds what all publishers have written. Its zero value is empty; its methods may be called from any goroutine.
type Board struct {
	mu struct {
		sync.Mutex
		byTopic map[string]map[string]func() record // by key; decoded when first asked for, which on most brokers is never
	}
}

// Changed is the callback of a watch on Prefix.
func (b *Board) Changed(items []metadata.Item, _ bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.byTopic == nil {
		b.mu.byTopic = map[string]map[string]func() record{}
	}
	for _, item := range items {
		topic, _ := metadata.Unescape(item.Key[strings.LastIndexByte(item.Key, '/')+1:])
		records := b.mu.byTopic[topic]
		if item.Version == 0 {
			if delete(records, item.Key); len(records) == 0 {
				delete(b.mu.byTopic, topic)
			}
			continue
		}
		if records == nil {
			records = map[string]func() record{}
			b.mu.byTopic[topic] = records
		}
		records[item.Key] = sync.OnceValue(func() (r record) {
			if json.Unmarshal(item.Value, &r) != nil {
				return record{}
			}
			return r
		})
	}
}

// Has reports whether any group has offsets in a topic of this name.
func (b *Board) Has(topic string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.byTopic[topic] != nil
}

// recordsOf leaves out those of deleted topics of the same name.
func (b *Board) recordsOf(topic group.TopicRef) (records []record) {
	b.mu.Lock()
	all := slices.Collect(maps.Values(b.mu.byTopic[topic.Name]))
	b.mu.Unlock()
	for _, decode := range all {
		if r := decode(); bytes.Equal(r.TopicID, topic.ID[:]) {
			records = append(records, r)
		}
	}
	return records
}

// Offsets returns the committed offsets in a partition, by group.
func (b *Board) Offsets(topic group.TopicRef, partition int32) map[string]int64 {
	byGroup := map[string]int64{}
	for _, r := range b.recordsOf(topic) {
		for id, offsets := range r.Groups {
			if offset, ok := offsets[partition]; ok && offset >= 0 {
				byGroup[id] = offset
			}
		}
	}
	return byGroup
}

// Members returns those of the groups that have offsets in a topic, by group.
func (b *Board) Members(topic group.TopicRef) map[string]Members {
	byGroup := map[string]Members{}
	for _, r := range b.recordsOf(topic) {
		maps.Copy(byGroup, r.Members)
	}
	return byGroup
}
