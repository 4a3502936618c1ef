package metadata

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Format is the version of all that the daemons of a cluster share: metadata records, the commands in Raft's logs, and what
// brokers write into ledgers. A build must raise the field "format" of ClusterKey before it stores what an older one would
// misread. A record without the field is of format 1.
const Format = FormatWithStoreState

// The formats. A cluster has the lowest that its data allows, so that it can go back to an older build.
const (
	FirstFormat = 1
	// FormatWithDenials has an ACL that denies something, which builds without ACLs would allow. A scalable topic needs it too:
	// those builds do not know that its name is taken, and would delete its schema and policies.
	FormatWithDenials = 2
	// FormatWithStoreState has objects in another store or folder than its lists of ledgers and its UUID say. It is never lowered.
	FormatWithStoreState = 3
)

// SetFormat returns what gives the item of ClusterKey a format: nothing, if it has that already, or one that is never lowered.
func SetFormat(cluster Item, format int) []Operation {
	var info ClusterInfo
	_ = json.Unmarshal(cluster.Value, &info) // CheckFormat has seen it
	if max(info.Format, FirstFormat) == format || info.Format >= FormatWithStoreState {
		return nil
	}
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
