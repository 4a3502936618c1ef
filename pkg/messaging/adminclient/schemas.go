package adminclient

import (
	"context"
	"fmt"
	"net/http"

	"geminga/pkg/messaging/naming"
)

// Schema is one version of a topic's schema.
type Schema struct {
	Version    int64             `json:"version"`
	Type       string            `json:"type"`
	Timestamp  int64             `json:"timestamp"`
	Data       string            `json:"data"`
	Properties map[string]string `json:"properties"`
}

// NewestVersion stands for the version that was added last.
const NewestVersion = -1

// Schema returns one version.
func (c *Client) Schema(ctx context.Context, t naming.TopicName, version int64) (Schema, error) {
	path := schemaPath(t) + "/schema"
	if version != NewestVersion {
		path = fmt.Sprint(path, "/", version)
	}
	return get[Schema](ctx, c, path)
}

// Schemas returns all versions.
func (c *Client) Schemas(ctx context.Context, t naming.TopicName) ([]Schema, error) {
	answer, err := get[struct{ GetSchemaResponses []Schema }](ctx, c, schemaPath(t)+"/schemas")
	return answer.GetSchemaResponses, err
}

func (s Schema) posted() any {
	if s.Properties == nil {
		s.Properties = map[string]string{}
	}
	return map[string]any{"type": s.Type, "schema": s.Data, "properties": s.Properties}
}

// AddSchema adds a version unless an equal one exists, and returns its number.
func (c *Client) AddSchema(ctx context.Context, t naming.TopicName, s Schema) (int64, error) {
	var answer struct{ Version struct{ Version int64 } }
	err := c.Do(ctx, http.MethodPost, schemaPath(t)+"/schema", s.posted(), &answer)
	return answer.Version.Version, err
}

// CheckSchema fails as AddSchema would, and otherwise returns the strategy that allows the schema.
func (c *Client) CheckSchema(ctx context.Context, t naming.TopicName, s Schema) (strategy string, err error) {
	var answer struct{ SchemaCompatibilityStrategy string }
	err = c.Do(ctx, http.MethodPost, schemaPath(t)+"/compatibility", s.posted(), &answer)
	return answer.SchemaCompatibilityStrategy, err
}

// DeleteSchema deletes all versions.
func (c *Client) DeleteSchema(ctx context.Context, t naming.TopicName) error {
	return c.Do(ctx, http.MethodDelete, schemaPath(t)+"/schema", nil, nil)
}
