package kafkamove

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/sys/jobs"
)

// readGroups keeps Kafka's groups that read the selected topics, with only their offsets in those.
func (j *Job) readGroups(ctx context.Context, s *survey) (err error) {
	s.targetGroups, err = j.geminga.Groups(ctx) // first, so that a copy which runs beside does not seem ahead of Kafka
	if err == nil {
		s.groups, err = j.kafka.Groups(ctx)
	}
	if err == nil {
		err = s.keepReaders(ctx, j.kafka, s.groups)
	}
	if err != nil {
		return err
	}
	for _, id := range s.groupIDs() {
		switch s.groups[id].Type {
		case "share":
			s.findings.Add(migration.Gap, "The progress of share groups is not moved. Let them finish on Kafka.", id)
			delete(s.groups, id)
		case "streams":
			s.findings.Add(migration.Note, "Geminga has no streams groups. Start these with group.protocol=classic.", id)
		}
	}
	return nil
}

// keepReaders removes the offsets in other topics from a cluster's groups, and then the groups that do not read the survey's
// topics. A group that commits no offsets reads them if its members subscribe to them. Share groups all stay.
func (s *survey) keepReaders(ctx context.Context, c *kafkaclient.Client, groups map[string]kafkaclient.Group) error {
	withoutOffsets := map[string]kafkaclient.Group{}
	for id, g := range groups {
		maps.DeleteFunc(g.Offsets, func(p kafkaclient.Partition, _ kafkaclient.Committed) bool { return s.partition(p) == nil })
		if len(g.Offsets) == 0 && g.Active {
			withoutOffsets[id] = g
		}
	}
	subscriptions, err := c.Subscriptions(ctx, withoutOffsets)
	maps.DeleteFunc(groups, func(id string, g kafkaclient.Group) bool {
		subscribes := slices.ContainsFunc(subscriptions[id], func(topic string) bool { return s.byName[topic] != nil })
		return len(g.Offsets) == 0 && !subscribes && g.Type != "share"
	})
	return err
}

// slowestOf returns the lowest offset that any group has in each partition.
func slowestOf(groups map[string]kafkaclient.Group) map[kafkaclient.Partition]int64 {
	slowest := map[kafkaclient.Partition]int64{}
	for _, g := range groups {
		for name, c := range g.Offsets {
			if least, known := slowest[name]; !known || c.Offset < least {
				slowest[name] = c.Offset
			}
		}
	}
	return slowest
}

// digestsByTopic returns what the journal stores of a group's offsets.
func digestsByTopic(offsets kafkaclient.Offsets) map[string]string {
	byTopic := map[string]map[int32]int64{}
	for p, c := range offsets {
		if byTopic[p.Topic] == nil {
			byTopic[p.Topic] = map[int32]int64{}
		}
		byTopic[p.Topic][p.Index] = c.Offset
	}
	digests := map[string]string{}
	for topic, partitions := range byTopic {
		digests[topic] = digest(partitions)
	}
	return digests
}

// unchanged returns the topics in which a group's offsets on one cluster are still those that both clusters once had.
func (s *survey) unchanged(id string, g kafkaclient.Group) map[string]bool {
	topics := map[string]bool{}
	for name, now := range digestsByTopic(g.Offsets) {
		if t := s.byName[name]; t != nil && s.journal.Get(t.offsetsEntry(id)) == now {
			topics[name] = true
		}
	}
	return topics
}

// settled returns the topics in which a group has left Kafka, and its final offsets have been copied. From then on the offsets on
// Geminga are left alone, so that an operator can reset or delete them.
func (s *survey) settled(id string) map[string]bool {
	if s.groups[id].Active {
		return nil
	}
	return s.unchanged(id, s.groups[id])
}

func (s *survey) groupIDs() []string { return slices.Sorted(maps.Keys(s.groups)) }

// toCommit returns the offsets that a group is to get on Geminga now. One goes back only while the group has members on Kafka,
// since it may otherwise have read on Geminga.
func (s *survey) toCommit(id string) kafkaclient.Offsets {
	source, target := s.groups[id], s.targetGroups[id]
	offsets, settled := kafkaclient.Offsets{}, s.settled(id)
	for name, c := range source.Offsets {
		p := s.partition(name)
		if p == nil || target.Active || !p.topic.begun() || p.topic.writtenLate() || settled[name.Topic] {
			continue
		}
		old, has := target.Offsets[name]
		rewound := source.Active && c.Offset < old.Offset
		c.Offset = min(c.Offset, p.reached(), p.end)
		if !has || c.Offset > old.Offset || rewound {
			offsets[name] = c
		}
	}
	return offsets
}

// copyOffsets reads Geminga's groups afterwards if it has changed any.
func (j *Job) copyOffsets(ctx context.Context, s *survey) (err error) {
	ids := slices.DeleteFunc(s.groupIDs(), func(id string) bool { return len(s.toCommit(id)) == 0 })
	errs := make([]error, len(ids))
	jobs.All(len(ids), func(i int) { errs[i] = j.geminga.Commit(ctx, ids[i], s.toCommit(ids[i])) })
	for _, failed := range errs {
		switch {
		case retryable(failed):
			err = failed
		case failed != nil && !errors.Is(failed, kerr.UnknownMemberID): // that says that it has got members meanwhile
			s.findings.Add(migration.Blocker, "Geminga refuses a group's offsets.", failed.Error())
		}
	}
	if len(ids) > 0 && err == nil {
		s.targetGroups, err = j.geminga.Groups(ctx)
	}
	if err != nil {
		return err
	}
	entries := map[string]string{}
	for id, g := range s.groups {
		onTarget := digestsByTopic(s.targetGroups[id].Offsets)
		for name, onSource := range digestsByTopic(g.Offsets) {
			if !g.Active && onSource == onTarget[name] {
				entries[s.byName[name].offsetsEntry(id)] = onSource
			}
		}
	}
	return s.journal.Set(ctx, entries)
}

// groupStatus says how far a group is. goal has the offsets that should have arrived.
func (s *survey) groupStatus(id string, goal *survey, findings *migration.Findings) GroupStatus {
	source, target := s.groups[id], s.targetGroups[id]
	g := GroupStatus{Name: id, OnKafka: source.Active, OnGeminga: target.Active}
	if len(source.Offsets) == 0 {
		findings.Add(migration.Note, "A group commits no offsets, so on Geminga it starts where its own configuration says.", id)
	}
	var missing, behind, ahead bool
	settled := s.settled(id)
	for name, c := range source.Offsets {
		p := s.partition(name)
		if p == nil || p.topic.writtenLate() {
			continue
		}
		old, has := target.Offsets[name]
		g.Again += max(0, min(c.Offset, p.end)-max(old.Offset, p.start))
		if settled[name.Topic] {
			if !has || old.Offset < c.Offset {
				findings.Add(migration.Note, "A group's offsets were reset or deleted on Geminga, or have expired there, and stay so.", id)
			}
			continue
		}
		missing = missing || !has
		behind = behind || old.Offset < min(c.Offset, p.stable, goal.groups[id].Offsets[name].Offset)
		ahead = ahead || old.Offset > c.Offset
	}
	g.explain(missing, behind, ahead, findings)
	return g
}

func (g *GroupStatus) explain(missing, behind, ahead bool, findings *migration.Findings) {
	switch {
	case g.OnGeminga && missing:
		findings.Add(migration.Waiting, "A group has members on Geminga, and lacks offsets there. Stop them, and run copy.", g.Name)
	case g.OnGeminga && g.OnKafka:
		findings.Add(migration.Note, "A group has members on both sides, which get the same records.", g.Name)
	case g.OnGeminga:
	case missing || behind || ahead && g.OnKafka:
		findings.Add(migration.Waiting, "A group's offsets have not arrived yet.", g.Name)
	case ahead:
		findings.Add(migration.Note, "A group is further on Geminga. Unless it has read there, reset it as you have on Kafka.", g.Name)
	}
}
