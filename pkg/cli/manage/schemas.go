package manage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/sys/textfile"
)

// maxSchemaFile has room for the largest schema with every byte behind a backslash.
const maxSchemaFile = 8 << 20

// Schemas returns the commands for schemas.
func Schemas(s *session.Session) *cobra.Command {
	add := schemaCommand(s, "add TOPIC [FILE]", "Add a version to a topic's schema", addSchema)
	add.Long = "Adds the definition in the file (- for standard input). A primitive type, such as string, needs no file.\n" +
		"Without --type, the file must end in .avsc or .proto, be in the format of pulsar-admin schemas upload,\n" +
		"or be the output of geminga schemas show -o json."
	add.Example = "  geminga schemas add orders order.avsc\n  geminga schemas add names --type string"
	return session.Group("schemas", "Show, add, check and delete the schemas of topics",
		s.AdminCommand("list TOPIC", "List the versions of a topic's schema", listSchemas),
		s.AdminCommand("show TOPIC [VERSION]", "Print the definition of the newest version, or of another", showSchema),
		add,
		schemaCommand(s, "check TOPIC [FILE]", "Check whether a new version is compatible, without adding it", checkSchema),
		s.Destructive(s.AdminCommand("delete TOPIC", "Delete all versions of a topic's schema", deleteSchema)))
}

func versions(ctx context.Context, c session.Call) (naming.TopicName, []adminclient.Schema, error) {
	topic, err := c.AnyTopic(c.Args[0])
	if err != nil {
		return topic, nil, err
	}
	all, err := c.Admin.Schemas(ctx, topic)
	return topic, all, err
}

func listSchemas(ctx context.Context, c session.Call) error {
	_, all, err := versions(ctx, c)
	if err != nil {
		return err
	}
	return c.Show(all, func() {
		var rows [][]string
		for _, v := range all {
			rows = append(rows, []string{
				fmt.Sprint(v.Version), v.Type, time.UnixMilli(v.Timestamp).Format(time.DateTime), units.RoughSize(int64(len(v.Data))),
			})
		}
		c.Table([]string{"VERSION", "TYPE", "ADDED", ">SIZE"}, rows, "The topic has no schema. geminga schemas add gives it one.")
	})
}

func showSchema(ctx context.Context, c session.Call) error {
	topic, err := c.AnyTopic(c.Args[0])
	if err != nil {
		return err
	}
	version := int64(adminclient.NewestVersion)
	if len(c.Args) > 1 {
		if version, err = strconv.ParseInt(c.Args[1], 10, 64); err != nil || version < 0 {
			return session.Invalidf("%q is not a version number: versions count from 0", c.Args[1])
		}
	}
	v, err := c.Admin.Schema(ctx, topic, version)
	if err != nil {
		return session.HintOn(session.NotFound, err, "geminga schemas list "+c.Args[0]+" shows the versions that exist.")
	}
	return c.Show(v, func() {
		var indented bytes.Buffer
		if json.Indent(&indented, []byte(v.Data), "", "  ") != nil {
			indented.WriteString(cmp.Or(v.Data, v.Type))
		}
		fmt.Fprintln(c.Out, strings.TrimSpace(indented.String()))
	})
}

func schemaCommand(
	s *session.Session, use, short string, run func(context.Context, session.Call, naming.TopicName, adminclient.Schema) error,
) *cobra.Command {
	var kind string
	var proto protoFlags
	var encoding session.Encoding
	cmd := s.AdminCommand(use, short, func(ctx context.Context, c session.Call) error {
		topic, err := c.AnyTopic(c.Args[0])
		if err != nil {
			return err
		}
		var path string
		var text []byte
		if len(c.Args) > 1 {
			path = c.Args[1]
			if text, err = c.ReadFile(ctx, path, maxSchemaFile); err != nil {
				return err
			}
			if text, err = textfile.ToUTF8(text, encoding.Charset); err != nil {
				return session.HintOfEncoding(fmt.Errorf("%s: %w", path, err))
			}
		}
		schema, err := parseSchema(kind, path, bytes.TrimSpace(textfile.Clean(text)))
		if err != nil {
			return session.Fail(session.Usage, err, "Give --type, such as avro, json or string.")
		}
		if schema.Type == "PROTOBUF_NATIVE" && !strings.HasPrefix(schema.Data, "{") {
			schema.Data, err = proto.compile(ctx, c, path, schema.Data)
			if err != nil {
				return err
			}
		}
		return session.HintOn(session.Conflict, run(ctx, c, topic, schema),
			"Give new and removed fields a default, or change the rule with geminga policies set "+c.Args[0]+" schema-compatibility.")
	})
	encoding.AddFlag(cmd)
	proto.add(cmd)
	cmd.Flags().StringVarP(&kind, "type", "t", "",
		"the schema's `TYPE`: avro, json, protobuf, protobuf-native, string, int64 and so on")
	session.CompleteWith(cmd, "type", "avro", "json", "protobuf", "protobuf-native", "string", "boolean", "int32",
		"int64", "float", "double")
	return cmd
}

func parseSchema(kind, path string, text []byte) (adminclient.Schema, error) {
	var file struct {
		Type         string
		Schema, Data *string
		Properties   map[string]string
	}
	kind = strings.ToUpper(strings.ReplaceAll(kind, "-", "_"))
	wrapped := json.Unmarshal(text, &file) == nil && cmp.Or(file.Schema, file.Data) != nil
	switch {
	case wrapped:
		return adminclient.Schema{
			Type: cmp.Or(kind, file.Type), Data: *cmp.Or(file.Schema, file.Data), Properties: file.Properties,
		}, nil
	case kind != "":
		return adminclient.Schema{Type: kind, Data: string(text)}, nil
	case strings.EqualFold(filepath.Ext(path), ".proto"):
		return adminclient.Schema{Type: "PROTOBUF_NATIVE", Data: string(text)}, nil
	case strings.EqualFold(filepath.Ext(path), ".avsc"):
		return adminclient.Schema{Type: "AVRO", Data: string(text)}, nil
	}
	return adminclient.Schema{}, errors.New("the type of the schema is not known")
}

func addSchema(ctx context.Context, c session.Call, topic naming.TopicName, schema adminclient.Schema) error {
	version, err := c.Admin.AddSchema(ctx, topic, schema)
	if err != nil {
		return err
	}
	// As in Pulsar a schema may come before its topic, and scripts rely on that. More often the name is mistyped.
	if _, err := c.Admin.Topic(ctx, topic); session.CodeOf(err) == session.NotFound {
		c.Warn(fmt.Sprintf("the topic %s does not exist, and gets this schema when it is created; geminga schemas delete %s removes it",
			session.Short(topic.String()), c.Args[0]))
	}
	done := fmt.Sprintf("The schema is version %d of %s.", version, session.Short(topic.String()))
	return c.Show(map[string]any{"done": done, "version": version}, func() { c.Out.Line("%s", done) })
}

func checkSchema(ctx context.Context, c session.Call, topic naming.TopicName, schema adminclient.Schema) error {
	strategy, err := c.Admin.CheckSchema(ctx, topic, schema)
	if err != nil {
		return err
	}
	return c.Done("The schema can be added to %s, whose strategy is %s.", session.Short(topic.String()), strategy)
}

func deleteSchema(ctx context.Context, c session.Call) error {
	topic, all, err := versions(ctx, c)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return session.Fail(session.NotFound, fmt.Errorf("%s has no schema", topic), "")
	}
	what := fmt.Sprintf("the schema of %s with %s", session.Short(topic.String()), units.Plural(len(all), "version"))
	err = c.Confirm(ctx, func() ([]string, error) {
		return []string{"This deletes " + what + ". Messages that were written with it can no longer be decoded by it."}, nil
	})
	if err == nil {
		err = c.Admin.DeleteSchema(ctx, topic)
	}
	if err != nil {
		return err
	}
	return c.Done("Deleted %s.", what)
}
