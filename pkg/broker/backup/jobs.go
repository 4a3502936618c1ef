package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/broker/backup/manifest"
	"geminga/pkg/broker/backup/restore"
	"geminga/pkg/storage/metadata"
)

const jobsPrefix = metadata.BackupPrefix + "jobs/"

const (
	reportEvery = 500 * time.Millisecond
	// silentAfter is how long a job may go without a report before it counts as ended with its broker.
	silentAfter = 30 * time.Second
	keepJobsFor = time.Hour
)

// Errors of requests.
var (
	ErrNoJob      = errors.New("there is no such job: its result is kept for an hour")
	ErrBadRequest = errors.New("the job is refused")
)

// Kind is what a job does.
type Kind string

// The kinds.
const (
	Take    Kind = "backup"
	Verify  Kind = "verify"
	Prune   Kind = "prune"
	Restore Kind = "restore"
	Release Kind = "release"
)

// Request asks for a job.
type Request struct {
	Kind  Kind   `json:"kind"`
	Store string `json:"store,omitempty"` // empty: backupStore
	// Backup is the id of one to verify, restore or prune.
	Backup string `json:"backup,omitempty"`
	// OlderThanSeconds takes the place of the retention in a prune.
	OlderThanSeconds int64 `json:"olderThanSeconds,omitempty"`
	// Holder is the UUID of a cluster that is gone, and whose holds are to be released.
	Holder string `json:"holder,omitempty"`
	restore.Request
}

// Job is a request that a broker works on, or has worked on.
type Job struct {
	ID      string `json:"id"`
	Kind    Kind   `json:"kind"`
	Running bool   `json:"running"`
	// Step says what it is doing, and Done of Total how far that is, in bytes or else in pieces.
	Step    string `json:"step,omitempty"`
	Done    int64  `json:"done"`
	Total   int64  `json:"total"`
	InBytes bool   `json:"inBytes,omitempty"`

	Error string `json:"error,omitempty"`
	// Cause is notFound, inTheWay or invalid for an error that the caller can mend.
	Cause string `json:"cause,omitempty"`
	Result
}

// Result is what a job has done.
type Result struct {
	Backup    *manifest.Summary `json:"backup,omitempty"`
	Restored  *Restored         `json:"restored,omitempty"`
	Collected *Collected        `json:"collected,omitempty"`
}

// progress is written by a job and read by its reporter.
type progress struct {
	step atomic.Pointer[step]
	done atomic.Int64
}

type step struct {
	text    string
	total   int64
	inBytes bool
}

func (p *progress) begin(s step) {
	p.done.Store(0)
	p.step.Store(&s)
}

func (p *progress) add(n int64) { p.done.Add(n) }

func (r *Request) check() error {
	switch {
	case !slices.Contains([]Kind{Take, Verify, Prune, Restore, Release}, r.Kind):
		return fmt.Errorf("%w: its kind must be backup, verify, prune, restore or release", ErrBadRequest)
	case (r.Kind == Verify || r.Kind == Restore) && r.Backup == "":
		return fmt.Errorf("%w: it names no backup", ErrBadRequest)
	case r.Kind == Release && r.Holder == "":
		return fmt.Errorf("%w: it names no holder", ErrBadRequest)
	case r.OlderThanSeconds < 0 || r.OlderThanSeconds > math.MaxInt64/int64(time.Second):
		return fmt.Errorf("%w: olderThanSeconds is %d", ErrBadRequest, r.OlderThanSeconds)
	}
	return r.Request.Check()
}

// Start begins a job on this broker. It goes on without its caller, and waits for others that need the lease.
func (s *Service) Start(ctx context.Context, r Request) (Job, error) {
	name, _, err := s.store(r.Store)
	if err = cmp.Or(r.check(), err); err != nil {
		return Job{}, err
	}
	r.Store = name
	job := Job{ID: strings.ToLower(rand.Text()), Kind: r.Kind, Running: true, Step: "waiting for another job"}
	if err := s.report(ctx, &job); err != nil {
		return Job{}, err
	}
	s.running.Go(func() { s.runJob(job, &r) })
	return job, nil
}

func (s *Service) report(ctx context.Context, job *Job) error {
	value, err := json.Marshal(job)
	if err != nil {
		return err
	}
	// The condition keeps a report whose answer was lost from landing after a later one.
	return s.env.Metadata.Retry(ctx, func(ctx context.Context) error {
		item, err := s.env.Metadata.Get(ctx, jobsPrefix+job.ID)
		if err == nil {
			_, err = s.env.Metadata.Commit(ctx,
				metadata.Txn{}.If(jobsPrefix+job.ID, item.Version).Then(metadata.Put(jobsPrefix+job.ID, value)))
		}
		return err
	})
}

func (s *Service) runJob(job Job, r *Request) {
	var p progress
	var result Result
	ended := make(chan error, 1)
	go func() { ended <- s.do(s.life, r, &p, &result) }()
	for job.Running {
		select {
		case err := <-ended:
			job.Running, job.Result, job.Error, job.Cause = false, result, textOf(err), causeOf(err)
		case <-time.After(reportEvery):
		}
		if now := p.step.Load(); now != nil {
			job.Step, job.Total, job.InBytes, job.Done = now.text, now.total, now.inBytes, p.done.Load()
		}
		_ = s.report(s.life, &job) // the next report makes up for it, or the job counts as ended with its broker
	}
	if job.Error != "" {
		s.env.Logger.Warn("a job on backups has failed", "kind", job.Kind, "reason", job.Error)
	}
}

func causeOf(err error) string {
	switch {
	case errors.Is(err, manifest.ErrNoBackup), errors.Is(err, restore.ErrNothing), errors.Is(err, errNoHolds):
		return "notFound"
	case errors.Is(err, restore.ErrInTheWay):
		return "inTheWay"
	case errors.Is(err, restore.ErrBadScope), errors.Is(err, ErrBadRequest):
		return "invalid"
	}
	return ""
}

func (s *Service) do(ctx context.Context, r *Request, p *progress, result *Result) (err error) {
	if r.Kind == Verify {
		result.Backup, err = s.verify(ctx, r, p)
		return err
	}
	return s.withLease(ctx, func(ctx context.Context, l *lease) error {
		switch r.Kind {
		case Take:
			result.Backup, err = s.take(ctx, l, r.Store, p)
		case Restore:
			result.Backup, result.Restored, err = s.restore(ctx, l, r, p)
		default:
			p.begin(step{text: "looking for objects that nothing needs"})
			result.Collected, err = s.prune(ctx, l, r)
		}
		return err
	})
}

// Job returns one that any broker has started.
func (s *Service) Job(ctx context.Context, id string) (job Job, _ error) {
	key := jobsPrefix + metadata.Escape(id)
	item, err := s.env.Metadata.Get(ctx, key)
	if err != nil || item.Version == 0 {
		return job, cmp.Or(err, ErrNoJob)
	}
	if err := json.Unmarshal(item.Value, &job); err != nil {
		return job, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if seen, known := s.mu.jobs[key]; job.Running && known && time.Since(seen) > silentAfter {
		job.Running, job.Error = false, "the broker that ran the job has stopped; ask for it again"
	}
	return job, nil
}

func (s *Service) forgetOldJobs() {
	var txn metadata.Txn
	s.mu.Lock()
	for key, seen := range s.mu.jobs {
		if time.Since(seen) > keepJobsFor && len(txn.Ops) < metadata.MaxTxnParts {
			txn = txn.Then(metadata.Delete(key))
		}
	}
	s.mu.Unlock()
	if len(txn.Ops) > 0 {
		_, _ = s.env.Metadata.Commit(s.life, txn) // or in the next round
	}
}
