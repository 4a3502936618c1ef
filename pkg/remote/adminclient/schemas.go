package adminclient

import (
	"context"
	"fmt"
	"net/http"
	"strings"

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

// doSchema calls a route of a topic's schema. Pulsar decodes the topic's name twice in these routes, and Geminga once.
func (c *Client) doSchema(ctx context.Context, t naming.TopicName, route schemaRoute, body, answer any) error {
	segment := escape(t.Partitioned().Local)
	if strings.ContainsAny(t.Local, "%+") {
		pulsar, err := c.talksToPulsar(ctx)
		if err != nil {
			return err
		}
		if pulsar {
			segment = escape(segment)
		}
	}
	path := root + "/schemas/" + namespaceSegments(t.NamespaceName()) + "/" + segment + "/" + route.name
	return c.Do(ctx, route.method, path, body, answer)
}

type schemaRoute struct{ method, name string }

func (c *Client) talksToPulsar(ctx context.Context) (bool, error) {
	if known := c.isPulsar.Load(); known != nil {
		return *known, nil
	}
	_, err := c.Session(ctx)
	pulsar := IsNotFound(err)
	if err != nil && !pulsar {
		return false, err
	}
	c.isPulsar.Store(&pulsar)
	return pulsar, nil
}

// Schema returns one version.
func (c *Client) Schema(ctx context.Context, t naming.TopicName, version int64) (s Schema, err error) {
	route := schemaRoute{http.MethodGet, "schema"}
	if version != NewestVersion {
		route.name = fmt.Sprint("schema/", version)
	}
	err = c.doSchema(ctx, t, route, nil, &s)
	return s, err
}

// Schemas returns all versions.
func (c *Client) Schemas(ctx context.Context, t naming.TopicName) ([]Schema, error) {
	var answer struct{ GetSchemaResponses []Schema }
	err := c.doSchema(ctx, t, schemaRoute{http.MethodGet, "schemas"}, nil, &answer)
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
	err := c.doSchema(ctx, t, schemaRoute{http.MethodPost, "schema"}, s.posted(), &answer)
	return answer.Version.Version, err
}

// CheckSchema fails as AddSchema would, and otherwise returns the strategy that allows the schema.
func (c *Client) CheckSchema(ctx context.Context, t naming.TopicName, s Schema) (strategy string, err error) {
	var answer struct{ SchemaCompatibilityStrategy string }
	err = c.doSchema(ctx, t, schemaRoute{http.MethodPost, "compatibility"}, s.posted(), &answer)
	return answer.SchemaCompatibilityStrategy, err
}

// DeleteSchema deletes all versions.
func (c *Client) DeleteSchema(ctx context.Context, t naming.TopicName) error {
	return c.doSchema(ctx, t, schemaRoute{http.MethodDelete, "schema"}, nil, nil)
}
