package manage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/sys/textfile"
)

// maxSchemaFile has room for the largest schema with every byte behind a backslash.
const maxSchemaFile = 8 << 20

const protobufNative = "PROTOBUF_NATIVE"

// schemaFile is a schema as a user gives it. Its Type is named as Pulsar does.
type schemaFile struct {
	adminclient.SubjectSchema
	properties map[string]string
	path       string
}

// schemaFlags say how to read a schemaFile.
type schemaFlags struct {
	kind       string
	references []string
	proto      protoFlags
	encoding   session.Encoding
}

func (f *schemaFlags) add(cmd *cobra.Command) {
	f.encoding.AddFlag(cmd)
	f.proto.add(cmd)
	cmd.Flags().StringArrayVar(&f.references, "reference", nil,
		"with --subject, a schema that this one imports, as `NAME=SUBJECT[@VERSION]`; may be repeated")
	cmd.Flags().StringVarP(&f.kind, "type", "t", "",
		"the schema's `TYPE`: avro, json, protobuf, protobuf-native, string, int64 and so on")
	session.CompleteWith(cmd, "type", "avro", "json", "protobuf", "protobuf-native", "string", "boolean", "int32",
		"int64", "float", "double")
}

// read takes the file from the second argument, if there is one.
func (f *schemaFlags) read(ctx context.Context, c session.Call) (file schemaFile, err error) {
	var path string
	var text []byte
	if len(c.Args) > 1 {
		path = c.Args[1]
		if text, err = c.ReadFile(ctx, path, maxSchemaFile); err != nil {
			return file, err
		}
		if text, err = textfile.ToUTF8(text, f.encoding.Charset); err != nil {
			return file, session.HintOfEncoding(fmt.Errorf("%s: %w", path, err))
		}
	}
	file = parseSchema(path, bytes.TrimSpace(textfile.Clean(text)))
	if kind := strings.ToUpper(strings.ReplaceAll(f.kind, "-", "_")); kind != "" {
		file.Type = kind
	}
	if file.Type == "" {
		return file, session.Fail(session.Usage, errors.New("the type of the schema is not known"),
			"Give --type, such as avro, json or string.")
	}
	for _, given := range f.references {
		r, err := parseReference(given)
		if err != nil {
			return file, err
		}
		file.References = slices.DeleteFunc(file.References, func(old adminclient.SchemaReference) bool { return old.Name == r.Name })
		file.References = append(file.References, r)
	}
	return file, nil
}

// parseSchema unwraps the answers of Pulsar's REST and of a schema registry. It leaves the type empty if the file does not show it.
func parseSchema(path string, text []byte) schemaFile {
	var wrapped struct {
		adminclient.SubjectSchema
		PulsarType string  `json:"type"`
		Text       *string `json:"schema"`
		Data       *string
		Properties map[string]string
	}
	if json.Unmarshal(text, &wrapped) != nil || cmp.Or(wrapped.Text, wrapped.Data) == nil {
		kind := map[string]string{".proto": protobufNative, ".avsc": "AVRO"}[strings.ToLower(filepath.Ext(path))]
		var keywords map[string]json.RawMessage
		if json.Unmarshal(text, &keywords) == nil && keywords["$schema"] != nil {
			kind = cmp.Or(kind, "JSON")
		}
		return schemaFile{SubjectSchema: adminclient.SubjectSchema{Type: kind, Schema: string(text)}, path: path}
	}
	file := schemaFile{wrapped.SubjectSchema, wrapped.Properties, path}
	if file.Type == "PROTOBUF" { // in Pulsar, that is the name of an older type
		file.Type = protobufNative
	}
	file.Type = cmp.Or(wrapped.PulsarType, file.Type, "AVRO") // a registry leaves out its default
	file.Schema = *cmp.Or(wrapped.Text, wrapped.Data)
	return file
}

func parseReference(given string) (adminclient.SchemaReference, error) {
	r := adminclient.SchemaReference{Version: adminclient.NewestVersion}
	r.Name, r.Subject, _ = strings.Cut(given, "=")
	if at := strings.LastIndexByte(r.Subject, '@'); at >= 0 {
		if version, err := strconv.ParseInt(r.Subject[at+1:], 10, 32); err == nil {
			r.Subject, r.Version = r.Subject[:at], version
		}
	}
	if r.Name == "" || r.Subject == "" {
		return r, session.Invalidf("--reference %q is not NAME=SUBJECT or NAME=SUBJECT@VERSION", given)
	}
	return r, nil
}

func (f *schemaFlags) forTopic(ctx context.Context, c session.Call, file schemaFile) (s adminclient.Schema, err error) {
	if len(file.References) > 0 {
		return s, session.Fail(session.Usage, errors.New("the schema refers to subjects, which the schema of a topic cannot do"),
			"Add it to the topic's subject with --subject TOPIC-value. The topic gets it from there.")
	}
	s = adminclient.Schema{Type: file.Type, Data: file.Schema, Properties: file.properties}
	if s.Type == protobufNative && !strings.HasPrefix(s.Data, "{") {
		s.Data, err = f.proto.compile(ctx, c, file.path, s.Data)
	}
	return s, err
}

func (f *schemaFlags) forSubject(file schemaFile) (adminclient.SubjectSchema, error) {
	if f.proto.message != "" || len(f.proto.folders) > 0 {
		return file.SubjectSchema,
			session.Invalidf("--message and --proto-path are for topics; a subject takes a whole file, and --reference")
	}
	if file.Type == protobufNative {
		file.Type = "PROTOBUF"
	}
	return file.SubjectSchema, nil
}

// ReadTopicSchema reads a file as geminga schemas add does. kind and message may be empty.
func ReadTopicSchema(ctx context.Context, s *session.Session, path, kind, message string) (adminclient.Schema, error) {
	f, c := schemaFlags{kind: kind, proto: protoFlags{message: message}}, session.Call{Session: s, Args: []string{"", path}}
	file, err := f.read(ctx, c)
	if err != nil {
		return adminclient.Schema{}, err
	}
	return f.forTopic(ctx, c, file)
}
