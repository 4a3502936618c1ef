package replica

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"geminga/pkg/observe/tracing"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/rpc/bookiepb"
)

// startSpans starts a span for each entry that the broker has sampled, in the piece that holds its command.
func (a *appendStream) startSpans(pieces []*piece, contexts []byte) {
	t := a.group.opts.Tracer
	if t == nil || len(contexts) == 0 {
		return
	}
	name, rpc := tracing.RPC(bookiepb.Bookie_Append_FullMethodName)
	group := trace.WithAttributes(attribute.Int64("geminga.group", int64(a.group.ID)))
	for command, parent := range tracing.Contexts(contexts) {
		for _, p := range pieces {
			command -= p.sub.count
			if command < 0 {
				p.sub.spans = append(p.sub.spans, t.Child(parent, name, rpc, group, trace.WithSpanKind(trace.SpanKindServer)))
				break
			}
		}
	}
}

// timedStore remembers when the latest records were written. Raft could carry a context to the store only inside the
// record, where it would stay on disk.
type timedStore struct {
	raftnode.Store
	mu     sync.Mutex
	writes [64]logWrite // by index; far more than there are proposals in flight
}

type logWrite struct {
	index        uint64
	began, ended time.Time
}

// timed wraps raft's store so that traces show the journal's sync.
func (p *proposer) timed(s raftnode.Store) raftnode.Store {
	if p.opts.Tracer == nil {
		return s
	}
	p.writes = &timedStore{Store: s}
	return p.writes
}

func (s *timedStore) StoreLogs(logs []*raft.Log) error {
	began := time.Now()
	err := s.Store.StoreLogs(logs)
	ended := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range logs {
		s.writes[l.Index%uint64(len(s.writes))] = logWrite{l.Index, began, ended}
	}
	return err
}

func (s *timedStore) find(index uint64) (logWrite, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.writes[index%uint64(len(s.writes))]
	return w, w.index == index
}

// traceCommit records what raft has done with a proposal, below the span of each sampled entry in it. A leader writes
// before it sends, so the time after its write is that of the followers.
func (p *proposer) traceCommit(pr *proposal, future raft.ApplyFuture, err error) {
	t := p.opts.Tracer
	if t == nil {
		return
	}
	now := time.Now()
	for _, s := range pr.parts {
		for _, parent := range s.spans {
			commit := t.Child(parent.SpanContext(), "raft commit", trace.WithTimestamp(pr.began),
				trace.WithAttributes(attribute.Int("geminga.proposal.size", pr.size)))
			if err != nil {
				commit.SetStatus(codes.Error, tracing.Text(err.Error()))
			} else if w, ok := p.writes.find(future.Index()); ok {
				commit.SetAttributes(attribute.Int64("geminga.raft.index", int64(w.index)))
				t.Child(commit.SpanContext(), "journal sync", trace.WithTimestamp(w.began)).End(trace.WithTimestamp(w.ended))
				t.Child(commit.SpanContext(), "raft replicate", trace.WithTimestamp(w.ended)).End(trace.WithTimestamp(now))
			}
			commit.End(trace.WithTimestamp(now))
		}
	}
}
