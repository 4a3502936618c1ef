package inventory

import (
	"context"
	"errors"
	"fmt"

	"geminga/pkg/schemas/schema"
)

// maxSchemas bounds a page, since each takes a read of the metadata.
const maxSchemas = 1000

// Schema is the newest version of a topic's schema.
type Schema struct {
	Topic     string `json:"topic"`
	Type      string `json:"type"`
	Version   int64  `json:"version"`
	Timestamp int64  `json:"timestamp"`
}

// SchemaPage is an answer of Schemas.
type SchemaPage struct {
	Page
	Schemas []Schema `json:"schemas"`
}

// Schemas returns a page of those of the visible topics, by name.
func (s *Snapshot) Schemas(ctx context.Context, registry *schema.Registry, v Viewer, q *Query) (*SchemaPage, error) {
	if q.limit > maxSchemas {
		return nil, fmt.Errorf("%w: limit must be at most %d", ErrBadQuery, maxSchemas)
	}
	has, err := registry.Having(ctx)
	if err != nil {
		return nil, err
	}
	var found []*Topic
	for _, t := range s.visibleTo(v) {
		if q.covers(t) && q.matches(t.State, t.lowerName) && has(schema.IDOf(t.name)) {
			found = append(found, t)
		}
	}
	page := &SchemaPage{Schemas: []Schema{}}
	page.Page, found = Cut(s, q, found)
	for _, t := range found {
		switch newest, err := registry.Get(ctx, schema.IDOf(t.name), schema.Latest); {
		case err == nil:
			page.Schemas = append(page.Schemas, Schema{t.Name, newest.Type.String(), newest.Version, newest.Timestamp})
		case !errors.Is(err, schema.ErrNotFound):
			return nil, err
		}
	}
	return page, nil
}
