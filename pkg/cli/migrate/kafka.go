package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"geminga/pkg/cli/contexts"
	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/migration/kafkamove"
	"geminga/pkg/migration/registrycopy"
)

const (
	kafkaScheme = "kafka://"
	maxStreams  = 64
)

// The flags that only one kind of source has.
var (
	kafkaFlagNames  = []string{"to", "from-registry", "to-registry", "exclude", "skip", "streams"}
	pulsarFlagNames = []string{"link-to-geminga", "link-to-pulsar", "no-wait"}
)

// kafkaMove is one run of a command whose source is a Kafka.
type kafkaMove struct {
	*move
	to, fromRegistry, toRegistry string
	exclude, skip                []string
	streams                      int

	job *kafkamove.Job
}

func (m *kafkaMove) addFlags(f *pflag.FlagSet) {
	f.StringVar(&m.to, "to", "", "from Kafka: Geminga's Kafka listener, a `CLUSTER` as for --from")
	f.StringVar(&m.fromRegistry, "from-registry", "", "from Kafka: the `URL` of its schema registry, as in schema.registry.url")
	f.StringVar(&m.toRegistry, "to-registry", "", "from Kafka: the `URL` of Geminga's schema registry")
	f.StringSliceVar(&m.exclude, "exclude", nil, "from Kafka: leave out the topics that match a `PATTERN`, such as 'tmp-*'")
	f.StringSliceVar(&m.skip, "skip", nil, "from Kafka: leave out a `PART`: acls, quotas or schemas")
	f.IntVar(&m.streams, "streams", 4, "from Kafka: copy and compare over `N` sets of connections")
}

// isKafka tells a Kafka from a Pulsar by the value of --from.
func isKafka(name string) bool {
	if strings.Contains(name, "://") {
		return strings.HasPrefix(name, kafkaScheme)
	}
	p, _ := contexts.ReadProperties(name) // it may be the name of a context
	return p["bootstrap.servers"] != "" || strings.HasSuffix(name, ".properties") && p != nil && p["webserviceurl"] == ""
}

// serve makes a command call run if its source is a Kafka. explain adds an exit code and a hint to an error.
func (m *kafkaMove) serve(cmd *cobra.Command, run func(context.Context) error, explain func(error) error) {
	forPulsar := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		kafka, source, foreign := isKafka(m.from) || m.to != "" || forPulsar == nil, "Kafka", kafkaFlagNames
		if kafka {
			source, foreign = "Pulsar", pulsarFlagNames
		}
		if i := slices.IndexFunc(foreign, cmd.Flags().Changed); i >= 0 {
			return session.Invalidf("--%s is only for a move from %s", foreign[i], source)
		}
		if !kafka {
			return forPulsar(cmd, args)
		}
		if err := m.open(args); err != nil {
			return session.Invalid(err)
		}
		defer m.job.Close()
		return explain(run(cmd.Context()))
	}
}

func (m *kafkaMove) open(topics []string) (err error) {
	for _, part := range m.skip {
		if !slices.Contains([]string{kafkamove.ACLs, kafkamove.Quotas, kafkamove.Schemas}, part) {
			return fmt.Errorf("--skip takes acls, quotas and schemas, and not %q", part)
		}
	}
	if m.streams < 1 || m.streams > maxStreams || m.pause <= 0 {
		return fmt.Errorf("--streams must be from 1 to %d, and --pause above 0", maxStreams)
	}
	from, fromErr := kafkaConfig("--from", m.from, m.fromRegistry)
	to, toErr := kafkaConfig("--to", m.to, m.toRegistry)
	if err := cmp.Or(fromErr, toErr); err != nil {
		return err
	}
	if m.toRegistry != "" && from.RegistryURL == "" {
		return errors.New("--to-registry needs --from-registry")
	}
	m.job, err = kafkamove.New(kafkamove.Options{
		Kafka: from, Geminga: to, Only: topics, Exclude: m.exclude, Skip: m.skip, AcceptGaps: m.acceptGaps, Streams: m.streams,
		Pause: m.pause, Patience: m.patience,
		Say: func(f migration.Finding) { m.Err.Line("%s: %s", f.Level, terminal.Escape(f.String(), "")) },
	})
	return err
}

func kafkaConfig(flag, name, registry string) (c kafkaclient.Config, err error) {
	const forms = "kafka://HOST:PORT, or a client.properties with bootstrap.servers"
	p := kafkaclient.Properties{"bootstrap.servers": strings.TrimSuffix(name, "/")}
	switch {
	case strings.HasPrefix(name, kafkaScheme) && !strings.Contains(name, "@"):
	case name == "" || strings.Contains(name, "://"):
		return c, fmt.Errorf("in a move from Kafka, %s must be %s", flag, forms)
	default:
		p, err = contexts.ReadProperties(name)
	}
	if err != nil {
		return c, fmt.Errorf("%s must be %s: %w", flag, forms, err)
	}
	p["schema.registry.url"] = cmp.Or(registry, p["schema.registry.url"])
	c, err = p.Config()
	if err != nil {
		return c, fmt.Errorf("%s: %w", name, err)
	}
	return c, nil
}

func explainKafka(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
	case errors.Is(err, migration.ErrBlocked):
		return session.Fail(session.Conflict, err, "geminga migrate status -o json names all findings.")
	case errors.Is(err, migration.ErrStalled):
		return session.Fail(session.Unreachable, err,
			"Records arrive only while copy or switch runs. Run the command again; --patience waits longer.")
	case errors.Is(err, kafkamove.ErrNoSuch):
		return session.Fail(session.NotFound, err, "geminga migrate plan without names lists the topics.")
	case errors.Is(err, migration.ErrNoMove):
		return session.Fail(session.NotFound, err, "geminga migrate copy begins a migration. To repeat one that was rolled back, "+
			"first delete its topics on Geminga. If a rollback was interrupted, run rollback again.")
	case kafkaclient.Denied(err), errors.Is(err, registrycopy.ErrDenied):
		return session.Fail(session.Denied, err, "A move must read and describe everything on Kafka, and needs a superuser on Geminga.")
	case errors.Is(err, kafkaclient.ErrUnreachable), errors.Is(err, registrycopy.ErrUnreachable):
		return session.Fail(session.Unreachable, err, "Check the address and security.protocol, and run the command again.")
	}
	return err
}

func (m *kafkaMove) busy() (stop func()) {
	return m.Err.Progress(func() string {
		what, done, all := m.job.Doing()
		if all == 0 {
			return what
		}
		return fmt.Sprintf("%s %s %s of %s", what, terminal.Bar(done, all), units.Count(done), units.Count(all))
	})
}

func (m *kafkaMove) plan(ctx context.Context) error {
	stop := m.busy()
	plan, err := m.job.Plan(ctx)
	stop()
	if err != nil {
		return err
	}
	if err := m.Show(plan, func() { printKafkaPlan(m.Out, plan) }); err != nil {
		return err
	}
	if n := len(plan.Findings.Of(migration.Blocker)); n > 0 {
		return session.Fail(session.Conflict, fmt.Errorf("the plan has %s", units.Plural(n, "blocker")), "")
	}
	return nil
}

func (m *kafkaMove) copy(ctx context.Context) error {
	if !m.follow {
		return m.showStatus(ctx, m.job.Copy)
	}
	stop := m.busy()
	err := m.job.Follow(ctx, func() {
		m.Err.Line("The backlog has arrived: consumers can switch. The copy goes on until the move ends, or you press Ctrl-C.")
	})
	stop()
	if errors.Is(err, migration.ErrNoMove) {
		return m.Done("The move has ended.")
	}
	return err
}

func (m *kafkaMove) status(ctx context.Context) error {
	return m.showStatus(ctx, func(ctx context.Context) (kafkamove.Status, error) {
		return m.job.Await(ctx, func(s kafkamove.Status) bool {
			return map[string]bool{"": true, "consumers": s.SwitchConsumers, "producers": s.SwitchProducers, "finish": s.Finish}[m.waitFor]
		})
	})
}

func (m *kafkaMove) showStatus(ctx context.Context, step func(context.Context) (kafkamove.Status, error)) error {
	stop := m.busy()
	status, err := step(ctx)
	stop()
	if err != nil {
		return err
	}
	return m.Show(status, func() { printKafkaStatus(m.Out, status) })
}

func (m *kafkaMove) verify(ctx context.Context) error {
	stop, began := m.busy(), time.Now()
	report, err := m.job.Verify(ctx)
	stop()
	if err != nil {
		return err
	}
	if err := m.Show(report, func() { printKafkaReport(m.Out, report, time.Since(began)) }); err != nil || report.Complete {
		return err
	}
	if len(report.Findings.Of(migration.Blocker, migration.Gap)) == 0 {
		return session.Fail(session.Conflict, errors.New("not everything has arrived yet"), "Verify again while copy --follow runs.")
	}
	return session.Fail(session.Conflict, errors.New("the move has gaps"),
		"Do not switch Kafka off. Before its switch, you can delete a topic on Geminga and copy it again.")
}

// confirmed runs a step that returns what to say.
func (m *kafkaMove) confirmed(ctx context.Context, warning string, step func() (string, error)) error {
	if err := m.Confirm(ctx, func() ([]string, error) { return []string{warning}, nil }); err != nil {
		return err
	}
	stop := m.busy()
	result, err := step()
	stop()
	if err != nil {
		return err
	}
	return m.Done("%s", result)
}

func (m *kafkaMove) switchTopics(ctx context.Context) error {
	const warning = "This ends the copy. What Kafka gets afterwards does not reach Geminga. Until finish, rollback can return to Kafka."
	return m.confirmed(ctx, warning, func() (string, error) {
		n, err := m.job.Switch(ctx, m.force)
		return fmt.Sprintf("Switched %s. Producers can write to Geminga.", units.Plural(n, "topic")), err
	})
}

const endWarning = "Retention and compaction then apply on Geminga. The copy cannot be resumed, and no rollback is possible."

func (m *kafkaMove) finish(ctx context.Context) error {
	if m.force {
		return m.confirmed(ctx, "Nothing is compared, and Geminga's topics take producers. "+endWarning, func() (string, error) {
			n, err := m.job.ForceFinish(ctx)
			return fmt.Sprintf("Finished the move of %s. Geminga keeps what was copied.", units.Plural(n, "topic")), err
		})
	}
	return m.confirmed(ctx, endWarning, func() (string, error) {
		r, err := m.job.Finish(ctx)
		result := fmt.Sprintf("Finished the move of %s. ", units.Plural(r.Topics, "topic"))
		if !r.Complete {
			return result + "Accepted gaps: " + r.Findings.Of(migration.Gap).String(), err
		}
		return result + kafkaVerdict(r), err
	})
}

func (m *kafkaMove) cancel(ctx context.Context) error {
	warning := "This ends the copy. Consumers on Geminga get no more records, and producers there are refused."
	if m.force {
		warning += " Kafka does not get the records that switched topics have got since, unless you run rollback."
	}
	return m.confirmed(ctx, warning, func() (string, error) {
		n, err := m.job.Cancel(ctx, m.force)
		return fmt.Sprintf("Cancelled the move of %s. Geminga keeps what was copied, and refuses producers; copy resumes the move.",
			units.Plural(n, "topic")), err
	})
}

func (m *kafkaMove) rollback(ctx context.Context) error {
	const warning = "Geminga will refuse the topics' producers. This writes records, schemas and the groups' offsets to Kafka."
	if err := m.Confirm(ctx, func() ([]string, error) { return []string{warning}, nil }); err != nil {
		return err
	}
	stop := m.busy()
	report, err := m.job.Rollback(ctx, m.force)
	stop()
	if err != nil {
		return err
	}
	return m.Show(report, func() { printRollback(m.Out, report) })
}

// explainRollback gives the hints that differ from those of the other commands.
func explainRollback(err error) error {
	switch {
	case errors.Is(err, migration.ErrBlocked):
		return session.Fail(session.Conflict, err, "Geminga keeps all records. Remove the cause, and run rollback again. "+
			"If the cause is listed as a gap, --accept-gaps ignores it.")
	case errors.Is(err, migration.ErrStalled):
		return session.Fail(session.Unreachable, err, "Run rollback again. --patience waits longer, and --force waits for no group.")
	case errors.Is(err, migration.ErrNoMove):
		return session.Fail(session.NotFound, err, "A rollback is possible between copy and finish.")
	case kafkaclient.Denied(err), errors.Is(err, registrycopy.ErrDenied):
		return session.Fail(session.Denied, err, "On Kafka, a rollback needs Write on the topics, Read on the groups, and the right to "+
			"import schemas. A denial for User:* applies to it too.")
	}
	return explainKafka(err)
}
