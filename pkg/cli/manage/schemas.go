package manage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmezard/go-difflib/difflib"
	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/schemas/protofile"
)

// Schemas returns the commands for schemas.
func Schemas(s *session.Session) *cobra.Command {
	add := proposalCommand(s, "add TOPIC [FILE]", "Add a version to a topic's schema or to a subject", addSchema, addToSubject)
	add.Long = "Adds the definition in the file (- for standard input). A primitive type, such as string, needs no file.\n" +
		"Without --type, the file must end in .avsc or .proto, be in the format of pulsar-admin schemas upload,\n" +
		"be saved from a schema registry's /versions/latest, or be the output of geminga schemas show -o json."
	add.Example = "  geminga schemas add orders order.avsc\n  geminga schemas add names --type string\n" +
		"  geminga schemas add --subject orders-value order.proto --reference money.proto=shop/money.proto"
	return session.Group("schemas", "Show, add, check and delete the schemas of topics and the subjects of the registry",
		s.AdminCommand("subjects [TEXT]", "List the subjects of the schema registry, or those that contain a text", listSubjects),
		readingCommand(s, "list TOPIC", "List the versions of a topic's schema or of a subject", listSchemas),
		readingCommand(s, "show TOPIC [VERSION]", "Print the definition of the newest version, or of another", showSchema),
		readingCommand(s, "diff TOPIC [VERSION] [VERSION]", "Show what a version has changed, or how two versions differ", diffSchemas),
		add,
		proposalCommand(s, "check TOPIC [FILE]", "Check whether a new version is compatible, without adding it",
			checkSchema, checkWithSubject),
		s.AdminCommand("level SUBJECT [LEVEL]", "Show or set the compatibility level of a subject", subjectLevel),
		s.Destructive(schemaCommand(s, "delete TOPIC", "Delete all versions of a topic's schema or of a subject", deleteSchema)))
}

// schemaRun is a command on the subject, or on the topic in the first argument if subject is empty.
type schemaRun func(ctx context.Context, c session.Call, subject string) error

func schemaCommand(s *session.Session, use, short string, run schemaRun) *cobra.Command {
	var isSubject bool
	cmd := s.AdminCommand(use, short, func(ctx context.Context, c session.Call) error {
		if isSubject {
			return run(ctx, c, c.Args[0])
		}
		return run(ctx, c, "")
	})
	cmd.Flags().BoolVar(&isSubject, "subject", false, "the first argument is a subject of the schema registry, not a topic")
	return cmd
}

// readingCommand turns to the subject of a topic that has no versions of its own, as with a JSON Schema.
func readingCommand(s *session.Session, use, short string, run schemaRun) *cobra.Command {
	return schemaCommand(s, use, short, func(ctx context.Context, c session.Call, subject string) error {
		if subject != "" {
			return run(ctx, c, subject)
		}
		topic, err := c.AnyTopic(c.Args[0])
		if err != nil {
			return err
		}
		if _, err = c.Admin.Schema(ctx, topic, adminclient.NewestVersion); adminclient.IsNotFound(err) {
			subject, err = valueSubject(ctx, c, topic)
		}
		if err != nil {
			return err
		}
		if subject != "" {
			c.Warn("the topic has no schema for Pulsar's clients, so this is its subject " + subject)
		}
		return run(ctx, c, subject)
	})
}

func versions(ctx context.Context, c session.Call) (naming.TopicName, []adminclient.Schema, error) {
	topic, err := c.AnyTopic(c.Args[0])
	if err != nil {
		return topic, nil, err
	}
	all, err := c.Admin.Schemas(ctx, topic)
	return topic, all, err
}

func listSchemas(ctx context.Context, c session.Call, subject string) error {
	if subject != "" {
		return listSubjectVersions(ctx, c, subject)
	}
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

// versionArguments parses the arguments behind the first.
func versionArguments(c session.Call) (numbers []int64, _ error) {
	for _, given := range c.Args[1:] {
		number, err := strconv.ParseInt(given, 10, 64)
		if err != nil || number < 0 {
			return nil, session.Invalidf("%q is not a version number: those of a topic count from 0, those of a subject from 1", given)
		}
		numbers = append(numbers, number)
	}
	return numbers, nil
}

// definitionOf returns a version as the broker has sent it, and its text in lines.
func definitionOf(ctx context.Context, c session.Call, subject string, version int64) (answer any, text string, _ error) {
	if subject != "" {
		v, err := c.Admin.SubjectVersion(ctx, subject, version)
		return v, indented(v.Schema), session.HintOn(session.NotFound, err, subjectsHint)
	}
	topic, err := c.AnyTopic(c.Args[0])
	if err != nil {
		return nil, "", err
	}
	v, err := c.Admin.Schema(ctx, topic, version)
	return v, indented(cmp.Or(v.Data, v.Type)),
		session.HintOn(session.NotFound, err, "geminga schemas list "+c.Args[0]+" shows the versions that exist.")
}

func indented(text string) string {
	var out bytes.Buffer
	if json.Indent(&out, []byte(text), "", "  ") != nil {
		out.WriteString(text)
	}
	return strings.TrimSpace(out.String())
}

func showSchema(ctx context.Context, c session.Call, subject string) error {
	numbers, err := versionArguments(c)
	if err != nil {
		return err
	}
	answer, text, err := definitionOf(ctx, c, subject, append(numbers, adminclient.NewestVersion)[0])
	if err != nil {
		return err
	}
	return c.Show(answer, func() { fmt.Fprintln(c.Out, text) })
}

func diffSchemas(ctx context.Context, c session.Call, subject string) error {
	numbers, err := versionArguments(c)
	if err == nil && len(numbers) < 2 {
		numbers, err = withPredecessor(ctx, c, subject, numbers)
	}
	if err != nil {
		return err
	}
	var lines [2][]string
	for i, number := range numbers {
		answer, text, err := definitionOf(ctx, c, subject, number)
		if err != nil {
			return err
		}
		lines[i] = difflib.SplitLines(comparableText(answer, text))
	}
	diff, err := difflib.GetUnifiedDiffString(difflib.UnifiedDiff{
		A: lines[0], FromFile: fmt.Sprint("version ", numbers[0]), B: lines[1], ToFile: fmt.Sprint("version ", numbers[1]), Context: 3,
	})
	if err != nil {
		return err
	}
	return c.Show(map[string]any{"from": numbers[0], "to": numbers[1], "diff": diff}, func() {
		fmt.Fprint(c.Out, cmp.Or(diff, "The definitions are the same.\n"))
	})
}

// comparableText adds the references of a subject's version, and turns a topic's Protobuf descriptor into the text of its file.
func comparableText(answer any, text string) string {
	switch v := answer.(type) {
	case adminclient.SubjectVersion:
		lines := []string{text}
		for _, r := range v.References {
			lines = append(lines, fmt.Sprintf("reference %s=%s@%d", r.Name, r.Subject, r.Version))
		}
		return strings.Join(lines, "\n")
	case adminclient.Schema:
		if file, _, err := protofile.FromNative([]byte(v.Data)); err == nil {
			source, _ := file.Text() // if it cannot be printed, the descriptors are compared
			return cmp.Or(source, text)
		}
	}
	return text
}

// withPredecessor returns the version before the given one, and that one. If none is given, it takes the newest.
func withPredecessor(ctx context.Context, c session.Call, subject string, given []int64) (numbers []int64, err error) {
	if subject != "" {
		numbers, err = c.Admin.SubjectVersions(ctx, subject)
	} else {
		var all []adminclient.Schema
		_, all, err = versions(ctx, c)
		for _, v := range all {
			numbers = append(numbers, v.Version)
		}
	}
	if err != nil {
		return nil, err
	}
	slices.Sort(numbers)
	at := len(numbers) - 1
	if len(given) > 0 {
		at = slices.Index(numbers, given[0])
	}
	if at < 1 {
		return nil, session.Fail(session.NotFound, fmt.Errorf("%s has no such version, or none before it", c.Args[0]),
			"geminga schemas list shows the versions that exist.")
	}
	return numbers[at-1 : at+1], nil
}

// proposalCommand returns a command that reads a new version from a file.
func proposalCommand(
	s *session.Session, use, short string,
	onTopic func(context.Context, session.Call, naming.TopicName, adminclient.Schema) error,
	onSubject func(context.Context, session.Call, string, adminclient.SubjectSchema) error,
) *cobra.Command {
	var flags schemaFlags
	cmd := schemaCommand(s, use, short, func(ctx context.Context, c session.Call, subject string) error {
		file, err := flags.read(ctx, c)
		if err != nil {
			return err
		}
		if subject != "" {
			schema, err := flags.forSubject(file)
			if err != nil {
				return err
			}
			return session.HintOn(session.Conflict, onSubject(ctx, c, subject, schema),
				"Change the schema, or the rule with geminga schemas level "+subject+" LEVEL.")
		}
		topic, err := c.AnyTopic(c.Args[0])
		if err != nil {
			return err
		}
		schema, err := flags.forTopic(ctx, c, file)
		if err != nil {
			return err
		}
		hint := "Give new and removed fields a default, or change the rule with geminga policies set " + c.Args[0] +
			" schema-compatibility."
		if err = onTopic(ctx, c, topic, schema); err != nil && strings.Contains(err.Error(), "the level is") {
			hint = "Change the schema, or the subject's rule with geminga schemas level."
		}
		return session.HintOn(session.Conflict, err, hint)
	})
	flags.add(cmd)
	return cmd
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

func deleteSchema(ctx context.Context, c session.Call, subject string) error {
	if subject != "" {
		return deleteSubject(ctx, c, subject)
	}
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
