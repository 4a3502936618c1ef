package pulsarmove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"geminga/pkg/remote/adminclient"
)

// Why a job does not go on.
var (
	ErrBlocked   = errors.New("the move cannot begin")
	ErrUnderWay  = errors.New("the link is still needed")
	ErrStalled   = errors.New("the move does not get on")
	ErrNoSuch    = errors.New("no such tenant or namespace on Pulsar")
	ErrNoMove    = errors.New("no move is under way")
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
	// Pause is the time that a change takes to reach all brokers, and that between two looks. The default is 2 s.
	Pause time.Duration
	// Patience ends a wait in which nothing gets on. The default is 2 min.
	Patience time.Duration
}

// Job is one run against two clusters. Only Doing may be called while another method runs.
type Job struct {
	opts            Options
	pulsar, geminga *cluster
	journal         *journal
	copied          map[string]int // the partitions of each topic that this run has copied
	hasKeys         sync.Map       // by name, the compacted partitions of which Geminga is known to lack nothing
	checkpoints     *checkpoints
	step            atomic.Pointer[step]

	eventsUnreachable bool // so that not every namespace waits for its policy events in vain
}

// Open asks both clusters for their names and settings. The caller closes the job.
func Open(ctx context.Context, o Options) (j *Job, err error) {
	o.Pause, o.Patience = cmp.Or(o.Pause, 2*time.Second), cmp.Or(o.Patience, 2*time.Minute)
	j = &Job{opts: o, copied: map[string]int{}, checkpoints: newCheckpoints()}
	j.pulsar, err = openCluster(ctx, onPulsar, o.Pulsar, o.PulsarBrokers)
	if err != nil {
		return nil, err
	}
	j.geminga, err = openCluster(ctx, onGeminga, o.Geminga, o.GemingaBrokers)
	if err != nil {
		return nil, err
	}
	// With the two mixed up, Pulsar's policies would be overwritten.
	if _, err := o.Geminga.Session(ctx); err != nil {
		return nil, fmt.Errorf("the cluster to move to, %q, does not answer as a Geminga: %w", j.geminga.name, err)
	}
	j.journal = &journal{store: j.geminga, source: j.pulsar.name}
	return j, nil
}

// Close ends the connections to the brokers.
func (j *Job) Close() {
	j.pulsar.close()
	j.geminga.close()
}

func (j *Job) names() clusterNames { return clusterNames{j.pulsar.name, j.geminga.name} }

func (j *Job) other(c *cluster) *cluster {
	if c == j.pulsar {
		return j.geminga
	}
	return j.pulsar
}

func (j *Job) clusterOn(s side) *cluster {
	if s == onPulsar {
		return j.pulsar
	}
	return j.geminga
}

// step is a part of the work whose progress can be shown.
type step struct {
	what string
	done atomic.Int64
	all  int64
}

// Doing says what the job is busy with, and how far it has got.
func (j *Job) Doing() (what string, done, all int64) {
	s := j.step.Load()
	if s == nil {
		return "Asking both clusters", 0, 0
	}
	return s.what, min(s.done.Load(), s.all), s.all
}

const requestsAtOnce = 8

// each is atOnce with its progress shown.
func each[T any](ctx context.Context, j *Job, what string, items []T, do func(context.Context, T) error) error {
	s := &step{what: what, all: int64(len(items))}
	j.step.Store(s)
	return atOnce(ctx, items, func(ctx context.Context, item T) error {
		defer s.done.Add(1)
		return do(ctx, item)
	})
}

// atOnce works on several items at a time, and stops at the first error.
func atOnce[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(requestsAtOnce)
	for _, item := range items {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return do(ctx, item)
		})
	}
	return group.Wait()
}

// inTurn stops at the first error.
func inTurn(steps []func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// Pause waits between two looks.
func (j *Job) Pause(ctx context.Context) error {
	select {
	case <-time.After(j.opts.Pause):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// await calls pending until it returns nothing to wait for.
func (j *Job) await(ctx context.Context, pending func() ([]delay, error)) error {
	patience := patience{limit: j.opts.Patience}
	for {
		began := time.Now()
		delays, err := pending()
		if err != nil || len(delays) == 0 {
			return err
		}
		if err := patience.look(began, time.Now(), delays); err != nil {
			return err
		}
		j.step.Store(&step{what: fmt.Sprintf("Waiting: %s (%s)", delays[0].reason, delays[0].subject)})
		if err := j.Pause(ctx); err != nil {
			return err
		}
	}
}

// persist repeats a request that is refused with a status, because an earlier change may not have reached the broker yet.
func (j *Job) persist(ctx context.Context, status int, request func() error) error {
	for attempt := 1; ; attempt++ {
		if err := request(); adminclient.StatusOf(err) != status || attempt == 5 {
			return err
		}
		if err := j.Pause(ctx); err != nil {
			return err
		}
	}
}
