package metadata

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Format is the version of all that the daemons of a cluster share: metadata records, the commands in Raft's logs, and what
// brokers write into ledgers. A build must raise the field "format" of ClusterKey before it stores what an older one would
// misread. A record without the field is of format 1.
const Format = FormatWithLargeEntries

// The formats. A cluster has the lowest that its data allows, so that it can go back to an older build.
const (
	FirstFormat = 1
	// FormatWithDenials has an ACL that denies something, which builds without ACLs would allow. A scalable topic needs it too:
	// those builds do not know that its name is taken, and would delete its schema and policies.
	FormatWithDenials = 2
	// FormatWithStoreState has objects in another store or folder than its lists of ledgers and its UUID say. It is never lowered.
	FormatWithStoreState = 3
	// FormatWithLargeEntries may have entries of more than 7 MiB. An older bookie refuses those as a leader, and cannot send them to a
	// follower that is behind. It is never lowered.
	FormatWithLargeEntries = 4
)

// FormatOf returns the format in the item of ClusterKey, which must have passed CheckFormat.
func FormatOf(cluster Item) int {
	var info ClusterInfo
	_ = json.Unmarshal(cluster.Value, &info) // a new cluster has none
	return max(info.Format, FirstFormat)
}

// SetFormat returns what gives the item of ClusterKey a format: nothing, if it has that already, or a higher one that is never lowered.
func SetFormat(cluster Item, format int) []Operation {
	if have := FormatOf(cluster); have == format || have > format && have >= FormatWithStoreState {
		return nil
	}
	var info ClusterInfo
	_ = json.Unmarshal(cluster.Value, &info) // CheckFormat has seen it
	info.Format = format
	value, _ := json.Marshal(info)
	return []Operation{Put(ClusterKey, value)}
}

// ErrNewerFormat says that this build must not touch the cluster.
var ErrNewerFormat = errors.New("the cluster's data was written by a newer build")

// CheckFormat checks the item of ClusterKey. That of a new cluster is absent, and passes.
func CheckFormat(cluster Item) error {
	var stored struct{ Format int }
	if err := json.Unmarshal(cluster.Value, &stored); err != nil && cluster.Version != 0 {
		return fmt.Errorf("record %s is damaged: %w", ClusterKey, err)
	}
	if stored.Format > Format {
		return fmt.Errorf("%w: format %d, this build reads %d", ErrNewerFormat, stored.Format, Format)
	}
	return nil
}
