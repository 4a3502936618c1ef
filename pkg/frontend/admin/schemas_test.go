package admin

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/testkit/bookietest"
)

type registryBroker struct {
	registry *schema.Registry
}

func (b *registryBroker) SchemaRegistry() *schema.Registry { return b.registry }

func (b *registryBroker) SchemaStrategy(_ context.Context, name naming.TopicName) (policy.SchemaStrategy, error) {
	if name.Namespace != "default" {
		return "", catalog.ErrNoNamespace
	}
	return policy.SchemaFull, nil
}

func (b *registryBroker) ForceDeleteSchema(ctx context.Context, name naming.TopicName, _ func(naming.TopicName) bool) error {
	_, err := b.registry.Delete(ctx, schema.IDOf(name), true)
	return err
}

// Codes, and the bodies of successes, are those of Pulsar 4.2.4 unless a comment gives its answer.
func TestSchemaRoutes(t *testing.T) {
	bookies := bookietest.New(bookietest.Options{})
	defer bookies.Close()
	h := newHandler(t, brokerOptions(&registryBroker{registry: schema.NewRegistry(bookies.Client())}))
	const (
		first  = `{"type":"record","name":"R","fields":[]}`
		second = `{"type":"record","name":"R","fields":[{"name":"age","type":"int","default":0}]}`
		other  = `{"type":"record","name":"R","fields":[{"name":"id","type":"int"}]}`
		pair   = `{"key":"","value":` + first + `}`
		props  = `{"key.schema.type":"STRING","value.schema.type":"AVRO"}`
	)
	post := func(typ, text string) string {
		return fmt.Sprintf(`{"type":%q,"schema":%q,"properties":%s}`, typ, text, props)
	}
	stored := func(version int, typ, text string) string {
		return fmt.Sprintf(`{"version":%d,"type":%q,"timestamp":T,"data":%q,"properties":%s}`, version, typ, text, props)
	}
	timestamp := regexp.MustCompile(`\d{13}`)
	for i, c := range []struct {
		method, path, body string
		code               int
		want               string
	}{
		{"GET", "default/a/schema", "", 404, `{"reason":"Schema not found"}`},
		{"GET", "default/a/schemas", "", 200, `{"getSchemaResponses":[]}`},
		{"GET", "default/a/metadata", "", 200, "null"}, // no body
		{"POST", "default/a/version", post("AVRO", first), 200, `{"version":-1}`},
		{"POST", "default/a/schema", post("AVRO", first), 200, `{"version":{"version":0}}`},
		{"POST", "default/a/schema", post("AVRO", first), 200, `{"version":{"version":0}}`},
		{"POST", "default/a/compatibility", post("AVRO", second), 202, `{"compatibility":true,"schemaCompatibilityStrategy":"FULL"}`},
		{"POST", "default/a/compatibility", post("AVRO", other), 409, `field \"id\"`}, // 500
		{"GET", "default/a/schema/1", "", 404, ""},
		{"POST", "default/a/schema", post("AVRO", other), 409, `field \"id\"`},
		{"POST", "default/a/schema", post("AVRO", second), 200, `{"version":{"version":1}}`},
		{"POST", "default/a/version", post("AVRO", first), 200, `{"version":0}`},
		{"POST", "default/a/version", post("AVRO", first+" "), 200, `{"version":0}`}, // -1
		{"POST", "default/a/version", post("AVRO", "{"), 200, `{"version":-1}`},
		{"GET", "default/a-partition-1/schema", "", 200, stored(1, "AVRO", second)},
		{"GET", "default/a/schema/0", "", 200, stored(0, "AVRO", first)},
		{"GET", "default/a/schema/-1", "", 404, ""},
		{"GET", "default/a/schema/x", "", 400, "not a number"}, // 500
		{"GET", "default/a/schemas", "", 200, "[" + stored(0, "AVRO", first) + "," + stored(1, "AVRO", second) + "]"},
		{"GET", "default/a/metadata", "", 200, `"info":{"entryId":-1,"ledgerId":-1,"version":1}`}, // a ledger
		{"DELETE", "default/a/schema", "", 200, `{"version":2}`},
		{"DELETE", "default/a/schema?force=false", "", 200, `{"version":3}`},
		{"GET", "default/a/schema/0", "", 404, ""},
		{"POST", "default/a/schema", post("AVRO", other), 200, `{"version":{"version":4}}`},
		{"DELETE", "default/a/schema?force=true", "", 200, `{"version":-1}`},
		{"POST", "default/a/schema", post("KEY_VALUE", pair), 200, `{"version":{"version":0}}`},
		{"POST", "default/a/version", post("KEY_VALUE", pair), 200, `{"version":0}`},
		{"GET", "default/a/schema", "", 200, stored(0, "KEY_VALUE", pair)},

		{"POST", "default/b/schema", "{", 400, "the body must be"},
		{"POST", "default/b/schema", post("AVRO", "{"), 422, "not JSON"},
		{"POST", "default/b/schema", post("AUTO_CONSUME", ""), 422, "cannot have this type"},
		{"POST", "default/b/schema", post("X", ""), 422, "unknown schema type"},                        // 500
		{"POST", "default/b/schema", post("KEY_VALUE", "{}"), 422, "must be"},                          // 500
		{"POST", "default/b/schema", post("AVRO", strings.Repeat(" ", maxSchemaBody)), 422, "at most"}, // not asked
		{"POST", "default/b/schema", post("BYTES", ""), 200, `{"version":{"version":0}}`},
		{"POST", "missing/a/schema", post("AVRO", first), 404, "Namespace does not exist"},
		{"DELETE", "missing/a/schema", "", 404, "Namespace does not exist"}, // 200
	} {
		code, body := do(h, c.method, "/admin/v2/schemas/public/"+c.path, c.body)
		if code != c.code || !strings.Contains(timestamp.ReplaceAllString(body, "T"), c.want) {
			t.Errorf("step %d, %s %s: %d %s, want %d %s", i, c.method, c.path, code, body, c.code, c.want)
		}
	}
}
