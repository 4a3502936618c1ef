package groupoffsets

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
)

// Prefix begins all keys. The number of the groups' partition and the escaped name of the topic follow.
const Prefix = "/kafka/groupoffsets/"

// revisionKey is written last in every change of the other keys. A board that has seen its version has seen all of them.
const revisionKey = Prefix + "revision"

const (
	maxRecordBytes = 1 << 20
	// So many members of a group are named, with so many characters of their ids.
	maxListedMembers = 50
	maxClientID      = 200
	// defaultRetention applies to records that name none.
	defaultRetention = 7 * 24 * time.Hour
)

// record is the value of a key.
type record struct {
	offsets                            // in the topic that has had the latest commit
	Others          []offsets          `json:"others,omitempty"`  // in other topics of this name
	Members         map[string]members `json:"members,omitempty"` // of the groups that have any, or no offsets
	RetentionMillis int64              `json:"retentionMillis,omitempty"`
	Shares          map[string]Share   `json:"shares,omitempty"`
}

// Share says that a share group may have subscriptions in a topic. Those keep its messages.
type Share struct {
	TopicID []byte   `json:"topicId"`
	Owners  []string `json:"owners,omitempty"` // of the group
	// Awaited says that the topic was created after the group had subscribed to its name.
	Awaited bool `json:"awaited,omitempty"`
}

// offsets are by group and partition.
type offsets struct {
	TopicID []byte                     `json:"topicId"`
	Groups  map[string]map[int32]int64 `json:"groups"`
}

type members struct {
	Count int                   `json:"count"`
	First []kafkareaders.Member `json:"first,omitempty"`
}

// newRecord takes the positions in the topics of one name.
func newRecord(positions []Position, retention time.Duration) *record {
	slices.SortFunc(positions, func(a, b Position) int {
		return cmp.Or(b.Committed.Compare(a.Committed), cmp.Compare(a.Group, b.Group))
	})
	r := &record{Members: map[string]members{}, RetentionMillis: retention.Milliseconds(), Shares: map[string]Share{}}
	var topics []offsets
	for _, at := range positions {
		if at.IsShare {
			r.Shares[at.Group] = Share{at.TopicID[:], at.Owners, at.Awaited}
			continue
		}
		if len(at.Members) > 0 || len(at.Offsets) == 0 {
			r.Members[at.Group] = listMembers(at.Members)
		}
		if len(at.Offsets) == 0 {
			continue
		}
		i := slices.IndexFunc(topics, func(o offsets) bool { return bytes.Equal(o.TopicID, at.TopicID[:]) })
		if i < 0 {
			i = len(topics)
			topics = append(topics, offsets{at.TopicID[:], map[string]map[int32]int64{}})
		}
		topics[i].Groups[at.Group] = at.Offsets
	}
	if len(topics) > 0 {
		r.offsets, r.Others = topics[0], topics[1:]
	}
	return r
}

func listMembers(all []kafkareaders.Member) members {
	m := members{Count: len(all)}
	for _, member := range all[:min(len(all), maxListedMembers)] {
		member.ClientID = fmt.Sprintf("%.*s", maxClientID, member.ClientID)
		m.First = append(m.First, member)
	}
	return m
}

// encode gives up detail until the record fits: first the names of the members, then those of the groups.
func (r *record) encode() ([]byte, error) {
	value, err := json.Marshal(r)
	if len(value) <= maxRecordBytes {
		return value, err
	}
	for id, m := range r.Members {
		r.Members[id] = members{Count: m.Count}
	}
	value, err = json.Marshal(r)
	if len(value) <= maxRecordBytes {
		return value, err
	}
	return json.Marshal(r.merged())
}

// merged returns a record with two groups that need together what all of r's need. One has the lowest offset of each partition.
// The other has the members and no offsets, and stands for every group that may lack an offset in some partition.
func (r *record) merged() *record {
	const withOffsets, withMembers = "(many groups)", "(members of many groups)"
	lowest := func(o offsets) offsets {
		byPartition := map[int32]int64{}
		for _, committed := range o.Groups {
			for partition, offset := range committed {
				if other, ok := byPartition[partition]; offset >= 0 && (!ok || offset < other) {
					byPartition[partition] = offset
				}
			}
		}
		return offsets{o.TopicID, map[string]map[int32]int64{withOffsets: byPartition}}
	}
	var all members
	for _, m := range r.Members {
		all.Count += m.Count
	}
	merged := &record{
		offsets: lowest(r.offsets), Members: map[string]members{withMembers: all},
		RetentionMillis: r.RetentionMillis, Shares: r.Shares,
	}
	for _, o := range r.Others {
		merged.Others = append(merged.Others, lowest(o))
	}
	return merged
}

// appendGroups appends the groups that read a partition. A topicID of nil matches every topic of the name.
func (r *record) appendGroups(all []kafkareaders.Group, topicID []byte, partition int32) []kafkareaders.Group {
	committed := map[string]int64{}
	for id := range r.Members {
		committed[id] = kafkareaders.NoOffset
	}
	for _, topic := range append([]offsets{r.offsets}, r.Others...) {
		if topicID != nil && !bytes.Equal(topic.TopicID, topicID) {
			continue
		}
		for id, byPartition := range topic.Groups {
			earlier, listed := committed[id]
			if offset, ok := byPartition[partition]; ok && offset >= 0 {
				if !listed || earlier == kafkareaders.NoOffset || offset < earlier {
					committed[id] = offset
				}
			} else if !listed {
				committed[id] = kafkareaders.NoOffset
			}
		}
	}
	retention := cmp.Or(time.Duration(r.RetentionMillis)*time.Millisecond, defaultRetention)
	for _, id := range slices.Sorted(maps.Keys(committed)) {
		m := r.Members[id]
		all = append(all, kafkareaders.Group{
			ID: id, Offset: committed[id], Retention: retention, MemberCount: m.Count, Members: m.First,
		})
	}
	return all
}
