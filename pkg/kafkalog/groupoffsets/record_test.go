package groupoffsets

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
)

// However much detail a record gives up, its groups keep the same messages.
func TestARecordOfManyGroupsFitsAndClaimsNoLess(t *testing.T) {
	id := [16]byte{1}
	for _, groups := range []int{3, 300, 20_000} {
		var positions []Position
		for i := range groups {
			at := Position{Group: fmt.Sprint("group-", i), TopicID: id, Offsets: map[int32]int64{0: int64(100 + i), 1: int64(groups - i)}}
			for range max(1, 6000/max(300, groups)) {
				at.Members = append(at.Members, kafkareaders.Member{ClientID: strings.Repeat("c", 200)})
			}
			positions = append(positions, at)
		}
		value, err := newRecord(positions, time.Hour).encode()
		var stored record
		if err != nil || len(value) > maxRecordBytes || json.Unmarshal(value, &stored) != nil {
			t.Fatalf("%d groups take %d bytes: %v", groups, len(value), err)
		}
		for partition, lowest := range []int64{100, 1} {
			read := stored.appendGroups(nil, id[:], int32(partition))
			if claim := kafkareaders.ClaimOf(read, 1<<40, kafkareaders.Rules{}); claim.Lowest != lowest ||
				!kafkareaders.HaveMembers(read) {
				t.Errorf("%d groups claim %+v of partition %d", groups, claim, partition)
			}
		}
		if claim := kafkareaders.ClaimOf(stored.appendGroups(nil, id[:], 2), 1<<40,
			kafkareaders.Rules{}); claim.Uncommitted != time.Hour {
			t.Errorf("%d groups claim %+v of a partition without offsets", groups, claim)
		}
	}
}
