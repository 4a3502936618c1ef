package bookieclient

import (
	"context"
	"fmt"
	"slices"

	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/bookierpc"
	"geminga/pkg/ledger"
	"geminga/rpc/bookiepb"
)

// executeKey says which commands may share a request. Creations go apart, because a full disk refuses all of their request.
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

func (c *Client) executeAt(ctx context.Context, address string, group ledger.GroupID, cmd *ledger.Command) (bookiepb.PlainResult, error) {
	if _, err := c.conns.ready(ctx, address, callLane); err != nil {
		return bookiepb.PlainResult{}, err
	}
	e := &execution{ctx: ctx, cmd: cmd, done: make(chan error, 1)}
	c.executions.add(executeKey{address, group, cmd.Op == ledger.OpCreate}, e)
	select {
	case err := <-e.done:
		return e.result, err
	case <-ctx.Done():
		return bookiepb.PlainResult{}, bookierpc.TransportError(address, ctx.Err())
	}
}

func (c *Client) sendExecutions(key executeKey, all []*execution, ended func()) {
	c.async(func() {
		defer ended()
		all = slices.DeleteFunc(all, func(e *execution) bool { return e.ctx.Err() != nil })
		unanswered, err := c.executeAll(key, all)
		for _, e := range unanswered {
			e.done <- bookierpc.TransportError(key.address, err)
		}
	})
}

// executeAll sends several commands on an append stream of their own, which bookies of every build accept.
func (c *Client) executeAll(key executeKey, all []*execution) (unanswered []*execution, _ error) {
	conn, err := c.conns.get(key.address, callLane)
	if err != nil || len(all) == 0 {
		return all, err
	}
	var commands []byte
	for _, e := range all {
		commands = e.cmd.AppendTo(commands)
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.opts.TryTimeout)
	defer cancel()
	if len(all) == 1 {
		resp, err := bookiepb.NewBookieClient(conn).Execute(ctx, &bookiepb.ExecuteRequest{Group: uint32(key.group), Command: commands})
		if err != nil {
			return all, err
		}
		all[0].answer(resp.GetResult().Plain())
		return nil, nil
	}
	rpc, err := bookiepb.NewBookieClient(conn).Append(grpcmeta.AppendToOutgoingContext(withGroup(ctx, key.group), bookierpc.UrgentHeader, "1"))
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
