package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/observe/health"
	"geminga/pkg/schemas/schema"
)

// maxSchemaBody has room for the largest schema with every byte behind a backslash.
const maxSchemaBody = 2*schema.MaxSize + maxBody

type schemaVersion struct {
	Version int64 `json:"version"`
}

// schemaCall is one request about a topic's schema.
type schemaCall struct {
	w        http.ResponseWriter
	r        *http.Request
	broker   Schemas
	registry *schema.Registry
	topic    naming.TopicName
	id       schema.ID
	stats    *statsAPI
}

// schemasAPI serves the schema registry.
type schemasAPI struct {
	on      *adapter
	schemas Schemas
	stats   *statsAPI
}

// schemaRoutes need no redirects: every broker serves the schemas of all topics.
func (a *schemasAPI) schemaRoutes() []route {
	const base = pathAdmin + "/schemas/{tenant}/{namespace}/{topic}/"
	return []route{
		{"GET", base + "schema", mayLookUp, "the newest version", a.withSchema(schemaCall.get)},
		{"GET", base + "schema/{version}", mayLookUp, "one version", a.withSchema(schemaCall.get)},
		{"GET", base + "schemas", mayLookUp, "all versions", a.withSchema(schemaCall.list)},
		{"GET", base + "metadata", mayLookUp, "the index of versions", a.withSchema(schemaCall.index)},
		{"POST", base + "schema", mayProduce, "add a version", a.withSchema(schemaCall.upload)},
		{"POST", base + "compatibility", tenantAdmin, "whether a schema would be accepted", a.withSchema(schemaCall.check)},
		{"POST", base + "version", mayLookUp, "the version that a schema has", a.withSchema(schemaCall.find)},
		{"DELETE", base + "schema", tenantAdmin, "delete the schema", a.withSchema(schemaCall.delete)},
	}
}

func (a *schemasAPI) withSchema(serve func(schemaCall, context.Context) error) http.HandlerFunc {
	return a.on.topic(func(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
		err := serve(schemaCall{w, r, a.schemas, a.schemas.SchemaRegistry(), name, schema.IDOf(name), a.stats}, r.Context())
		switch {
		case errors.Is(err, errBadSchemaRequest):
			health.WriteReason(w, http.StatusBadRequest, err.Error())
		case errors.Is(err, schema.ErrNotFound):
			health.WriteReason(w, http.StatusNotFound, "Schema not found") // Pulsar's words, which tools look for
		default:
			return err
		}
		return nil
	})
}

// answer writes the body unless there is an error.
func (c schemaCall) answer(code int, body any, err error) error {
	if err == nil {
		health.WriteJSON(c.w, code, body)
	}
	return err
}

func (c schemaCall) get(ctx context.Context) (err error) {
	version := int64(schema.Latest)
	if text := c.r.PathValue("version"); text != "" {
		if version, err = strconv.ParseInt(text, 10, 64); err != nil {
			return fmt.Errorf("%w: the version %.40q is not a number", errBadSchemaRequest, text)
		}
		if version < 0 {
			return schema.ErrNotFound
		}
	}
	s, err := c.registry.Get(ctx, c.id, version)
	return c.answer(http.StatusOK, schemaAnswerOf(s), err)
}

func (c schemaCall) list(ctx context.Context) error {
	all, err := c.registry.All(ctx, c.id)
	answers := make([]schemaAnswer, len(all))
	for i, s := range all {
		answers[i] = schemaAnswerOf(s)
	}
	return c.answer(http.StatusOK, map[string]any{"getSchemaResponses": answers}, err)
}

// index tells in Pulsar which ledger holds each version. Here none does.
func (c schemaCall) index(ctx context.Context) error {
	all, err := c.registry.All(ctx, c.id)
	if len(all) == 0 {
		return c.answer(http.StatusOK, nil, err)
	}
	index := make([]map[string]int64, len(all))
	for i, s := range all {
		index[i] = map[string]int64{"ledgerId": -1, "entryId": -1, "version": s.Version}
	}
	return c.answer(http.StatusOK, map[string]any{"info": index[len(index)-1], "index": index}, err)
}

func (c schemaCall) upload(ctx context.Context) error {
	s, strategy, err := c.proposal(ctx)
	if err != nil {
		return err
	}
	version, err := c.registry.Register(ctx, c.id, s, strategy)
	return c.answer(http.StatusOK, map[string]any{"version": schemaVersion{version}}, err)
}

// check answers an incompatible schema with an error, never with false: Pulsar's users rely on the exception.
func (c schemaCall) check(ctx context.Context) error {
	s, strategy, err := c.proposal(ctx)
	if err == nil {
		err = c.registry.CheckUpdate(ctx, c.id, s, strategy)
	}
	return c.answer(http.StatusAccepted, map[string]any{"compatibility": true, "schemaCompatibilityStrategy": strategy}, err)
}

func (c schemaCall) proposal(ctx context.Context) (s schema.Schema, strategy policy.SchemaStrategy, err error) {
	if s, err = readSchema(c.r.Body); err == nil {
		strategy, err = c.broker.SchemaStrategy(ctx, c.topic)
	}
	return s, strategy, err
}

func (c schemaCall) find(ctx context.Context) error {
	s, err := readSchema(c.r.Body)
	if err != nil {
		return err
	}
	version, err := c.registry.Find(ctx, c.id, s)
	if errors.Is(err, schema.ErrNotFound) || errors.Is(err, schema.ErrInvalid) {
		version, err = -1, nil
	}
	return c.answer(http.StatusOK, schemaVersion{version}, err)
}

func (c schemaCall) delete(ctx context.Context) error {
	if force, _ := strconv.ParseBool(c.r.URL.Query().Get("force")); force {
		isEmpty := func(name naming.TopicName) bool { return c.stats.isEmpty(ctx, name) }
		return c.answer(http.StatusOK, schemaVersion{-1}, c.broker.ForceDeleteSchema(ctx, c.topic, isEmpty))
	}
	// The deletion leaves a key, which nothing would ever remove if there is no namespace.
	if _, err := c.broker.SchemaStrategy(ctx, c.topic); err != nil {
		return err
	}
	version, err := c.registry.Delete(ctx, c.id, false)
	return c.answer(http.StatusOK, schemaVersion{version}, err)
}
