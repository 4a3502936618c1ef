package schema

import (
	"context"
	"encoding/json"

	"geminga/pkg/storage/metadata"
)

// Having returns a function that tells which topics had a live version when Having was called. It takes one read for all.
func (r *Registry) Having(ctx context.Context) (func(ID) bool, error) {
	items, err := await(ctx, r.store.List, metadata.SchemasPrefix)
	live := make(map[string]bool, len(items))
	for _, item := range items {
		var h head
		live[item.Key] = json.Unmarshal(item.Value, &h) == nil && h.Live()
	}
	return func(id ID) bool { return live[metadata.SchemaKey(id.Tenant, id.Namespace, id.Topic)] }, err
}
