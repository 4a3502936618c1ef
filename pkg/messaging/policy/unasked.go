package policy

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// WithoutUnasked takes out of the policies of a new namespace the fields that a tool newer than this build has sent because it
// sends all its defaults, and returns their names. Whatever reads like somebody's wish stays, and is refused as not supported.
func WithoutUnasked(object []byte) (rest []byte, ignored []string) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(object, &fields) != nil {
		return object, nil
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		var value any
		if json.Unmarshal(fields[name], &value) != nil || value == nil || resemblesKnown(name) || !readsAsDefault(name, value) {
			continue
		}
		delete(fields, name)
		if !defaultHolds(name) {
			ignored = append(ignored, name)
		}
	}
	rest, err := json.Marshal(fields)
	if err != nil {
		return object, nil
	}
	return rest, ignored
}

// defaultHolds is true for the fields of Pulsar up to 5.0 whose default is what holds here, so that there is nothing to warn of.
func defaultHolds(name string) bool {
	return slices.Contains([]string{
		"is_allow_auto_update_schema_with_replicator", "clusterDispatchRate", "latency_stats_sample_rate",
	}, name)
}

// resemblesKnown is true also for a misspelled name, such as encryptionRequired: a person has written that.
func resemblesKnown(name string) bool {
	plain := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, "_", "")) }
	return slices.ContainsFunc(append(Names(), "bundles", "deleted", "migrated"), func(known string) bool {
		return strings.Contains(plain(known), plain(name))
	})
}

// readsAsDefault is true for what is empty, for the numbers and words by which Pulsar says "not set", and for a switch unless it
// forbids or demands something.
func readsAsDefault(name string, value any) bool {
	switch v := value.(type) {
	case bool:
		name = strings.ToLower(name)
		if v {
			return !strings.Contains(name, "require") && !strings.Contains(name, "enforce")
		}
		return !strings.Contains(name, "allow")
	case float64:
		return v == 0 || v == -1
	case string:
		return slices.Contains([]string{"", "none", "undefined"}, strings.ToLower(v))
	case []any:
		return len(v) == 0
	case map[string]any:
		for inner, e := range v {
			if e == true || !readsAsDefault(inner, e) {
				return false
			}
		}
	}
	return true
}
