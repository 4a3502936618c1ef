package manage

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
)

const subjectsHint = "geminga schemas subjects lists the subjects, and geminga schemas list --subject NAME the versions of one."

func listSubjects(ctx context.Context, c session.Call) error {
	all, err := c.Admin.Subjects(ctx, url.Values{"search": c.Args})
	if err != nil {
		return err
	}
	return c.Show(all, func() {
		var rows [][]string
		for _, s := range all {
			rows = append(rows, []string{s.Subject, s.Type, fmt.Sprint(len(s.Versions)), s.Level, session.Short(s.Topic)})
		}
		c.Table([]string{"SUBJECT", "TYPE", ">VERSIONS", "LEVEL", "TOPIC"}, rows,
			"There are no such subjects. geminga schemas add --subject adds one.")
	})
}

// valueSubject returns the subject of a topic's values, or "". Pulsar and older brokers have no subjects to ask for.
func valueSubject(ctx context.Context, c session.Call, topic naming.TopicName) (string, error) {
	all, err := c.Admin.Subjects(ctx, url.Values{"topic": {topic.String()}})
	if adminclient.IsNotFound(err) {
		return "", nil
	}
	for _, s := range all {
		if strings.HasSuffix(s.Subject, "-value") {
			return s.Subject, nil
		}
	}
	return "", err
}

func listSubjectVersions(ctx context.Context, c session.Call, subject string) error {
	numbers, err := c.Admin.SubjectVersions(ctx, subject)
	all := make([]adminclient.SubjectVersion, len(numbers))
	for i := 0; i < len(all) && err == nil; i++ {
		all[i], err = c.Admin.SubjectVersion(ctx, subject, numbers[i])
	}
	if err != nil {
		return session.HintOn(session.NotFound, err, subjectsHint)
	}
	return c.Show(all, func() {
		var rows [][]string
		for _, v := range all {
			var references []string
			for _, r := range v.References {
				references = append(references, fmt.Sprintf("%s=%s@%d", r.Name, r.Subject, r.Version))
			}
			rows = append(rows, []string{
				fmt.Sprint(v.Version), cmp.Or(v.Type, "AVRO"), fmt.Sprint(v.ID), units.RoughSize(int64(len(v.Schema))),
				strings.Join(references, " "),
			})
		}
		c.Table([]string{"VERSION", "TYPE", "ID", ">SIZE", "REFERENCES"}, rows, "")
	})
}

func subjectLevel(ctx context.Context, c session.Call) error {
	subject := c.Args[0]
	if len(c.Args) > 1 {
		level := strings.ToUpper(strings.ReplaceAll(c.Args[1], "-", "_"))
		if err := c.Admin.SetSubjectLevel(ctx, subject, level); err != nil {
			return err
		}
		return c.Done("The level of %s is %s.", subject, level)
	}
	found, err := c.Admin.Subjects(ctx, url.Values{"subject": {subject}})
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return session.Fail(session.NotFound, fmt.Errorf("there is no subject %q that this role may read", subject), subjectsHint)
	}
	return c.Show(found[0], func() { c.Out.Line("%s", found[0].Level) })
}

func addToSubject(ctx context.Context, c session.Call, subject string, schema adminclient.SubjectSchema) error {
	v, err := c.Admin.RegisterSchema(ctx, subject, schema)
	if err != nil {
		return err
	}
	done := fmt.Sprintf("The schema is version %d of the subject %s, with the id %d.", v.Version, subject, v.ID)
	return c.Show(map[string]any{"done": done, "version": v.Version, "id": v.ID}, func() { c.Out.Line("%s", done) })
}

func checkWithSubject(ctx context.Context, c session.Call, subject string, schema adminclient.SubjectSchema) error {
	if err := c.Admin.CheckSubjectSchema(ctx, subject, schema); err != nil {
		return err
	}
	return c.Done("The schema can be added to the subject %s.", subject)
}

func deleteSubject(ctx context.Context, c session.Call, subject string) error {
	numbers, err := c.Admin.SubjectVersions(ctx, subject)
	if err != nil {
		return session.HintOn(session.NotFound, err, subjectsHint)
	}
	what := fmt.Sprintf("the subject %s with %s", subject, units.Plural(len(numbers), "version"))
	err = c.Confirm(ctx, func() ([]string, error) {
		return []string{"This deletes " + what + ". Clients can still read its schemas by their ids."}, nil
	})
	if err == nil {
		err = c.Admin.DeleteSubject(ctx, subject)
	}
	if err != nil {
		return err
	}
	return c.Done("Deleted %s.", what)
}
