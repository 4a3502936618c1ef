package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/restore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/keyspace"
	"geminga/pkg/storage/ledger"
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

	Repair     Kind = "repair"
	AcceptLoss Kind = "acceptLoss"
	Move       Kind = "move"
	Adopt      Kind = "adopt"
	Disown     Kind = "disown"
	TakeOver   Kind = "takeOver"
	Separate   Kind = "separate"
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

	// Cluster is the UUID of the one to adopt or to disown.
	Cluster string `json:"cluster,omitempty"`
	// From and To are the stores of a move. Lost lets it go on without what cannot be read.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	Lost bool   `json:"lost,omitempty"`
	// All makes a repair read every object.
	All bool `json:"all,omitempty"`
	// Force separates a cluster that knows of no fork.
	Force bool `json:"force,omitempty"`
	// Series are those of the losses that are accepted.
	Series []string `json:"series,omitempty"`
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
	// Cause is notFound, inTheWay, invalid or conflict for an error that the caller can correct. It is incomplete if the job has done
	// all but what is Missing, and repaired if a verification has found damage and has replaced it.
	Cause string `json:"cause,omitempty"`
	Result
}

// Result is what a job has done.
type Result struct {
	Backup    *manifest.Summary `json:"backup,omitempty"`
	Restored  *Restored         `json:"restored,omitempty"`
	Collected *Collected        `json:"collected,omitempty"`
	Checked   *Checked          `json:"checked,omitempty"`
	Moved     *Moved            `json:"moved,omitempty"`
	Notes     []string          `json:"notes,omitempty"`
	// Missing has the first of MissingLedgers, and Dropped the first of those whose loss was accepted.
	Missing        []manifest.Loss `json:"missing,omitempty"`
	MissingLedgers int             `json:"missingLedgers,omitempty"`
	Dropped        []manifest.Loss `json:"dropped,omitempty"`
}

// maxReported bounds the losses in a job and in the summary of a backup.
const maxReported = 1000

var errIncomplete = errors.New("has everything else")

// incomplete returns the error of a job that has done all that it could.
func incomplete(what string, missing []manifest.Loss) error {
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("objects of %s are damaged or missing; %s %w", manifest.NamesOf(missing), what, errIncomplete)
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

var clusterID = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// required returns the field that a kind of job cannot do without, and whether it is set.
func (r *Request) required() (name string, set, known bool) {
	switch r.Kind {
	case Verify, Restore:
		return "backup", r.Backup != "", true
	case Release:
		return "holder", r.Holder != "", true
	case Adopt, Disown:
		return "cluster", clusterID.MatchString(r.Cluster), true
	case Move:
		return "stores as from and to", r.From != "" && r.To != "", true
	case AcceptLoss:
		return "series", len(r.Series) > 0, true
	}
	return "", true, slices.Contains([]Kind{Take, Prune, Repair, TakeOver, Separate}, r.Kind)
}

func (r *Request) check() error {
	switch name, set, known := r.required(); {
	case !known:
		return fmt.Errorf("%w: its kind must be backup, verify, prune, restore, release, repair, acceptLoss, move, adopt, disown, "+
			"takeOver or separate", ErrBadRequest)
	case !set:
		return fmt.Errorf("%w: it names no %s", ErrBadRequest, name)
	case r.OlderThanSeconds < 0 || r.OlderThanSeconds > math.MaxInt64/int64(time.Second):
		return fmt.Errorf("%w: olderThanSeconds is %d", ErrBadRequest, r.OlderThanSeconds)
	}
	return r.Request.Check()
}

const waitingForLease = "waiting for another job"

// Start begins a job on this broker. It goes on without its caller, and waits for others that need the lease.
func (s *Service) Start(ctx context.Context, r Request) (Job, error) {
	if err := r.check(); err != nil {
		return Job{}, err
	}
	_, place, err := s.store(ctx, r.Store)
	if err != nil {
		return Job{}, err
	}
	r.Store = place.Name
	job := Job{ID: strings.ToLower(rand.Text()), Kind: r.Kind, Running: true, Step: waitingForLease}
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
	for reported := time.Now(); job.Running; {
		before := job
		select {
		case err := <-ended:
			job.Running, job.Result, job.Error, job.Cause = false, result.shortened(), textOf(err), causeOf(err)
		case <-time.After(reportEvery):
		}
		if now := p.step.Load(); now != nil {
			job.Step, job.Total, job.InBytes, job.Done = now.text, now.total, now.inBytes, p.done.Load()
		}
		if !job.Running || job.Step != before.Step || job.Done != before.Done || time.Since(reported) > silentAfter/6 {
			_ = s.report(s.life, &job) // the next report makes up for it, or the job counts as ended with its broker
			reported = time.Now()
		}
	}
	if job.Error != "" {
		s.env.Logger.Warn("a job on backups has failed", "kind", job.Kind, "reason", job.Error)
	}
}

func (r Result) shortened() Result {
	r.MissingLedgers = max(r.MissingLedgers, len(r.Missing))
	r.Missing, r.Dropped = r.Missing[:min(len(r.Missing), maxReported)], r.Dropped[:min(len(r.Dropped), maxReported)]
	return r
}

var causeTable = []struct {
	cause string
	errs  []error
}{
	{"incomplete", []error{errIncomplete}},
	{"repaired", []error{errRepaired}},
	{"notFound", []error{manifest.ErrNoBackup, keyspace.ErrNothing, errNoHolds, tiering.ErrNoCluster, tiering.ErrUnknownStore}},
	{"inTheWay", []error{keyspace.ErrInTheWay}},
	{"invalid", []error{keyspace.ErrBadScope, ErrBadRequest, tiering.ErrBadMove, tiering.ErrBadAdoption, tiering.ErrSamePlace, ledger.ErrLargeIDs}},
	{"conflict", []error{tiering.ErrForked, tiering.ErrStillRunning}},
}

func causeOf(err error) string {
	for _, row := range causeTable {
		if slices.ContainsFunc(row.errs, func(target error) bool { return errors.Is(err, target) }) {
			return row.cause
		}
	}
	return ""
}

func (s *Service) do(ctx context.Context, r *Request, p *progress, result *Result) error {
	switch r.Kind {
	case Verify:
		return s.verify(ctx, r, p, result)
	case Repair:
		return s.repair(ctx, r, p, result)
	case Move:
		return s.move(ctx, r, p, result)
	}
	err := s.withLease(ctx, func(ctx context.Context, l *lease) error { return s.doWithLease(ctx, l, r, p, result) })
	switch {
	case r.Kind == Take && result.Backup != nil && r.Store == s.env.Stores.KnownState().Current(s.opts.Store):
		if _, _, wanted := s.secondCopies(s.env.Stores.KnownState()); wanted {
			if failure := s.duplicate(ctx, p); failure != nil {
				result.Notes = append(result.Notes, "Some ledgers have no second copy yet: "+textOf(failure))
			}
		}
	case r.Kind == Prune && len(s.knownLosses()) > 0:
		_, _ = s.check(ctx, none, p) // what was damaged may be gone now; if this fails, the next check finds that
	}
	return err
}

func (s *Service) doWithLease(ctx context.Context, l *lease, r *Request, p *progress, result *Result) (err error) {
	switch r.Kind {
	case Take:
		result.Backup, err = s.take(ctx, l, r.Store, p)
		if result.Backup != nil {
			result.Missing, result.MissingLedgers = result.Backup.Missing, result.Backup.MissingLedgers
		}
	case Restore:
		err = s.restore(ctx, l, r, p, result)
	case Prune, Release:
		p.begin(step{text: "looking for objects that nothing needs"})
		result.Collected, err = s.collect(ctx, l, *r)
	case AcceptLoss:
		err = s.acceptLoss(ctx, r, p, result)
	default:
		err = s.decide(ctx, r, p, result)
	}
	return err
}

func (s *Service) repair(ctx context.Context, r *Request, p *progress, result *Result) (err error) {
	result.Checked, err = s.check(ctx, func(*need) bool { return r.All }, p)
	result.Missing = result.Checked.missing()
	if err = errors.Join(err, s.duplicate(ctx, p)); err != nil {
		return err
	}
	return incomplete("the cluster", result.Missing)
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
