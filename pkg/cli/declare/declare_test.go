package declare

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/messaging/policy"
)

var update = flag.Bool("update", false, "write the JSON Schema of the manual")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// loadFiles returns what is wanted, and all errors as they are printed, without the folder.
func loadFiles(t *testing.T, files map[string]string) (*wanted, string) {
	dir := t.TempDir()
	for name, text := range files {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	var out strings.Builder
	stream := terminal.New(&out, false)
	s := session.New(session.Process{Out: stream, Err: stream, Getenv: func(string) string { return "" }})
	w, err := load(t.Context(), s, &options{paths: []string{dir}, applies: true})
	s.Report(err)
	return w, strings.ReplaceAll(out.String(), dir+"/", "")
}

func TestTheJSONSchemaIsPublishedAndFitsTheManual(t *testing.T) {
	const path = "../../../docs/reference/declaration.schema.json"
	if *update {
		must(t, os.WriteFile(path, jsonSchema(), 0o600))
	}
	if published, _ := os.ReadFile(path); !bytes.Equal(published, jsonSchema()) {
		t.Fatal("the JSON Schema is out of date: run make docs")
	}
	schema, err := jsonschema.NewCompiler().Compile(path)
	must(t, err)
	validate := func(text string) error {
		var v any
		must(t, yaml.Unmarshal([]byte(text), &v))
		return schema.Validate(v)
	}
	page, err := os.ReadFile("../../../docs/guides/declaring.md")
	must(t, err)
	for _, example := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch(page, -1) {
		must(t, validate(string(example[1])))
	}
	for _, bad := range []string{
		"topic: []", "topics: [{partitions: 1}]", "topics: [{name: a/b/c, policies: {max-topics: 1}}]",
		"topics: [{name: a/b/c, policies: {retention: {days: 1}}}]",
	} {
		if validate(bad) == nil {
			t.Errorf("the schema accepts %s", bad)
		}
	}
}

// A new policy needs no work in this package, as long as this passes.
func TestEveryPolicyIsReadAsItIsWritten(t *testing.T) {
	names := map[string]bool{}
	for _, k := range allKinds() {
		if names[k.name] || !regexp.MustCompile(`^[a-z-]+$`).MatchString(k.name) {
			t.Errorf("%s is no good name, or is used twice", k.name)
		}
		names[k.name] = true
		fields := map[string]any{}
		for _, part := range k.Parts {
			fields[part.Key] = map[policy.PartType]any{
				policy.TypeCount: 7, policy.TypeDuration: 7, policy.TypeSize: 7, policy.TypeSwitch: true, policy.TypeText: "x",
			}[part.Type]
			switch part.Type {
			case policy.TypeChoice:
				fields[part.Key] = part.Options[1].Value
			case policy.TypeSet:
				fields[part.Key] = []string{part.Options[1].Value}
			default:
			}
		}
		if _, ok := k.NewValue().(**policy.AutoTopicCreation); ok {
			fields["topicType"] = policy.Partitioned
		}
		sample := jsonOf(fields)
		if only, ok := fields[""]; ok {
			sample = jsonOf(only)
		} else if len(fields) == 0 {
			continue
		}
		stored, err := k.stored(sample)
		must(t, err)
		text, err := yaml.Marshal(k.write(stored))
		must(t, err)
		var root yaml.Node
		must(t, yaml.Unmarshal(text, &root))
		if again, err := k.parse(root.Content[0]); err != nil || !k.equal(again, stored) || strings.Contains(string(text), rawKey) {
			t.Errorf("%s: %s is written as %s, and read as %s, %v", k.name, stored, text, again, err)
		}
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const clean = "owner: a\ntopics:\n  - name: a/b/grüße\n    properties:\n      zip: 007\n      note: |\n        one\n        no\n" +
		"    policies: {retention: 7d}\n"
	want := items{
		"property zip": json.RawMessage(`"007"`), "property note": json.RawMessage(`"one\nno\n"`),
		retentionKey: json.RawMessage(`{"retentionTimeInMinutes":10080,"retentionSizeInMB":-1}`),
	}
	wide := func(order binary.AppendByteOrder, text string) string {
		var all []byte
		for _, unit := range utf16.Encode([]rune(text)) {
			all = order.AppendUint16(all, unit)
		}
		return string(all)
	}
	crlf := strings.ReplaceAll(clean, "\n", "\r\n")
	for name, text := range map[string]string{
		"clean": clean, "CRLF": crlf, "CR": strings.ReplaceAll(clean, "\n", "\r"), "mark": "\uFEFF" + crlf,
		"UTF-16LE": wide(binary.LittleEndian, "\uFEFF"+crlf), "UTF-16BE without a mark": wide(binary.BigEndian, clean),
		"no last line end": strings.TrimSpace(clean), "appended": "\uFEFF# first\r\n---\r\n\uFEFF" + crlf + "---\r\n",
		"merged": "x-week: &week {retention: {time: 1 week}}\n" + strings.Replace(clean, "{retention: 7d}", "{<<: *week}", 1),
	} {
		w, printed := loadFiles(t, map[string]string{"sub/A.YML": text, ".hidden/x.yaml": "[", "notes.txt": "["})
		if printed != "" || len(w.topics) != 1 {
			t.Fatalf("%s: %s", name, printed)
		}
		for topic, got := range w.topics {
			if topic.Local != "grüße" || !reflect.DeepEqual(got.items, want) {
				t.Errorf("%s: %s has %s", name, topic, got.items)
			}
		}
	}
}

func TestMistakesNameTheirLine(t *testing.T) {
	const topic = "topics:\n- name: a/b/c\n  "
	for text, want := range map[string]string{
		topic + "partition: 3":                            `f.yaml:4: unknown field "partition"`,
		topic + "partitions: 3\n  partitions: 4":          `f.yaml:5: "partitions" is already set in line 4`,
		topic + "partitions: 1,000":                       "f.yaml:4: partitions must be a whole number",
		topic + "partitions: -1":                          "f.yaml:4: partitions must be from 0",
		topic + "policies:\n    retention:":               "f.yaml:5: retention has no value",
		topic + "policies:\n    retention: 7":             `f.yaml:5: retention: "7" is not a duration`,
		topic + "policies:\n    retention: {days: 7}":     `f.yaml:5: retention: retention has no part "days"`,
		topic + "policies:\n    ttl: 1h":                  `f.yaml:5: unknown policy "ttl"`,
		topic + "policies:\n    max-topics: 1":            "f.yaml:5: a topic has no policy max-topics",
		topic + "policies: {persistence: {ensemble: 3}}":  `f.yaml:4: persistence: the field "ensemble" is not known`,
		topic + "grants:\n    app: [read]":                `f.yaml:5: a policy cannot have this value: "read" is no action`,
		topic + "grants:\n    app: produce, consume":      "f.yaml:5: app must be a list",
		topic + "grants:\n    “app”: [produce]":           "f.yaml:5: \"\\u201capp\\u201d\" has a typographic quote",
		topic + "configs: {segment.ms: 1}":                "f.yaml:3: a Kafka topic needs partitions",
		topic + "configs:\n    retention.ms: 7d":          "f.yaml:5: invalid config",
		topic + "schema: {file: missing.avsc}":            "f.yaml:4: open missing.avsc",
		topic + "\n- name: persistent://a/b/c":            "f.yaml:5: the topic a/b/c is already declared at f.yaml:3",
		topic + "\n\tpartitions: 1":                       "line 5 has a tab",
		topic + "properties: {a: gr\xfc\xdfe}":            "f.yaml: the text is not valid UTF-8: it has the byte 0xFC after",
		topic + "properties: &a {<<: *a}":                 "f.yaml:4: what << merges must be a mapping",
		topic + "properties: {a: !env A}":                 "f.yaml:4: the tag !env is not supported",
		"topics: [{name: orders}]":                        "f.yaml:2: write the topic",
		"topics: [{name: 'non-persistent://a/b/c'}]":      "cannot be declared",
		"topics: [{partitions: 1}]":                       "f.yaml:2: an entry of topics needs the field name",
		"---\nowner: b":                                   "f.yaml:3: the owner is b here, and a at f.yaml:1",
		"users: [{name: u, password: secret}]":            `f.yaml:2: unknown field "password"`,
		"acls: [{role: r, deny: [read], topic: 'a/b/*'}]": "f.yaml:2: \"a/b/*\" would be taken literally",
		"acls: [{role: r, allow: [read]}]":                "f.yaml:2: an ACL needs exactly one of",
		"quotas: [{produce: 1MB}]":                        "f.yaml:2: invalid quota",

		topic + "configs: {retention.ms: 1}\n  policies: {retention: 1d}": "f.yaml:4: retention.ms and the policy retention are the same",
	} {
		if _, printed := loadFiles(t, map[string]string{"f.yaml": "owner: a\n" + text}); !strings.Contains(printed, want) {
			t.Errorf("%s\ngives %s\nwant %s", text, printed, want)
		}
	}
	for text, want := range map[string]string{
		"# nothing\n": "the files are empty", "topics: []": "the files have no owner", "```yaml\n": "f.yaml:1: this is not valid YAML",
		"owner:\u00a0a\ntopics: []": "line 1 has a tab or a no-break space",
	} {
		if _, printed := loadFiles(t, map[string]string{"f.yaml": text}); !strings.Contains(printed, want) {
			t.Errorf("%s gives %s", text, printed)
		}
	}
}
