package cli

import (
	"encoding/binary"
	"testing"

	"geminga/integration/internal/testkit"
)

func TestSubjects(t *testing.T) {
	t.Parallel()
	b := startWithStore(t, t.TempDir(), "schemaRegistryPort=0")
	withID := func(kind string) string {
		return b.write(kind+".json", `{"type":"object","properties":{"id":{"type":"`+kind+`"}}}`)
	}
	b.ok("schemas", "add", "orders", withID("integer"), "--type", "json")
	for _, command := range []string{"check", "add"} {
		b.fails(6, "schemas level", "schemas", command, "orders", withID("string"), "--type", "json")
		b.fails(6, "schemas level", "schemas", command, "--subject", "orders-value", withID("string"), "--type", "json")
	}

	b.ok("schemas", "add", "--subject", "events-value", withID("integer"), "--type", "json")
	b.ok("schemas", "add", "--subject", "events-value", withID("number"), "--type", "json")
	testkit.WantLine(t, b.ok("schemas", "show", "events", "1"), `"integer"`)
	testkit.WantLine(t, b.ok("schemas", "diff", "events"), `"number"`)
	b.ok("schemas", "level", "events-value", "none")
	b.ok("schemas", "check", "--subject", "events-value", withID("string"), "--type", "json")

	b.ok("schemas", "add", "--subject", ":.test:shop/money.proto", b.write("money.proto", `syntax = "proto3"; message Money {}`))
	order := b.write("order.proto", `syntax = "proto3"; import "money.proto"; message Order { Money total = 1; }`)
	b.ok("schemas", "add", "--subject", ":.test:order", order, "--reference", "money.proto=shop/money.proto")
	saved := b.write("order.json", inUTF16(b.ok("schemas", "show", "--subject", ":.test:order", "-o", "json")+"\r\n", binary.LittleEndian))
	b.ok("schemas", "add", "--subject", ":.test:copy", saved)
	testkit.WantLine(t, b.ok("schemas", "list", "--subject", ":.test:copy"), "money.proto=shop/money.proto@1")
	b.fails(2, "--subject", "schemas", "add", "copy", saved)
	testkit.WantLine(t, b.ok("schemas", "subjects", "money"), ":.test:shop/money.proto")
	b.ok("schemas", "delete", "--subject", ":.test:copy", "--yes")
	b.fails(3, "schemas subjects", "schemas", "show", "--subject", ":.test:copy")

	licensed := b.write("dish.avsc", "/*\r\n * A licence, with a \" in it.\r\n */\r\n"+dishSchema)
	b.ok("schemas", "add", "--subject", "dish", licensed)
	b.ok("schemas", "add", "dishes", licensed)
	b.ok("produce", "dishes", `{"name":"soup"}`)
	b.ok("schemas", "add", "copy", b.write("latest.json", `{"subject":"s","version":4,"id":9,"schema":"\"string\""}`))
	testkit.WantLine(t, b.ok("schemas", "list", "copy"), "AVRO")

	for _, fields := range []string{"int32 a = 1;", "int32 a = 1; int32 added = 2;"} {
		b.ok("schemas", "add", "native", b.write("m.proto", `syntax = "proto3"; message M { `+fields+` }`))
	}
	testkit.WantLine(t, b.ok("schemas", "diff", "native"), "int32 added = 2;")
}
