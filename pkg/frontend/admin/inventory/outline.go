package inventory

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/jobs"
)

const (
	// outlineTimeout bounds the try to do without a snapshot. A snapshot can say what is missing, and an old one can stand in.
	outlineTimeout = time.Second
	// maxOutlinePage is the most topics that are asked by name.
	maxOutlinePage = defaultLimit
)

// Tenants returns those that the viewer may see, sorted.
func (inv *Inventory) Tenants(ctx context.Context, v Viewer, fresh bool) ([]Tenant, error) {
	if !fresh {
		soon, cancel := context.WithTimeout(ctx, outlineTimeout)
		defer cancel()
		if outline := inv.outlineInstead(soon); outline != nil {
			return outline.tenantsOf(v), nil
		}
	}
	s, err := inv.Current(ctx, fresh)
	if err != nil {
		return nil, err
	}
	return s.tenantsOf(v), nil
}

// Topics returns a page of the topics that the viewer may see. Those with the same figure are in the order of their names.
func (inv *Inventory) Topics(ctx context.Context, v Viewer, q *Query, fresh bool) (TopicPage, error) {
	if !fresh && q.figure == nil && q.state == "" && q.limit <= maxOutlinePage {
		soon, cancel := context.WithTimeout(ctx, outlineTimeout)
		defer cancel()
		if outline := inv.outlineInstead(soon); outline != nil {
			if page := outline.pageOfTopics(v, q); inv.addFigures(soon, page.Topics) {
				return page, nil
			}
		}
	}
	s, err := inv.Current(ctx, fresh)
	if err != nil {
		return TopicPage{}, err
	}
	return s.pageOfTopics(v, q), nil
}

// outlineInstead returns nil if a snapshot is at hand, or if the outline lacks something or is older than what has been shown.
func (inv *Inventory) outlineInstead(ctx context.Context) *Snapshot {
	if _, recent := inv.cache.peek(); recent {
		return nil
	}
	outline, err := inv.outline.get(ctx, false)
	if _, recent := inv.outline.peek(); err != nil || !recent || len(outline.Warnings) > 0 {
		return nil
	}
	if last, _ := inv.cache.peek(); last != nil && last.AsOf >= outline.AsOf {
		return nil
	}
	return outline
}

// takeOutline returns a snapshot whose topics have names and numbers of partitions, and no figures.
func (inv *Inventory) takeOutline() *Snapshot {
	ctx, cancel := context.WithTimeout(context.Background(), metadataTimeout)
	defer cancel()
	s := &Snapshot{AsOf: time.Now().UnixMilli()}
	var unstored map[string]*Part
	var asked sync.WaitGroup
	asked.Go(func() { unstored, s.Warnings = inv.openEverywhere(ctx, Choice{NonPersistent: true}) })
	records, err := inv.readRecords(ctx)
	asked.Wait()
	if err != nil {
		s.Warnings = append(s.Warnings, err.Error())
		return s
	}
	for text := range unstored {
		if name, err := naming.ParseTopicName(text); err == nil {
			records.Stored[name] = nil
		}
	}
	s.tenants, s.namespaces, s.topics = records.tenants, records.namespaces, namesIn(records.TopicRecords)
	s.items = len(records.Stored) + len(records.Partitions)
	return s
}

// namesIn returns the same topics as assemble does, by name.
func namesIn(records catalog.TopicRecords) []*Topic {
	topics := make([]*Topic, 0, len(records.Stored)+len(records.Partitions))
	add := func(name naming.TopicName, partitions int) {
		text := name.String()
		topics = append(topics, &Topic{Name: text, Partitions: partitions, name: name, lowerName: strings.ToLower(text)})
	}
	for name := range records.Stored {
		whole := name.Partitioned()
		if records.Segments[whole] == 0 && (name.Partition < 0 || name.Partition >= records.Partitions[whole]) {
			add(name, 0)
		}
	}
	for name, partitions := range records.Partitions {
		if records.Segments[name] == 0 {
			add(name, partitions)
		}
	}
	for name, active := range records.Segments {
		text := name.AsScalable()
		topics = append(topics, &Topic{Name: text, Segments: active, name: name, lowerName: strings.ToLower(text)})
	}
	slices.SortFunc(topics, func(a, b *Topic) int { return strings.Compare(a.Name, b.Name) })
	return topics
}

// addFigures completes rows of an outline. It reports false if a broker or the metadata has not answered, or a topic is gone.
func (inv *Inventory) addFigures(ctx context.Context, rows []Topic) bool {
	if len(rows) == 0 {
		return true
	}
	var names, closed []naming.TopicName
	for i := range rows {
		names = append(names, rows[i].name.Partitioned())
	}
	parts, warnings := inv.openEverywhere(ctx, Choice{Topics: names})
	for i := range rows {
		if parts[rows[i].Name] == nil { // also one with partitions, some of which may be closed
			closed = append(closed, names[i])
		}
	}
	records, err := inv.recordsOf(ctx, closed)
	if err != nil || len(warnings) > 0 {
		return false
	}
	s := inv.decode(records, nil)
	topics := inv.assemble(parts, &s)
	for i := range rows {
		at, found := slices.BinarySearchFunc(topics, rows[i].Name, func(t *Topic, name string) int { return cmp.Compare(t.Name, name) })
		if !found {
			return false
		}
		topics[at].May = rows[i].May
		rows[i] = *topics[at]
	}
	return true
}

// recordsOf asks for all at once, so that the queries share their requests.
func (inv *Inventory) recordsOf(ctx context.Context, names []naming.TopicName) (catalog.TopicRecords, error) {
	each := make([]catalog.TopicRecords, len(names))
	err := jobs.Each(len(names), func(i int) (err error) {
		each[i], err = inv.from.Lists.OneTopic(ctx, names[i])
		return err
	})
	all := catalog.TopicRecords{
		Stored: map[naming.TopicName][]byte{}, Partitions: map[naming.TopicName]int{}, Segments: map[naming.TopicName]int{},
	}
	for _, records := range each {
		maps.Copy(all.Stored, records.Stored)
		maps.Copy(all.Partitions, records.Partitions)
		maps.Copy(all.Segments, records.Segments)
	}
	return all, err
}
