package kafkamove

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/sys/jobs"
)

// readGroups keeps the groups that have offsets in the selected topics, with only those.
func (j *Job) readGroups(ctx context.Context, s *survey) (err error) {
	s.targetGroups, err = j.geminga.Groups(ctx) // first, so that a copy which runs beside does not seem ahead of Kafka
	if err == nil {
		s.groups, err = j.kafka.Groups(ctx)
	}
	if err != nil {
		return err
	}
	for _, id := range s.groupIDs() {
		g := s.groups[id]
		maps.DeleteFunc(g.Offsets, func(p kafkaclient.Partition, _ kafkaclient.Committed) bool { return s.partition(p) == nil })
		switch {
		case g.Type == "share":
			s.findings.Add(migration.Gap, "The progress of share groups is not moved. Let them finish on Kafka.", id)
			fallthrough
		case len(g.Offsets) == 0:
			delete(s.groups, id)
		case g.Type == "streams":
			s.findings.Add(migration.Note, "Geminga has no streams groups. Start these with group.protocol=classic.", id)
		}
	}
	return nil
}

func (s *survey) groupIDs() []string { return slices.Sorted(maps.Keys(s.groups)) }

// toCommit returns the offsets that a group is to get on Geminga now. One goes back only while the group has members on Kafka,
// since it may otherwise have read on Geminga.
func (s *survey) toCommit(id string) map[kafkaclient.Partition]kafkaclient.Committed {
	source, target := s.groups[id], s.targetGroups[id]
	offsets := map[kafkaclient.Partition]kafkaclient.Committed{}
	for name, c := range source.Offsets {
		p := s.partition(name)
		if p == nil || target.Active || !p.topic.begun() || p.topic.writtenLate() {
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
	if len(ids) == 0 {
		return nil
	}
	target, readErr := j.geminga.Groups(ctx)
	if readErr == nil {
		s.targetGroups = target
	}
	return cmp.Or(err, readErr)
}

// groupStatus says how far a group is. goal has the offsets that should have arrived.
func (s *survey) groupStatus(id string, goal *survey, findings *migration.Findings) GroupStatus {
	source, target := s.groups[id], s.targetGroups[id]
	g := GroupStatus{Name: id, OnKafka: source.Active, OnGeminga: target.Active}
	var missing, behind, ahead bool
	for name, c := range source.Offsets {
		p := s.partition(name)
		if p == nil || p.topic.writtenLate() {
			continue
		}
		old, has := target.Offsets[name]
		g.Again += max(0, min(c.Offset, p.end)-max(old.Offset, p.start))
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
