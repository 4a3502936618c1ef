package restore

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// leaveGap says where the new records of a restored partition begin.
func (p *planner) leaveGap(key string, list *ledgerlist.Info) {
	name, _ := p.Table.TopicOf(key)
	whole, resumeAt := name.Partitioned().String(), kafkaoffset.ResumeAt(p.Now)
	list.Restored.OffsetGap = p.in.OffsetGap
	switch {
	case p.in.OffsetGap == nil:
		if list.OffsetsInUse() {
			p.largeGaps[whole] = true
		}
		list.LeaveGap(resumeAt)
	case list.LacksOffsets(): // they depend on what retention has left when the messages are numbered, so no distance is safe
		p.largeGaps[whole] = true
		list.LeaveGap(resumeAt)
	default:
		list.LeaveChosenGap(resumeAt, *p.in.OffsetGap)
	}
}

// checkEarlierGaps refuses a gap that partitions from an earlier run of this restore do not have. Theirs cannot be changed, since
// clients may have seen its end.
func (p *planner) checkEarlierGaps() error {
	if p.in.OffsetGap == nil {
		return nil
	}
	inScope, others := map[naming.TopicName]bool{}, map[string]bool{}
	for _, t := range p.topics {
		inScope[t.to] = true
	}
	for key, item := range p.Target.Items {
		name, ok := p.Table.TopicOf(key)
		if !ok || !strings.HasPrefix(key, metadata.TopicsPrefix) || !inScope[name.Partitioned()] || !p.isRestored(key) {
			continue
		}
		list, _ := ledgerlist.Decode(item.Value) // isRestored has read it
		if gap := list.Restored.OffsetGap; gap == nil || *gap != *p.in.OffsetGap {
			others[name.Partitioned().String()] = true
		}
	}
	if len(others) == 0 {
		return nil
	}
	names := keyspace.Abridge(slices.Sorted(maps.Keys(others)))
	if p.in.SkipExisting {
		p.Notes = append(p.Notes, "These topics were restored before with another gap in their offsets, and keep it: "+names+".")
		return nil
	}
	return fmt.Errorf("%w: %s came from this backup with another gap in offsets than %d, and a gap cannot be changed",
		keyspace.ErrInTheWay, names, *p.in.OffsetGap)
}

func (p *planner) noteGaps() {
	names := keyspace.Abridge(slices.Sorted(maps.Keys(p.largeGaps)))
	switch {
	case len(p.largeGaps) == 0:
	case p.in.OffsetGap != nil:
		p.Notes = append(p.Notes, "--offset-gap does not apply to these topics, because their messages have no Kafka offsets yet. "+
			"They will get offsets of 16 digits: "+names+".")
	default:
		p.Notes = append(p.Notes, "New records get offsets of 16 digits in "+names+". Spark with maxOffsetsPerTrigger never gets "+
			"through that gap: run one batch without it, or restore afresh with --offset-gap N.")
	}
}
