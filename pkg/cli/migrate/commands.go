package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/migration"
	"geminga/pkg/migration/pulsarmove"
)

// move is one run of a command, with its flags.
type move struct {
	*session.Session
	from, toGeminga, toPulsar string
	pause, patience           time.Duration
	acceptGaps, force         bool
	follow, noWait            bool
	waitFor                   string

	job    *pulsarmove.Job
	latest atomic.Pointer[pulsarmove.Progress] // for the line of progress
}

// Command returns migrate with its commands.
func Command(s *session.Session) *cobra.Command {
	m := &move{Session: s, pause: 2 * time.Second, patience: 2 * time.Minute}
	plan := m.command("plan", "Show what would be copied, and which features Geminga lacks; changes nothing", m.plan)
	plan.Long = "Reads both clusters, and says what would be copied, and what is in use on the old one that Geminga lacks.\n" +
		"It ends with code 6 if the move cannot begin."
	copyAll := m.command("copy", "Copy everything, and wait until the backlog has arrived", m.copy)
	copyAll.Flags().BoolVar(&m.follow, "follow", false,
		"keep copying new topics, messages and subscription positions until the migration ends")
	copyAll.Flags().BoolVar(&m.noWait, "no-wait", false, "end once the clusters are linked")
	copyAll.MarkFlagsMutuallyExclusive("follow", "no-wait")
	for _, cmd := range []*cobra.Command{plan, copyAll} {
		cmd.Flags().StringVar(&m.toGeminga, "link-to-geminga", "", "how Pulsar's brokers reach Geminga: a `CLUSTER` as for --from")
		cmd.Flags().StringVar(&m.toPulsar, "link-to-pulsar", "", "how Geminga's brokers reach Pulsar: a `CLUSTER` as for --from")
	}
	status := m.command("status", "Show the progress, and whether clients can switch", m.status)
	status.Flags().Var(session.Choice(&m.waitFor, "consumers", "producers", "finish"), "wait-for",
		"wait until a `STEP` is safe: consumers, producers or finish")
	session.CompleteWith(status, "wait-for", "consumers", "producers", "finish")
	verify := m.command("verify", "Read both sides, and name each message that consumers on Geminga would not get", m.verify)
	verify.Long = "Reads every topic on both sides, and compares the messages and the positions of the subscriptions.\n" +
		"A verification from Pulsar resumes after an interruption. It ends with code 6 unless Geminga has everything."
	finish := m.command("finish", "Verify, and end the move once all clients are on Geminga", m.finish)
	cancel := m.command("cancel", "Cancel the migration while all clients are still on the old cluster", m.cancel)
	switchTopics := &cobra.Command{
		Use: "switch [TOPIC...]", Short: "From Kafka: copy the last records, and let the topics take producers",
		Args: cobra.ArbitraryArgs, ValidArgsFunction: cobra.NoFileCompletions,
	}
	s.Destructive(switchTopics).Flags().BoolVar(&m.force, "force", false, "do it even if groups still have members on Kafka")
	rollback := &cobra.Command{
		Use: "rollback [TOPIC...]", Short: "From Kafka: stop the producers here, and return the new records and offsets to Kafka",
		Args: cobra.ArbitraryArgs, ValidArgsFunction: cobra.NoFileCompletions,
	}
	s.Destructive(rollback).Flags().BoolVar(&m.force, "force", false, "do it even if groups still have members on Geminga")
	for _, cmd := range []*cobra.Command{finish, cancel} {
		s.Destructive(cmd).Flags().BoolVar(&m.force, "force", false,
			"do it even if clients are connected, or messages are still in transit")
	}
	for _, cmd := range []*cobra.Command{copyAll, status, switchTopics, finish, rollback} {
		cmd.Flags().BoolVar(&m.acceptGaps, "accept-gaps", false, "treat the migration as safe even though Geminga may lack messages")
	}
	k := &kafkaMove{move: m}
	for cmd, run := range map[*cobra.Command]func(context.Context) error{
		plan: k.plan, copyAll: k.copy, status: k.status, verify: k.verify, switchTopics: k.switchTopics, finish: k.finish,
		cancel: k.cancel,
	} {
		k.serve(cmd, run, explainKafka)
	}
	k.serve(rollback, k.rollback, explainRollback)
	group := session.Group("migrate", "Move from a running Pulsar or Kafka, with messages and consumers' positions",
		plan, copyAll, status, verify, switchTopics, finish, cancel, rollback)
	group.Long = "Moves a running Pulsar or Kafka to this cluster while its clients run. The arguments choose Pulsar's\n" +
		"tenants and namespaces, or patterns of Kafka's topics.\nEach command can be interrupted and repeated, and needs a superuser."
	group.Example = "  geminga migrate plan --from http://pulsar:8080\n" +
		"  geminga migrate copy --from http://pulsar:8080 acme/shop\n" +
		"  geminga migrate copy --from client.properties --to kafka://geminga:9092 'orders.*'"
	f := group.PersistentFlags()
	f.StringVar(&m.from, "from", "",
		"the `CLUSTER` to leave: Pulsar's admin URL, client.conf or context; kafka://HOST:PORT or a client.properties")
	k.addFlags(f)
	f.Var(session.Duration(&m.pause), "pause",
		"the `DURATION` between two polls, which is also the time allowed for a change to reach all brokers")
	f.Var(session.Duration(&m.patience), "patience", "stop waiting after this `DURATION` without progress")
	return group
}

func (m *move) command(name, short string, run func(context.Context) error) *cobra.Command {
	return m.AdminCommand(name+" [TENANT|NAMESPACE...]", short, func(ctx context.Context, c session.Call) error {
		if m.from == "" {
			return session.Fail(session.Usage, errors.New("--from is missing"),
				"It names the old cluster, as in --from http://pulsar:8080 or --from kafka://kafka:9092.")
		}
		o, err := m.options(c)
		if err != nil {
			return err
		}
		defer o.Pulsar.Close()
		defer o.Geminga.Close()
		m.job, err = pulsarmove.Open(ctx, o)
		if err != nil {
			return explain(err)
		}
		defer m.job.Close()
		return explain(run(ctx))
	})
}

func (m *move) options(c session.Call) (o pulsarmove.Options, err error) {
	o = pulsarmove.Options{Only: c.Args, AcceptGaps: m.acceptGaps, Pause: m.pause, Patience: m.patience}
	source, err := find(m.Session, m.from)
	if err != nil {
		return o, err
	}
	target, _ := m.Target() // AdminCommand has checked it
	o.ToGeminga, err = link(m.Session, m.toGeminga, target.Context)
	if err != nil {
		return o, err
	}
	o.ToPulsar, err = link(m.Session, m.toPulsar, source)
	if err != nil {
		return o, err
	}
	o.Geminga, err = connect(m.Session, target.Context)
	if err != nil {
		return o, err
	}
	o.Pulsar, err = connect(m.Session, source)
	o.PulsarBrokers, o.GemingaBrokers = brokersOf(m.Session, source, o.Pulsar), brokersOf(m.Session, target.Context, o.Geminga)
	return o, err
}

func explain(err error) error {
	switch {
	case errors.Is(err, migration.ErrBlocked):
		return session.Fail(session.Conflict, err, "")
	case errors.Is(err, pulsarmove.ErrKeys):
		return session.Fail(session.Unreachable, err, "Nothing is lost: run copy again where the brokers of both clusters can be "+
			"reached. --accept-gaps goes on without these keys.")
	case errors.Is(err, pulsarmove.ErrUnderWay):
		return session.Fail(session.Conflict, err, "geminga migrate status shows what is under way, and verify what Geminga lacks.")
	case errors.Is(err, migration.ErrStalled):
		return session.Fail(session.Unreachable, err, "Nothing is lost: run the command again. --patience waits longer.")
	case errors.Is(err, pulsarmove.ErrNoSuch):
		return session.Fail(session.NotFound, err, "geminga migrate plan without names lists the namespaces.")
	case errors.Is(err, migration.ErrNoMove):
		return session.Fail(session.NotFound, err, "geminga migrate copy begins one.")
	}
	err = session.HintOn(session.Denied, err,
		"A move needs a superuser on both sides. --from takes a context or a client.conf with Pulsar's credentials.")
	return session.HintOn(session.Unreachable, err, "Check the address, and run the command again; it continues where it stopped.")
}

// busy shows on a terminal what the job does.
func (m *move) busy() (stop func()) {
	return m.Err.Progress(func() string {
		what, done, all := m.job.Doing()
		if p := m.latest.Load(); p != nil && !p.Arrived {
			return fmt.Sprintf("%s, %s to send, %s on Pulsar", bar(*p), units.Plural(p.ToSend, "entry"), clients(p.OnPulsar))
		} else if all > 0 {
			return fmt.Sprintf("%s %s %s of %s", what, terminal.Bar(done, all), units.Count(done), units.Count(all))
		} else if p != nil {
			return fmt.Sprintf("%s, %s on Pulsar", bar(*p), clients(p.OnPulsar))
		}
		return what
	})
}

func (m *move) plan(ctx context.Context) error {
	stop := m.busy()
	plan, err := m.job.Plan(ctx)
	stop()
	if err != nil {
		return err
	}
	if err := m.Show(plan, func() { printPlan(m.Out, plan) }); err != nil {
		return err
	}
	if n := len(plan.Findings.Of(migration.Blocker)); n > 0 {
		return fmt.Errorf("%w: the plan has %s", migration.ErrBlocked, units.Plural(n, "blocker"))
	}
	return nil
}

func (m *move) copy(ctx context.Context) error {
	stop := m.busy()
	defer stop()
	plan, err := m.job.Copy(ctx)
	if err != nil {
		return err
	}
	if len(plan.Namespaces) == 0 {
		return m.Done("Pulsar has no namespace that is not moved already.")
	}
	if !m.noWait {
		err = m.awaitCopy(ctx)
	}
	if m.follow && errors.Is(err, migration.ErrNoMove) {
		return m.Done("The move has ended.")
	} else if err != nil {
		return err
	}
	status, err := m.job.Status(ctx)
	stop()
	if err != nil {
		return err
	}
	return m.Show(status, func() { printStatus(m.Out, status) })
}

// awaitCopy says what holds the copy up as soon as that is known, and with --follow when consumers can switch.
func (m *move) awaitCopy(ctx context.Context) error {
	said, arrived := map[string]bool{}, false
	_, err := m.job.Await(ctx, m.job.Update, func(s pulsarmove.Status) bool {
		m.latest.Store(&s.Total)
		for _, f := range s.Findings {
			if f.Text == pulsarmove.OpenTransaction && !said[f.Text] {
				said[f.Text] = true
				m.Err.Line("%s: %s", f.Level, terminal.Escape(f.String(), ""))
			}
		}
		if m.follow && s.Total.SwitchConsumers && !arrived {
			arrived = m.announceArrival(ctx)
		}
		return s.Total.Arrived && !m.follow
	})
	return err
}

// announceArrival reports whether it has said something.
func (m *move) announceArrival(ctx context.Context) bool {
	const goesOn = "Positions are carried over until the move ends, or you press Ctrl-C."
	status, err := m.job.Status(ctx)
	switch {
	case err != nil || !status.Total.Arrived:
		return false
	case status.Total.SwitchConsumers:
		m.Err.Line("The backlog has arrived: consumers can switch. %s", goesOn)
	default:
		m.Err.Line("The backlog has arrived with gaps, which geminga migrate verify names. %s", goesOn)
	}
	return true
}

func (m *move) verify(ctx context.Context) error {
	stop := m.busy()
	began := time.Now()
	report, err := m.job.Verify(ctx)
	stop()
	if err != nil {
		return err
	}
	if err := m.Show(report, func() { printReport(m.Out, report, time.Since(began)) }); err != nil || report.Complete {
		return err
	}
	if len(report.Findings.Of(migration.Gap)) == 0 {
		return session.Fail(session.Conflict, errors.New("not everything has arrived yet"), "Run copy, and then verify again.")
	}
	return session.Fail(session.Conflict, errors.New("the move has gaps"),
		"Do not switch Pulsar off. -o json names more entries of each gap.")
}

func (m *move) await(
	ctx context.Context, look func(context.Context) (pulsarmove.Status, error), done func(pulsarmove.Progress) bool,
) (pulsarmove.Status, error) {
	return m.job.Await(ctx, look, func(s pulsarmove.Status) bool {
		m.latest.Store(&s.Total)
		return done(s.Total)
	})
}

func (m *move) status(ctx context.Context) error {
	stop := m.busy()
	status, err := m.job.Status(ctx)
	safe := func(p pulsarmove.Progress) bool {
		return map[string]bool{"": true, "consumers": p.SwitchConsumers, "producers": p.SwitchProducers, "finish": p.Finish}[m.waitFor]
	}
	if err == nil && !safe(status.Total) {
		status, err = m.await(ctx, m.job.Status, func(p pulsarmove.Progress) bool { return safe(p) || p.Arrived && !p.SwitchConsumers })
	}
	stop()
	if err != nil {
		return err
	}
	if err := m.Show(status, func() { printStatus(m.Out, status) }); err != nil || safe(status.Total) {
		return err
	}
	return session.Fail(session.Conflict, errors.New("the move has gaps, which waiting does not close"),
		"Close them, or add --accept-gaps.")
}

func (m *move) finish(ctx context.Context) error {
	return m.end(ctx, m.job.Finish, "Finished", "Geminga has Pulsar's policies, and Pulsar has its own again.",
		"This stops replication in both directions, so there is no way back for what is published from now on.",
		"Pulsar's retention, TTL, quotas and expiry then apply on both sides, and delete what they do not keep.")
}

func (m *move) cancel(ctx context.Context) error {
	return m.end(ctx, m.job.Cancel, "Cancelled", "Pulsar has its policies again, and Geminga keeps its copy until you delete it.",
		"This stops replication in both directions. Pulsar's TTL, quotas and expiry then apply again, and delete "+
			"what they do not keep.")
}

func (m *move) end(
	ctx context.Context, end func(context.Context, bool) (pulsarmove.Ending, error), verb, result string, warning ...string,
) error {
	if m.force {
		warning = append(warning, "With --force nothing is checked or compared: messages that are under way stay where they are.")
	}
	if err := m.Confirm(ctx, func() ([]string, error) { return warning, nil }); err != nil {
		return err
	}
	stop := m.busy()
	ending, err := end(ctx, m.force)
	stop()
	if err != nil {
		return err
	}
	if len(ending.Namespaces) == 0 {
		return m.Done("The move is %s already.", strings.ToLower(verb))
	}
	if r := ending.Report; r != nil {
		for _, gap := range r.Findings {
			m.Warn("accepted gap: " + gap.String())
		}
		if r.Complete {
			result = verdict(*r) + " " + result
		}
	}
	return m.Done("%s the move of %s. %s", verb, units.Plural(len(ending.Namespaces), "namespace"), result)
}
