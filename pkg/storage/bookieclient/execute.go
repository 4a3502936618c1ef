package bookieclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

// commandSender sends the commands other than appends to their group's leader. Concurrent ones share a request.
type commandSender struct {
	*env
	outages *outages
	batches batcher[executeKey, *execution]
}

// closeRetryMax is a long backoff: a group without a quorum may have many closes pending, and none is urgent.
const closeRetryMax = 30 * time.Second

func (s *commandSender) executeBounded(ref ledger.Ref, cmd *ledger.Command) (ledger.Extent, error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.opts.CallTimeout)
	defer cancel()
	return s.execute(ctx, ref, cmd)
}

// execute sends an idempotent command to the group's leader until it is settled or ctx ends.
func (s *commandSender) execute(ctx context.Context, ref ledger.Ref, cmd *ledger.Command) (ledger.Extent, error) {
	last, unknown, nothing := ledger.ErrNotLeader, false, ledger.Extent{Last: ledger.NoEntry}
	most := s.opts.RetryMax
	if cmd.Op == ledger.OpClose {
		most = max(most, closeRetryMax)
	}
	for attempt := 0; s.pauseUpTo(ctx, attempt, most); attempt++ {
		address := s.topology.pick(ref.Group, attempt)
		r, err := s.executeAt(ctx, address, ref.Group, cmd)
		if err != nil {
			s.topology.notLeader(ref.Group, address)
			unknown = unknown || !errors.Is(err, bookierpc.ErrNotSent)
			last = err
			continue
		}
		switch v := bookierpc.OutcomeOf(r.Code).Verdict; {
		case v == bookierpc.Settled:
			s.topology.setLeader(ref.Group, address)
			return ledger.Extent{Last: ledger.EntryID(r.Last), Bytes: r.Bytes}, bookierpc.Describe(r)
		case r.Code == bookiepb.Code_READ_ONLY && cmd.Op == ledger.OpCreate && !unknown:
			return nothing, fmt.Errorf("%s of %v: %w", cmd.Op, ref, bookierpc.Describe(r)) // another group may have room
		case v == bookierpc.NotHere:
			s.topology.notLeader(ref.Group, address)
			s.topology.setLeader(ref.Group, r.Leader)
		case v == bookierpc.Maybe:
			unknown = true
		}
		last = bookierpc.Describe(r)
	}
	if cmd.Op != ledger.OpCreate { // Create tries other groups first
		last = s.outages.explain(s.outages.ofGroup(ref.Group), last)
	}
	if unknown {
		return nothing, fmt.Errorf("%w: %s of %v: %w", ledger.ErrUnknown, cmd.Op, ref, last)
	}
	return nothing, fmt.Errorf("%s of %v: %w", cmd.Op, ref, last)
}

// executeKey says which commands may share a request. Creates get their own, because a full disk refuses the whole request.
type executeKey struct {
	address string
	group   ledger.GroupID
	creates bool
}

// execution is one attempt of a command.
type execution struct {
	ctx    context.Context
	cmd    *ledger.Command
	result bookiepb.PlainResult
	done   chan error // holds one
}

func (s *commandSender) executeAt(
	ctx context.Context, address string, group ledger.GroupID, cmd *ledger.Command,
) (bookiepb.PlainResult, error) {
	if _, err := s.conns.ready(ctx, address, callLane); err != nil {
		return bookiepb.PlainResult{}, err
	}
	e := &execution{ctx: ctx, cmd: cmd, done: make(chan error, 1)}
	s.batches.add(executeKey{address, group, cmd.Op == ledger.OpCreate}, e)
	select {
	case err := <-e.done:
		return e.result, err
	case <-ctx.Done():
		return bookiepb.PlainResult{}, bookierpc.TransportError(address, ctx.Err())
	}
}

func (s *commandSender) sendBatch(key executeKey, all []*execution, ended func()) {
	s.async(func() {
		defer ended()
		all = slices.DeleteFunc(all, func(e *execution) bool { return e.ctx.Err() != nil })
		unanswered, err := s.executeAll(key, all)
		for _, e := range unanswered {
			e.done <- bookierpc.TransportError(key.address, err)
		}
	})
}

// executeAll sends several commands on an append stream of their own, which bookies of every build accept.
func (s *commandSender) executeAll(key executeKey, all []*execution) (unanswered []*execution, _ error) {
	conn, err := s.conns.get(key.address, callLane)
	if err != nil || len(all) == 0 {
		return all, err
	}
	var commands []byte
	for _, e := range all {
		commands = e.cmd.AppendTo(commands)
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.opts.TryTimeout)
	defer cancel()
	if len(all) == 1 {
		resp, err := bookiepb.NewBookieClient(conn).Execute(ctx, &bookiepb.ExecuteRequest{Group: uint32(key.group), Command: commands})
		if err != nil {
			return all, err
		}
		all[0].answer(resp.GetResult().Plain())
		return nil, nil
	}
	rpc, err := bookiepb.NewBookieClient(conn).Append(grpcmeta.AppendToOutgoingContext(withGroup(ctx, key.group),
		bookierpc.UrgentHeader, "1"))
	if err != nil {
		return all, err
	}
	_ = rpc.Send(&bookiepb.AppendRequest{Commands: commands}) // RecvMsg tells why it failed
	for len(all) > 0 && err == nil {
		var answers bookiepb.AppendResults
		if err = rpc.RecvMsg(&answers); err == nil {
			all, err = answerInOrder(all, answers.Results)
		}
	}
	return all, err
}

func answerInOrder(all []*execution, results []bookiepb.PlainResult) (unanswered []*execution, _ error) {
	for _, r := range results {
		switch {
		case len(all) > 0 && r.Ledger == uint64(all[0].cmd.Ledger):
			all[0].answer(r)
			all = all[1:]
		case bookierpc.OutcomeOf(r.Code).Verdict != bookierpc.Settled: // one refusal for the rest of the stream
			for _, e := range all {
				e.answer(r)
			}
			return nil, nil
		default:
			return all, fmt.Errorf("%w: unexpected answer %v for ledger %d", bookierpc.ErrProtocol, r.Code, r.Ledger)
		}
	}
	return all, nil
}

func (e *execution) answer(r bookiepb.PlainResult) {
	e.result = r
	e.done <- nil
}
