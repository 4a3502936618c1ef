package restore

import (
	"bytes"
	"maps"
	"slices"

	"geminga/pkg/log/cursor"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/topics/subscription"
)

// addShareConfigs precedes the subscription of a share group. Without its configs the group would get aborted records, or give
// records up sooner. A whole restore brings them with the cluster's other records.
func (p *planner) addShareConfigs(record metadata.Item) {
	group, _ := metadata.CursorName(record.Key)
	key := metadata.GroupConfigsPrefix + metadata.Escape(group)
	if p.scope.whole() || p.Manifest.Records[key] == nil || p.shareConfigs[group] != "" ||
		!cursor.HasProperty(record, subscription.ShareProperty) {
		return
	}
	p.shareConfigs[group] = key
	if p.Cluster[key].Version == 0 {
		p.put(key, p.Manifest.Records[key])
	}
}

func (p *planner) noteShareConfigs() {
	var brought, kept []string
	for _, group := range slices.Sorted(maps.Keys(p.shareConfigs)) {
		key := p.shareConfigs[group]
		switch have := p.Cluster[key]; {
		case have.Version == 0:
			brought = append(brought, group)
		case !bytes.Equal(fieldsOf(have.Value)["configs"], fieldsOf(p.Manifest.Records[key])["configs"]):
			kept = append(kept, group)
		}
	}
	if len(brought) > 0 {
		p.Notes = append(p.Notes, "These share groups had no configs here, and now have the backup's: "+some(brought)+".")
	}
	if len(kept) > 0 {
		p.Notes = append(p.Notes, "These share groups keep their present configs, which differ from the backup's: "+some(kept)+".")
	}
}
