package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Group is one of any kind.
type Group struct {
	Type    string // classic, consumer, share or streams; empty before Kafka 3.8
	Active  bool   // it has members
	Offsets Offsets
}

// Offsets are those that a group has committed.
type Offsets = map[Partition]Committed

// Committed is a group's offset, with the text that its client has stored beside it.
type Committed struct {
	Offset   int64
	Metadata string
}

// Groups returns all by their ids. Their offsets are read after their states.
func (c *Client) Groups(ctx context.Context) (map[string]Group, error) {
	listed, err := c.admin.ListGroups(ctx)
	if err != nil {
		return nil, c.failed("ListGroups", err)
	}
	if err := c.addStates(ctx, listed); err != nil {
		return nil, err
	}
	all := map[string]Group{}
	var withOffsets []string
	for id, g := range listed {
		all[id] = Group{Type: strings.ToLower(g.GroupType), Active: g.State != "Empty" && g.State != "Dead", Offsets: Offsets{}}
		if all[id].Type != "share" {
			withOffsets = append(withOffsets, id)
		}
	}
	for some := range slices.Chunk(withOffsets, perRequest) {
		if err := c.readOffsets(ctx, some, all); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// addStates asks for the states that Kafka before 2.6 does not list.
func (c *Client) addStates(ctx context.Context, listed kadm.ListedGroups) error {
	unknown := slices.DeleteFunc(listed.Groups(), func(id string) bool { return listed[id].State != "" })
	for some := range slices.Chunk(unknown, perRequest) {
		described, err := c.admin.DescribeGroups(ctx, some...)
		if err := cmp.Or(err, described.Error()); err != nil {
			return c.failed("DescribeGroups", err)
		}
		for id, g := range described {
			listed[id] = kadm.ListedGroup{Group: id, State: g.State}
		}
	}
	return nil
}

func (c *Client) readOffsets(ctx context.Context, ids []string, into map[string]Group) error {
	for id, g := range c.admin.FetchManyOffsets(ctx, ids...) {
		if into[id].Offsets == nil || errors.Is(g.Err, kerr.GroupIDNotFound) {
			continue
		}
		if err := cmp.Or(g.Err, g.Fetched.Error()); err != nil {
			return c.failed("the offsets of "+id, err)
		}
		g.Fetched.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 {
				into[id].Offsets[Partition{o.Topic, o.Partition}] = Committed{o.At, o.Metadata}
			}
		})
	}
	return nil
}

// Commit stores offsets of a group without members. It leaves out the leader epochs, which are valid only in their own cluster.
func (c *Client) Commit(ctx context.Context, group string, offsets Offsets) error {
	var all kadm.Offsets
	for p, o := range offsets {
		all.Add(kadm.Offset{Topic: p.Topic, Partition: p.Index, At: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata})
	}
	return c.failed("the offsets of "+group, c.admin.CommitAllOffsets(ctx, group, all))
}

// Subscriptions returns the topics that the members of some groups subscribe to or are assigned, by group.
func (c *Client) Subscriptions(ctx context.Context, groups map[string]Group) (map[string][]string, error) {
	var classic, consumer []string
	for id, g := range groups {
		switch g.Type {
		case "", "classic":
			classic = append(classic, id)
		case "consumer":
			consumer = append(consumer, id)
		}
	}
	topics := map[string][]string{}
	for some := range slices.Chunk(classic, perRequest) {
		described, err := c.admin.DescribeGroups(ctx, some...)
		for id, g := range described {
			err = cmp.Or(err, unlessGone(g.Err))
			topics[id] = append(g.JoinTopics(), g.AssignedPartitions().Topics()...)
		}
		if err != nil {
			return nil, c.failed("DescribeGroups", err)
		}
	}
	for some := range slices.Chunk(consumer, perRequest) {
		described, err := c.admin.DescribeConsumerGroups(ctx, some...)
		for id, g := range described {
			err = cmp.Or(err, unlessGone(g.Err))
			topics[id] = append(g.SubscribedTopics(), g.TargetPartitions().Topics()...)
		}
		if err != nil {
			return nil, c.failed("ConsumerGroupDescribe", err)
		}
	}
	return topics, nil
}

func unlessGone(err error) error {
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return err
}
