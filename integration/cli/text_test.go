package cli

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

func inUTF16(text string, order binary.AppendByteOrder) string {
	var saved []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		saved = order.AppendUint16(saved, unit)
	}
	return string(saved)
}

func (u user) write(name, content string) string {
	testkit.AllSucceed(u.t, os.WriteFile(filepath.Join(u.dir, name), []byte(content), 0o600))
	return name
}

const dishSchema = `{"type":"record","name":"Dish","fields":[{"name":"name","type":"string","default":"café"}]}`

func testSavedText(t *testing.T, b broker) {
	const lines = "日本\ncafé\nlast\n"
	for i, saved := range []string{
		strings.ReplaceAll(lines, "\n", "\r"), "日本\rcafé\r\nlast", inUTF16(lines, binary.LittleEndian),
		inUTF16(lines, binary.BigEndian),
	} {
		topic := fmt.Sprint("saved", i)
		b.run(0, saved, "produce", topic)
		b.prints(lines, "tail", topic)
	}

	b.ok("schemas", "add", "dishes", b.write("dish.avsc", inUTF16(dishSchema, binary.LittleEndian)))
	out, _ := b.run(0, "{\"name\":\"tea\"}\n  \t\n\u00a0\n{}\n", "produce", "dishes")
	testkit.WantLine(t, out, "Sent 2 messages", "left out 2 empty lines")
	b.ok("produce", "dishes", "-K", "=", "--file",
		b.write("one.json", inUTF16("\uFEFFk={\"name\":\"pie\"}\r\n", binary.LittleEndian)))
	b.prints("={\"name\":\"tea\"}\n={\"name\":\"café\"}\nk={\"name\":\"pie\"}\n", "tail", "dishes", "-K", "=")

	b.run(0, "a=1\n  \nb=2\n", "produce", "spaces", "-K", "=")
	b.run(0, "  \n", "produce", "spaces")
	b.prints("1\n2\n  \n", "tail", "spaces")
}

func testOtherCharsets(t *testing.T, b broker) {
	const hint = "--encoding windows-1252"
	file := b.write("dish.avsc", strings.ReplaceAll(dishSchema, "é", "\xe9"))
	b.fails(2, hint, "schemas", "add", "menu", file)
	b.ok("schemas", "add", "menu", file, "--encoding", "windows-1252")
	testkit.WantLine(t, b.ok("schemas", "show", "menu"), "café")
	b.fails(2, hint, "produce", "menu", "{\"name\":\"caf\xe9\"}")

	b.ok("schemas", "add", "words", "--type", "string")
	_, diagnostics := b.run(2, "tea\ncaf\xe9\n", "produce", "words")
	testkit.WantLine(t, diagnostics, "line 2", `the byte 0xE9 after "caf"`, hint)
	b.fails(2, hint, "produce", "words", "--file", b.write("word.txt", "caf\xe9"))
	b.run(0, "caf\xe9 \x80\n", "produce", "words", "--encoding", "cp1252")
	b.fails(2, "role", "tenants", "create", "charsets", "--admin", "andr\xe9")
	for path, body := range map[string]string{
		"/topics/persistent/public/default/words":       "{\"messages\":[{\"payload\":\"caf\xe9\"}]}",
		"/admin/v2/schemas/public/default/words/schema": "{\"type\":\"STRING\",\"properties\":{\"by\":\"andr\xe9\"}}",
	} {
		if status, answer := b.post(path, body); status != http.StatusBadRequest || !strings.Contains(answer, "0xE9") {
			t.Errorf("%s: %d %s", path, status, answer)
		}
	}
	b.prints("tea\ncafé €\n", "tail", "words")

	b.ok("schemas", "add", "latin",
		b.write("latin.json", `{"type":"STRING","schema":"","properties":{"__charset":"ISO-8859-1"}}`))
	b.ok("produce", "latin", "café")
	b.prints("café\n", "tail", "latin")
	b.prints("caf\xe9\n", "tail", "latin", "--raw")
}

func testHeaders(t *testing.T, b broker) {
	sent := []kgo.RecordHeader{{Key: "hop", Value: []byte("a")}, {Key: "id", Value: []byte{0, 0, 0xff, 1}},
		{Key: "hop", Value: []byte("b")}}
	record := &kgo.Record{Topic: "headers", Value: []byte("v"), Headers: sent}
	testkit.AllSucceed(t, b.kafkaClient(kgo.AllowAutoTopicCreation()).ProduceSync(t.Context(), record).FirstErr())
	testkit.WantLine(t, b.ok("tail", "headers", "-o", "json"), `"hop":"b","id":"AAD/AQ=="`,
		`"headers":[{"key":"hop","value":"a"},{"key":"id","value":"AAD/AQ==","encoding":"base64"},{"key":"hop","value":"b"}]`)
	testkit.WantLine(t, b.ok("tail", "headers", "-v"), `hop="a" hop="b" id="\x00\x00\xff\x01"`)

	b.ok("produce", "headers", "-p", "hop=c", "-p", "hop=d", "v")
	got := b.records("headers", 2)[1].Headers
	if !slices.EqualFunc(got, []string{"c", "d"}, func(h kgo.RecordHeader, want string) bool { return string(h.Value) == want }) {
		t.Errorf("Kafka's consumer has got the headers %q", got)
	}
}
