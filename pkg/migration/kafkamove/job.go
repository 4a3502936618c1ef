package kafkamove

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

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

// retryPause is the wait after a request that has failed with a retryable error.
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
	// Say gets what holds Follow up, and the notes of the commands that return no findings.
	Say func(migration.Finding)

	endless bool // a cluster that does not answer is reported, and waited for
}

// Job is one run against two clusters. Only Doing may be called while another method runs.
type Job struct {
	clients
	opts     Options
	journal  *journal
	schemas  *registrycopy.Copier // nil: no schemas are moved
	identity *identityChecker
	activity migration.Activity

	// withClosed makes surveys include the topics that are cancelled, stopped or rolled back. withConfigs makes them compare the
	// configs of subjects, which takes a request for each. A command sets them before its first survey.
	withClosed, withConfigs bool

	defaults map[string]string // the configs of a new topic on Geminga
	surveyed bool
	active   map[[16]byte]bool // by their ids on Geminga, the topics that this run has seen being migrated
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
	j = &Job{opts: o, journal: &journal{}, active: map[[16]byte]bool{}}
	if o.Kafka.RegistryURL != "" && !j.skips(Schemas) {
		j.schemas, err = o.newSchemaCopier(j.journal)
		if err != nil {
			return nil, err
		}
	}
	j.clients, err = o.connect()
	j.journal.geminga = j.geminga
	j.identity = &identityChecker{clients: j.clients, passed: map[targetPartition]int64{}}
	return j, err
}

// Close ends the connections.
func (j *Job) Close() {
	j.close()
	if j.schemas != nil {
		j.schemas.Close()
	}
}

func (j *Job) skips(what string) bool { return slices.Contains(j.opts.Skip, what) }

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

// inStreams calls do for the indexes below n, over Streams sets of connections. It stops at the first error.
func (o *Options) inStreams(ctx context.Context, n int, do func(ctx context.Context, c clients, i int) error) error {
	streams, ctx := errgroup.WithContext(ctx)
	var taken atomic.Int64
	for range o.Streams {
		streams.Go(func() error {
			c, err := o.connect()
			if err != nil {
				return err
			}
			defer c.close()
			for i := int(taken.Add(1)) - 1; i < n && err == nil; i = int(taken.Add(1)) - 1 {
				err = do(ctx, c, i)
			}
			return err
		})
	}
	return streams.Wait()
}
