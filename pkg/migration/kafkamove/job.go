package kafkamove

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/migration/registrycopy"
)

// ErrNoSuch says that a pattern selects nothing.
var ErrNoSuch = errors.New("no topic on Kafka matches")

// What Options.Skip can name.
const (
	ACLs    = "acls"
	Quotas  = "quotas"
	Schemas = "schemas"
)

// retryPause is the wait after a request that has failed for a passing reason.
const retryPause = 200 * time.Millisecond

// Options say what is moved where.
type Options struct {
	Kafka, Geminga kafkaclient.Config
	Only, Exclude  []string // patterns of topics, as for path.Match; without Only, all are moved
	Skip           []string
	// AcceptGaps lets a move go on although consumers on Geminga may not get what they would on Kafka.
	AcceptGaps bool
	// Streams is how many sets of connections copy and compare records.
	Streams int
	// Pause is the time between two polls. Patience is how long a command waits without progress.
	Pause, Patience time.Duration
	// Say gets what holds Follow up.
	Say func(migration.Finding)

	endless bool // a cluster that does not answer is reported, and waited for
}

// Job is one run against two clusters. Only Doing may be called while another method runs.
type Job struct {
	clients
	opts                     Options
	fromRegistry, toRegistry *registrycopy.Registry // nil: no schemas are moved

	defaults map[string]string // the configs of a new topic on Geminga
	begun    map[[16]byte]bool // by their ids on Geminga, the topics that this run has seen with a mark
	activity migration.Activity
}

// clients are one for each side.
type clients struct{ kafka, geminga *kafkaclient.Client }

func (o *Options) connect() (c clients, err error) {
	c.kafka, err = kafkaclient.New("Kafka", o.Kafka)
	if err != nil {
		return c, err
	}
	c.geminga, err = kafkaclient.New("Geminga", o.Geminga)
	if err != nil {
		c.kafka.Close()
	}
	return c, err
}

func (c clients) close() {
	c.kafka.Close()
	c.geminga.Close()
}

// New connects to nothing yet. The caller closes the job.
func New(o Options) (j *Job, err error) {
	for _, pattern := range slices.Concat(o.Only, o.Exclude) {
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, fmt.Errorf("%q: %w", pattern, err)
		}
	}
	j = &Job{opts: o, begun: map[[16]byte]bool{}}
	if from, to := o.Kafka, o.Geminga; from.RegistryURL != "" && !j.skips(Schemas) {
		if to.RegistryURL == "" || to.RegistryURL == from.RegistryURL {
			return nil, errors.New("name Geminga's schema registry too, with --to-registry, or add --skip schemas")
		}
		j.fromRegistry = registrycopy.New("Kafka", from.RegistryURL, from.RegistryTLS, from.RegistryAuthorization)
		j.toRegistry = registrycopy.New("Geminga", to.RegistryURL, to.RegistryTLS, to.RegistryAuthorization)
	}
	j.clients, err = o.connect()
	return j, err
}

// Close ends the connections.
func (j *Job) Close() {
	j.close()
	if j.fromRegistry != nil {
		j.fromRegistry.Close()
		j.toRegistry.Close()
	}
}

func (j *Job) skips(what string) bool { return slices.Contains(j.opts.Skip, what) }

func (j *Job) selects(topic string) bool {
	return (len(j.opts.Only) == 0 || matchesAny(j.opts.Only, topic)) && !matchesAny(j.opts.Exclude, topic)
}

func matchesAny(patterns []string, topic string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, topic) // New has checked it
		return ok
	})
}

// Doing says what the job is busy with, and how many offsets it has got through.
func (j *Job) Doing() (what string, done, all int64) { return j.activity.Doing() }

func retryable(err error) bool {
	return kafkaclient.Retryable(err) || errors.Is(err, registrycopy.ErrUnreachable)
}

// retry repeats a step that fails with a retryable error, for as long as Patience allows.
func (o *Options) retry(ctx context.Context, step func() error) error {
	for {
		err := migration.Retry{Retryable: retryable, Interval: retryPause, Timeout: o.Patience}.Do(ctx, step)
		switch {
		case !retryable(err):
			return err
		case !o.endless:
			return fmt.Errorf("%w for %v: %w", migration.ErrStalled, o.Patience, err)
		}
		o.Say(migration.Finding{Level: migration.Waiting, Text: err.Error()})
	}
}

// obstacle returns an error for the findings that waiting does not remove.
func (j *Job) obstacle(all migration.Findings) error {
	found := all.Of(migration.Blocker)
	if !j.opts.AcceptGaps {
		found = all.Of(migration.Blocker, migration.Gap)
	}
	if len(found) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %v", migration.ErrBlocked, found)
}
