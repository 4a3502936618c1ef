package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"geminga/pkg/messaging/adminclient"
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
	// PulsarBrokers and GemingaBrokers are used only for compacted topics.
	PulsarBrokers, GemingaBrokers Connect
	// Only names tenants and namespaces; empty: all.
	Only []string
	// ToGeminga is how Pulsar's brokers reach Geminga, and ToPulsar the reverse. They are not needed where the cluster is registered.
	ToGeminga, ToPulsar Link
	// AcceptGaps lets a move count as safe although Pulsar may hold messages that it does not send.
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
	step            atomic.Pointer[step]
}

// Open asks both clusters for their names and settings.
func Open(ctx context.Context, o Options) (j *Job, err error) {
	o.Pause, o.Patience = cmp.Or(o.Pause, 2*time.Second), cmp.Or(o.Patience, 2*time.Minute)
	j = &Job{opts: o, copied: map[string]int{}}
	if j.pulsar, err = openCluster(ctx, "Pulsar", o.Pulsar); err != nil {
		return nil, err
	}
	if j.geminga, err = openCluster(ctx, "Geminga", o.Geminga); err != nil {
		return nil, err
	}
	// With the two mixed up, Pulsar's policies would be overwritten.
	if _, err := o.Geminga.Session(ctx); err != nil {
		return nil, fmt.Errorf("the cluster to move to, %q, does not answer as a Geminga: %w", j.geminga.name, err)
	}
	j.pulsar.connect, j.geminga.connect = o.PulsarBrokers, o.GemingaBrokers
	j.journal = &journal{store: j.geminga, source: j.pulsar.name}
	return j, nil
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
	return s.what, s.done.Load(), s.all
}

const requestsAtOnce = 8

// each works on several items at once, and stops at the first error.
func each[T any](ctx context.Context, j *Job, what string, items []T, do func(context.Context, T) error) error {
	s := &step{what: what, all: int64(len(items))}
	j.step.Store(s)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(requestsAtOnce)
	for _, item := range items {
		group.Go(func() error {
			defer s.done.Add(1)
			if err := ctx.Err(); err != nil {
				return err
			}
			return do(ctx, item)
		})
	}
	return group.Wait()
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

// await calls pending until it returns no reason to wait.
func (j *Job) await(ctx context.Context, pending func() (reason string, err error)) error {
	for start := time.Now(); ; {
		reason, err := pending()
		if err != nil || reason == "" {
			return err
		}
		if time.Since(start) > j.opts.Patience {
			return fmt.Errorf("%w: %s", ErrStalled, reason)
		}
		j.step.Store(&step{what: "Waiting: " + reason})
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

const root = "/admin/v2"

// cluster is one of the two sides.
type cluster struct {
	*adminclient.Client
	title    string // in messages and in the journal
	name     string
	settings settings
	connect  Connect
}

func openCluster(ctx context.Context, title string, client *adminclient.Client) (*cluster, error) {
	c := &cluster{Client: client, title: title}
	if err := c.readSettings(ctx); err != nil {
		return nil, err
	}
	if c.name = c.settings.text("clusterName"); c.name == "" {
		return nil, fmt.Errorf("%s: %w: its settings have no clusterName", title, adminclient.ErrBadAnswer)
	}
	return c, nil
}

func (c *cluster) readSettings(ctx context.Context) error {
	return c.get(ctx, root+"/brokers/configuration/runtime", &c.settings)
}

// failed says which cluster an error comes from.
func (c *cluster) failed(subject any, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s, %v: %w", c.title, subject, err)
}

func (c *cluster) get(ctx context.Context, path string, answer any) error {
	return c.failed("GET "+path, c.Do(ctx, http.MethodGet, path, nil, answer))
}

func (c *cluster) send(ctx context.Context, method, path string, body any) error {
	return c.failed(method+" "+path, c.Do(ctx, method, path, body, nil))
}

// unless drops a refusal with a status: 409 of what exists already, 404 of what is gone.
func unless(status int, err error) error {
	if adminclient.StatusOf(err) == status {
		return nil
	}
	return err
}

// settings are those in force on a broker.
type settings map[string]any

func (s settings) text(name string) string {
	if s[name] == nil {
		return ""
	}
	return fmt.Sprint(s[name])
}

func (s settings) number(name string) int64 {
	n, _ := strconv.ParseFloat(s.text(name), 64)
	return int64(n)
}

func (s settings) on(name string) bool { return s.text(name) == "true" }
