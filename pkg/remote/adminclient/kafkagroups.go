package adminclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
)

const kafkaRoot = ownRoot + "/kafka"

// GroupSummary describes one of Kafka's groups.
type GroupSummary struct {
	ID           string   `json:"id"`
	State        string   `json:"state"` // in Kafka's words, such as Stable or Empty
	Type         string   `json:"type"`  // classic or consumer
	ProtocolType string   `json:"protocolType"`
	MemberCount  int      `json:"memberCount"`
	Lag          *int64   `json:"lag"` // nil: it has no offset, or the lag is not known
	Owners       []string `json:"owners,omitempty"`
}

// ListedGroup is a group with what its topics tell about it.
type ListedGroup struct {
	GroupSummary
	Topics   []string `json:"topics"`
	Progress string   `json:"progress"` // empty, moving, waiting or stuck
	Why      string   `json:"why"`
}

// KafkaGroups lists the groups by name. Their lag may be some seconds old.
func (c *Client) KafkaGroups(ctx context.Context, f Filter) (List[ListedGroup], error) {
	all := List[ListedGroup]{Items: []ListedGroup{}}
	for {
		page, err := get[struct {
			Total    int
			Warnings []string
			Groups   []ListedGroup
		}](ctx, c, fmt.Sprint(kafkaRoot, "/groups", f.query(), "&limit=", maxPage, "&offset=", len(all.Items)))
		all = List[ListedGroup]{append(all.Items, page.Groups...), page.Total, page.Warnings}
		if err != nil || len(page.Groups) == 0 || len(all.Items) >= all.Total {
			return all, err
		}
	}
}

// GroupDetail is a group as it is now.
type GroupDetail struct {
	GroupSummary
	Assignor   string          `json:"assignor"`
	Members    []GroupMember   `json:"members"`
	Partitions []GroupPosition `json:"partitions"`
	Warnings   []string        `json:"warnings"`
}

// GroupMember is a client in a group.
type GroupMember struct {
	ID         string           `json:"id"`
	InstanceID string           `json:"instanceId,omitempty"`
	ClientID   string           `json:"clientId"`
	Host       string           `json:"host"`
	Partitions map[string][]int `json:"partitions"` // by topic
}

// GroupPosition is where a group is in a partition. A number is nil if there is none, or if it is not known.
type GroupPosition struct {
	Topic     string `json:"topic"`
	Partition int    `json:"partition"`
	Offset    *int64 `json:"offset"`
	Start     *int64 `json:"start"`
	End       *int64 `json:"end"`
	Lag       *int64 `json:"lag"`
	Member    string `json:"member,omitempty"`
}

// KafkaGroup opens the group's topics, to learn their ends.
func (c *Client) KafkaGroup(ctx context.Context, id string) (GroupDetail, error) {
	return get[GroupDetail](ctx, c, kafkaRoot+"/group?id="+url.QueryEscape(id))
}

// GroupReset says where a group shall go on. Exactly one of To, Offset, Time, Shift and Offsets is set.
type GroupReset struct {
	To      string                   `json:"to,omitempty"` // earliest or latest
	Offset  *int64                   `json:"offset,omitempty"`
	Time    *int64                   `json:"time,omitempty"`
	Shift   *int64                   `json:"shift,omitempty"`
	Offsets map[string]map[int]int64 `json:"offsets,omitempty"`

	Topics     []string `json:"topics,omitempty"`
	Partitions []int    `json:"partitions,omitempty"`
	DryRun     bool     `json:"dryRun,omitempty"`
}

// ResetPlan is what a reset does.
type ResetPlan struct {
	NewGroup bool         `json:"newGroup"`
	Moves    []OffsetMove `json:"moves"`
}

// OffsetMove is what a reset does in a partition.
type OffsetMove struct {
	Topic     string `json:"topic"`
	Partition int    `json:"partition"`
	From      *int64 `json:"from"`
	To        int64  `json:"to"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	Lag       *int64 `json:"lag,omitempty"`     // from To on; nil: the broker does not say, and it is End - To
	Limited   bool   `json:"limited,omitempty"` // the wanted offset is outside the partition
}

// Exactly returns the reset that commits the offsets of a preview.
func (p ResetPlan) Exactly() GroupReset {
	offsets := map[string]map[int]int64{}
	for _, m := range p.Moves {
		if offsets[m.Topic] == nil {
			offsets[m.Topic] = map[int]int64{}
		}
		offsets[m.Topic][m.Partition] = m.To
	}
	return GroupReset{Offsets: offsets}
}

// ResetKafkaGroup fails while the group has members.
func (c *Client) ResetKafkaGroup(ctx context.Context, id string, r GroupReset) (plan ResetPlan, err error) {
	err = c.Do(ctx, http.MethodPost, kafkaRoot+"/group/reset?id="+url.QueryEscape(id), r, &plan)
	return plan, err
}

// DeleteKafkaGroup deletes a group without members, or only its offsets in some topics.
func (c *Client) DeleteKafkaGroup(ctx context.Context, id string, topics []string) error {
	return c.Do(ctx, http.MethodDelete, kafkaRoot+"/group?"+url.Values{"id": {id}, "topic": topics}.Encode(), nil, nil)
}
