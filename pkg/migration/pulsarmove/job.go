package pulsarmove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/migration"
	"geminga/pkg/remote/adminclient"
)

// Errors of a job, besides those of package migration.
var (
	ErrUnderWay  = errors.New("the link is still needed")
	ErrNoSuch    = errors.New("no such tenant or namespace on Pulsar")
	ErrKeys      = errors.New("cannot copy the compacted keys")
	errOwnAbsent = errors.New("a list of clusters lacks the cluster's own name, so it is left as it is")
)

// Options say what is moved where. Both clients need a superuser's credentials.
type Options struct {
	Pulsar, Geminga *adminclient.Client
	// PulsarBrokers and GemingaBrokers are used to compare the two sides, for compacted topics, and to find topic policies.
	PulsarBrokers, GemingaBrokers Connect
	// Only names tenants and namespaces; empty: all.
	Only []string
	// ToGeminga is how Pulsar's brokers reach Geminga, and ToPulsar the reverse. They are not needed where the cluster is
	// registered.
	ToGeminga, ToPulsar Link
	// AcceptGaps lets a move count as safe although Pulsar may hold messages that consumers on Geminga do not get.
	AcceptGaps bool
	// Pause is the time that a change takes to reach all brokers, and the time between two polls. The default is 2 s.
	Pause time.Duration
	// Patience is how long a command waits without progress. The default is 2 min.
	Patience time.Duration
}

// Job is one run against two clusters. Only Doing may be called while another method runs.
type Job struct {
	env      *env
	planner  *planner
	copier   *copier
	monitor  *monitor
	verifier *verifier
	finisher *finisher
}

// Open asks both clusters for their names and settings. The caller closes the job.
func Open(ctx context.Context, o Options) (_ *Job, err error) {
	o.Pause, o.Patience = cmp.Or(o.Pause, 2*time.Second), cmp.Or(o.Patience, 2*time.Minute)
	en := &env{opts: o, activity: new(migration.Activity)}
	en.pulsar, err = openCluster(ctx, onPulsar, o.Pulsar, o.PulsarBrokers, o.Patience)
	if err != nil {
		return nil, err
	}
	en.geminga, err = openCluster(ctx, onGeminga, o.Geminga, o.GemingaBrokers, o.Patience)
	if err != nil {
		return nil, err
	}
	// With the two mixed up, Pulsar's policies would be overwritten.
	if _, err := o.Geminga.Session(ctx); err != nil {
		return nil, fmt.Errorf("the cluster to move to, %q, does not answer as a Geminga: %w", en.geminga.name, err)
	}
	en.journal = &journal{store: en.geminga, source: en.pulsar.name}
	return newJob(en), nil
}

func newJob(en *env) *Job {
	sv := &surveyor{env: en, events: &policyEventReader{env: en}}
	lk := &linker{env: en}
	pe := &policyEditor{env: en, linker: lk}
	kc := &keyCopier{env: en, linker: lk, surveyor: sv}
	vf := &verifier{env: en, policies: pe, checkpoints: newCheckpoints()}
	mo := &monitor{env: en, keys: kc, surveyor: sv, verifier: vf}
	pl := &planner{env: en, linker: lk, surveyor: sv}
	cp := &copier{env: en, keys: kc, linker: lk, monitor: mo, planner: pl, policies: pe, surveyor: sv, copied: map[string]int{}}
	fi := &finisher{env: en, copier: cp, keys: kc, linker: lk, monitor: mo, policies: pe, surveyor: sv, verifier: vf}
	return &Job{env: en, planner: pl, copier: cp, monitor: mo, verifier: vf, finisher: fi}
}

// Close ends the connections to the brokers.
func (j *Job) Close() {
	j.env.pulsar.close()
	j.env.geminga.close()
}

// Doing says what the job is busy with, and how far it has got.
func (j *Job) Doing() (what string, done, all int64) { return j.env.activity.Doing() }

// Plan says what Copy would do. It changes nothing.
func (j *Job) Plan(ctx context.Context) (Plan, error) {
	_, plan, err := j.planner.plan(ctx)
	return plan, err
}

// Copy copies everything but the messages, and switches replication on. It adds and changes, and deletes nothing. If the plan has
// a blocker, it changes nothing and returns migration.ErrBlocked.
func (j *Job) Copy(ctx context.Context) (Plan, error) { return j.copier.copy(ctx) }

// Update follows a Copy. It copies the namespaces, topics and subscriptions that have appeared since, and brings the positions of
// the subscriptions up to date. It returns the status from just before that, for which it reads no logs. Once the migration has
// ended, it returns migration.ErrNoMove.
func (j *Job) Update(ctx context.Context) (Status, error) { return j.copier.updateAll(ctx) }

// Status changes nothing. If no namespace has been copied, or all are finished, it returns migration.ErrNoMove.
func (j *Job) Status(ctx context.Context) (Status, error) { return j.monitor.currentStatus(ctx) }

// Verify reads the logs of both sides, and compares them. If it is interrupted, the next run resumes where it has stopped.
func (j *Job) Verify(ctx context.Context) (Report, error) {
	s, err := j.monitor.surveyMove(ctx)
	if err == nil {
		err = j.verifier.verify(ctx, comparableIn(s.namespaces))
	}
	if err != nil {
		return Report{}, err
	}
	return reportOf(s, j.env.names()), nil
}

// Finish ends the migration of namespaces whose clients have all left Pulsar. Unless force is set, it compares both sides, and
// returns ErrUnderWay if anything would be left behind.
func (j *Job) Finish(ctx context.Context, force bool) (Ending, error) {
	return j.finisher.finish(ctx, force)
}

// Cancel ends the migration of namespaces whose clients are all on Pulsar. Unless force is set, it returns ErrUnderWay while
// Geminga has clients, or messages that Pulsar lacks. Geminga keeps its copy.
func (j *Job) Cancel(ctx context.Context, force bool) (Ending, error) {
	return j.finisher.cancel(ctx, force)
}

// Await calls poll until done is true of its result. It retries a failing poll for Options.Patience, and returns
// migration.ErrStalled if the copy makes no progress for as long.
func (j *Job) Await(ctx context.Context, poll func(context.Context) (Status, error), done func(Status) bool) (Status, error) {
	stalls := newStallDetector(j.env.opts.Patience)
	retry := migration.Retry{Interval: j.env.opts.Pause, Timeout: j.env.opts.Patience, Retryable: func(err error) bool {
		return !errors.Is(err, migration.ErrNoMove) && !errors.Is(err, migration.ErrBlocked)
	}}
	for {
		var status Status
		var began time.Time
		err := retry.Do(ctx, func() (err error) {
			began = time.Now()
			status, err = poll(ctx)
			if err != nil {
				stalls.PollFailed()
			}
			return err
		})
		if err != nil || done(status) {
			return status, err
		}
		if err := stalls.Observe(began, time.Now(), status.delays); err != nil {
			return status, err
		}
		if err := j.env.pause(ctx); err != nil {
			return status, err
		}
	}
}
