package kafkamove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/migration"
	"geminga/pkg/migration/registrycopy"
	"geminga/pkg/sys/jobs"
)

// Errors of a job. Others are those of its clients.
var (
	ErrBlocked = errors.New("the move cannot go on")
	ErrStalled = errors.New("the move does not get on")
	ErrNoMove  = errors.New("none of these topics is being moved")
	ErrNoSuch  = errors.New("no topic on Kafka matches")
)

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
	// Pause is the time between two looks. Patience ends a wait in which nothing gets on.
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
	doing    atomic.Pointer[activity]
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

// activity counts in offsets.
type activity struct {
	what string
	done atomic.Int64
	all  int64
}

func (j *Job) begin(what string, done, all int64) *activity {
	a := &activity{what: what, all: all}
	a.done.Store(done)
	j.doing.Store(a)
	return a
}

// Doing says what the job is at.
func (j *Job) Doing() (what string, done, all int64) {
	a := cmp.Or(j.doing.Load(), &activity{what: "Reading both clusters"})
	return a.what, a.done.Load(), a.all
}

func passes(err error) bool {
	return kafkaclient.Passes(err) || errors.Is(err, registrycopy.ErrUnreachable)
}

// persist repeats a step that fails for passing reasons, for as long as Patience allows.
func (o *Options) persist(ctx context.Context, step func() error) error {
	var since time.Time
	for {
		err := step()
		since = cmp.Or(since, time.Now())
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case !passes(err):
			return err
		case time.Since(since) <= o.Patience:
		case o.endless:
			o.Say(migration.Finding{Level: migration.Waiting, Text: err.Error()})
			since = time.Now()
		default:
			return fmt.Errorf("%w: %w", ErrStalled, err)
		}
		jobs.Receive(ctx, time.After(retryPause))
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
	return fmt.Errorf("%w: %v", ErrBlocked, found)
}
