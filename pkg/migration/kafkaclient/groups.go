package kafkaclient

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Group is one of any kind.
type Group struct {
	Type    string // classic, consumer, share or streams; empty before Kafka 3.8
	Active  bool   // it has members
	Offsets map[Partition]Committed
}

// Committed is a group's offset, with the text that its client has stored beside it.
type Committed struct {
	Offset   int64
	Metadata string
}

// Groups returns all by their ids. Their offsets are read after their states.
func (c *Client) Groups(ctx context.Context) (map[string]Group, error) {
	resp, err := ask[*kmsg.ListGroupsResponse](ctx, c, c.conns, kmsg.NewPtrListGroupsRequest())
	if err != nil {
		return nil, err
	}
	all := map[string]Group{}
	var withOffsets []string
	for _, g := range resp.Groups {
		if g.GroupState == "" { // before Kafka 2.6
			g.GroupState, err = c.stateOf(ctx, g.Group)
			if err != nil {
				return nil, err
			}
		}
		all[g.Group] = Group{strings.ToLower(g.GroupType), g.GroupState != "Empty" && g.GroupState != "Dead", map[Partition]Committed{}}
		if all[g.Group].Type != "share" {
			withOffsets = append(withOffsets, g.Group)
		}
	}
	for some := range slices.Chunk(withOffsets, perRequest) {
		if err := c.readOffsets(ctx, some, all); err != nil {
			return nil, err
		}
	}
	return all, c.refused("the list of groups", resp.ErrorCode, nil)
}

func (c *Client) stateOf(ctx context.Context, id string) (state string, _ error) {
	resp, err := ask[*kmsg.DescribeGroupsResponse](ctx, c, c.conns, &kmsg.DescribeGroupsRequest{Groups: []string{id}})
	if err != nil {
		return "", err
	}
	for _, g := range resp.Groups {
		state, err = g.State, c.refused("the group "+id, g.ErrorCode, nil)
	}
	return state, err
}

func (c *Client) readOffsets(ctx context.Context, ids []string, into map[string]Group) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	for _, id := range ids {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: id, MemberEpoch: -1})
	}
	resp, err := ask[*kmsg.OffsetFetchResponse](ctx, c, c.conns, req)
	if err != nil {
		return err
	}
	for _, g := range resp.Groups {
		offsets, code := into[g.Group].Offsets, g.ErrorCode
		if offsets == nil || code == kerr.GroupIDNotFound.Code {
			continue
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
				if p.Offset >= 0 {
					offsets[Partition{t.Topic, p.Partition}] = Committed{p.Offset, text(p.Metadata)}
				}
			}
		}
		err = cmp.Or(err, c.refused("the offsets of "+g.Group, code, nil))
	}
	return err
}

// Commit stores offsets of a group without members. It leaves out the leader epochs, which hold only in their own cluster.
func (c *Client) Commit(ctx context.Context, group string, offsets map[Partition]Committed) error {
	topics := map[string][]kmsg.OffsetCommitRequestTopicPartition{}
	for p, o := range offsets {
		one := kmsg.NewOffsetCommitRequestTopicPartition()
		one.Partition, one.Offset, one.Metadata = p.Index, o.Offset, &o.Metadata
		topics[p.Topic] = append(topics[p.Topic], one)
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	for name, partitions := range topics {
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: name, Partitions: partitions})
	}
	resp, err := ask[*kmsg.OffsetCommitResponse](ctx, c, c.conns, req)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, c.refused("the offsets of "+group, p.ErrorCode, nil))
		}
	}
	return err
}
