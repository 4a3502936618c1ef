package kafkagroups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/sys/jobs"
)

// ownersPatience bounds the wait for the owners of partitions, so that one which hangs costs only its own figures.
const ownersPatience = 10 * time.Second

// Detail is a group as it is now.
type Detail struct {
	kafkaadmin.Summary
	Assignor   string              `json:"assignor"`
	Members    []kafkaadmin.Member `json:"members"`
	Partitions []Position          `json:"partitions"` // those with a committed offset or a member
	Lag        *int64              `json:"lag"`        // their sum; nil: none has an offset, or one is not known
	Warnings   []string            `json:"warnings"`
}

// Position is where a group is in a partition. A number is nil if there is none, or if it is not known.
type Position struct {
	Topic     string `json:"topic"`
	Partition int    `json:"partition"`
	Offset    *int64 `json:"offset"` // the committed one, from which the group goes on
	Start     *int64 `json:"start"`
	End       *int64 `json:"end"`
	Lag       *int64 `json:"lag"`
	Member    string `json:"member,omitempty"` // the id of the one that reads it
}

// Describe returns a group with its lag in each partition. It opens those.
func (c *Cluster) Describe(ctx context.Context, call Call) (*Detail, error) {
	g, err := c.group(ctx, call)
	if err != nil {
		return nil, err
	}
	d := &Detail{Summary: g.Summary, Assignor: g.Assignor, Members: g.Members, Partitions: positionsOf(&g), Warnings: []string{}}
	ctx, cancel := context.WithTimeout(ctx, ownersPatience)
	defer cancel()
	failures := c.addRanges(ctx, call, d.Partitions)
	for _, topic := range slices.Sorted(maps.Keys(failures)) {
		d.Warnings = append(d.Warnings, fmt.Sprintf("the lag in %s is not known: %v", topic, failures[topic]))
	}
	d.Lag = sumOfLags(d.Partitions)
	return d, nil
}

func positionsOf(g *kafkaadmin.Group) []Position {
	type key struct {
		topic     string
		partition int
	}
	byKey := map[key]Position{}
	for topic, offsets := range g.Offsets {
		for partition, offset := range offsets {
			p := Position{Offset: &offset}
			if lag, known := g.Lags[topic][partition]; known {
				p.Lag = &lag
			}
			byKey[key{topic, partition}] = p
		}
	}
	for _, m := range g.Members {
		for topic, partitions := range m.Partitions {
			for _, partition := range partitions {
				p := byKey[key{topic, partition}]
				if g.Type != "share" { // there all members read it
					p.Member = m.ID
				}
				byKey[key{topic, partition}] = p
			}
		}
	}
	all := make([]Position, 0, len(byKey))
	for k, p := range byKey {
		p.Topic, p.Partition = k.topic, k.partition
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b Position) int { return cmp.Or(cmp.Compare(a.Topic, b.Topic), a.Partition-b.Partition) })
	return all
}

// addRanges returns a failure for each topic that has had one. A classic group's leader may have assigned any topic, so each is
// checked against the caller's permissions.
func (c *Cluster) addRanges(ctx context.Context, call Call, positions []Position) map[string]error {
	topics, failures := map[string]catalog.TopicInfo{}, map[string]error{}
	for _, p := range positions {
		if _, asked := topics[p.Topic]; !asked {
			topics[p.Topic], failures[p.Topic] = c.consumable(ctx, call, p.Topic)
		}
	}
	errs := make([]error, len(positions))
	_ = jobs.Each(len(positions), func(i int) error {
		if p := &positions[i]; failures[p.Topic] == nil {
			errs[i] = c.addRange(ctx, topics[p.Topic], p)
		}
		return nil
	})
	for i, p := range positions {
		failures[p.Topic] = cmp.Or(failures[p.Topic], errs[i])
	}
	maps.DeleteFunc(failures, func(_ string, err error) bool { return err == nil })
	return failures
}

func (c *Cluster) addRange(ctx context.Context, t catalog.TopicInfo, p *Position) error {
	r, err := c.rangeOf(ctx, t, p.Partition, nil)
	if err != nil {
		return err
	}
	p.Start, p.End = &r.Start, &r.End
	if p.Offset != nil && p.Lag == nil {
		p.Lag = new(r.Gaps.Count(*p.Offset, r.End))
	}
	return nil
}

func sumOfLags(positions []Position) (sum *int64) {
	for _, p := range positions {
		switch {
		case p.Offset == nil:
		case p.Lag == nil:
			return nil
		case sum == nil:
			sum = new(*p.Lag)
		default:
			*sum += *p.Lag
		}
	}
	return sum
}
