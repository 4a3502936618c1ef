package kafkagroups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
)

// Reset says where a group shall go on. Exactly one of To, Offset, Time, Shift and Offsets is set.
type Reset struct {
	To      string             `json:"to"` // earliest or latest
	Offset  *int64             `json:"offset"`
	Time    *int64             `json:"time"`    // milliseconds since 1970
	Shift   *int64             `json:"shift"`   // from the committed offset
	Offsets kafkaadmin.Offsets `json:"offsets"` // for each partition its own, as from a preview

	Topics     []string `json:"topics"`     // by default those in which the group has offsets
	Partitions []int    `json:"partitions"` // of each of those; by default all
	DryRun     bool     `json:"dryRun"`
}

// Move is what a reset does in a partition.
type Move struct {
	Topic     string `json:"topic"`
	Partition int    `json:"partition"`
	From      *int64 `json:"from"` // nil: the group has no offset there
	To        int64  `json:"to"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`               // from To on
	Limited   bool   `json:"limited,omitempty"` // the wanted offset is outside the partition, so To is its start or its end
}

// Plan is the answer to a Reset.
type Plan struct {
	NewGroup bool   `json:"newGroup"`
	Moves    []Move `json:"moves"`
}

func (r *Reset) check() error {
	given := 0
	for _, set := range []bool{r.To != "", r.Offset != nil, r.Time != nil, r.Shift != nil, r.Offsets != nil} {
		if set {
			given++
		}
	}
	var fault string
	switch {
	case given != 1:
		fault = "give one of to, offset, time, shift and offsets"
	case r.To != "" && r.To != "earliest" && r.To != "latest":
		fault = "to is earliest or latest"
	case r.Offset != nil && *r.Offset < 0, r.Time != nil && *r.Time < 0:
		fault = "an offset or a time is not negative"
	case r.Offsets != nil && len(r.Topics)+len(r.Partitions) > 0:
		fault = "offsets names its topics and partitions itself"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", kafkaadmin.ErrInvalid, fault)
}

// Reset commits all moves or none. It refuses a group that has members, also in a dry run.
func (c *Cluster) Reset(ctx context.Context, call Call, r *Reset) (*Plan, error) {
	plan, err := c.plan(ctx, call, r)
	if err != nil || r.DryRun {
		return plan, err
	}
	offsets := kafkaadmin.Offsets{}
	for _, m := range plan.Moves {
		offsets.Set(m.Topic, m.Partition, m.To)
	}
	return plan, c.atCoordinator(ctx, call.GroupID, func(groups kafkaadmin.Groups) error {
		return groups.Commit(ctx, call.Who, call.GroupID, offsets)
	})
}

func (c *Cluster) plan(ctx context.Context, call Call, r *Reset) (*Plan, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	topics := slices.AppendSeq(slices.Clone(r.Topics), maps.Keys(r.Offsets))
	g, err := c.group(ctx, call)
	plan := &Plan{NewGroup: errors.Is(err, kafkaadmin.ErrNoGroup) && len(topics) > 0}
	switch {
	case err != nil && !plan.NewGroup:
		return nil, err
	case len(g.Members) > 0:
		first := g.Members[0]
		return nil, fmt.Errorf("%w: %.200q has members, such as %.200q at %s, and can be reset only when all %d have left",
			kafkaadmin.ErrGroupInUse, call.GroupID, first.ClientID, first.Host, len(g.Members))
	case len(topics) == 0:
		topics = slices.Collect(maps.Keys(g.Offsets))
	}
	slices.Sort(topics)
	planned := map[string]bool{}
	for _, topic := range topics {
		t, err := c.consumable(ctx, call, topic)
		if err != nil {
			return nil, err
		}
		if planned[t.Name.String()] {
			return nil, fmt.Errorf("%w: it names %s twice", kafkaadmin.ErrInvalid, t.Name)
		}
		planned[t.Name.String()] = true
		moves, err := c.planTopic(ctx, t, r, g.Offsets[t.Name.String()], r.Offsets[topic])
		if err != nil {
			return nil, err
		}
		plan.Moves = append(plan.Moves, moves...)
	}
	return plan, r.checkMoves(plan.Moves)
}

func (r *Reset) checkMoves(moves []Move) error {
	switch {
	case len(moves) == 0:
		return fmt.Errorf("%w: the group has no offsets to move; name a topic, and a position that is no shift",
			kafkaadmin.ErrInvalid)
	case r.Offset != nil && !slices.ContainsFunc(moves, func(m Move) bool { return *r.Offset <= m.End }):
		// Such a number may be meant as a time, and would skip all messages.
		return fmt.Errorf("%w: no partition has reached the offset %d; latest is the end", kafkaadmin.ErrInvalid, *r.Offset)
	}
	return nil
}

// planTopic shifts only the partitions that have an offset.
func (c *Cluster) planTopic(ctx context.Context, t catalog.TopicInfo, r *Reset, committed, exact map[int]int64) ([]Move, error) {
	partitions := allPartitions(t)
	switch {
	case r.Offsets != nil:
		partitions = slices.Sorted(maps.Keys(exact))
	case len(r.Partitions) > 0:
		partitions = slices.Compact(slices.Sorted(slices.Values(r.Partitions)))
	case r.Shift != nil:
		partitions = slices.Sorted(maps.Keys(committed))
	}
	ranges, err := c.rangesOf(ctx, t, partitions, r.Time)
	if err != nil {
		return nil, err
	}
	var moves []Move
	for _, p := range ranges {
		m := Move{Topic: t.Name.String(), Partition: p.Partition, Start: p.Start, End: p.End}
		if offset, has := committed[p.Partition]; has {
			m.From = &offset
		} else if r.Shift != nil {
			return nil, fmt.Errorf("%w: the group has no offset to shift in partition %d of %s", kafkaadmin.ErrInvalid,
				p.Partition, t.Name)
		}
		wanted := r.wanted(p, committed[p.Partition], exact[p.Partition])
		m.To = min(max(wanted, p.Start), p.End)
		m.Lag, m.Limited = p.Gaps.Count(m.To, p.End), m.To != wanted
		moves = append(moves, m)
	}
	return moves, nil
}

func (r *Reset) wanted(p PartitionRange, committed, exact int64) int64 {
	switch {
	case r.To == "earliest":
		return p.Start
	case r.To == "latest":
		return p.End
	case r.Offset != nil:
		return *r.Offset
	case r.Time != nil:
		return *p.AtTime
	case r.Shift != nil:
		return p.Gaps.Shift(committed, min(*r.Shift, p.Gaps.Rank(p.End)+1-p.Gaps.Rank(committed))) // the sum itself could overflow
	}
	return exact
}
