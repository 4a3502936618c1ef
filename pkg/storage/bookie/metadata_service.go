package bookie

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"google.golang.org/grpc"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"geminga/pkg/security/mtls"
	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/metagroup"
	"geminga/pkg/storage/bookie/meters"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

const (
	watchPage = 1 << 20

	// The queries of a Get are for small things: a large one must not delay those that share its request.
	queryItems  = 256     // of one query
	queriesSize = 2 << 20 // of keys and values, after which no query is answered
)

var errNoMember = fmt.Errorf("%w: not a member of the metadata group", ledger.ErrNotLeader)

// metadataService implements bookiepb.MetadataServer. Reads are linearizable: only the leader answers, after a quorum has
// confirmed it, and it acknowledges a commit only once it has applied it.
type metadataService struct {
	bookiepb.UnimplementedMetadataServer
	meta    func() *metagroup.Group
	client  *peers.MetaClient
	self    datadir.Identity
	metrics *meters.Metrics
	log     *slog.Logger
}

// leader returns the group if this member is its confirmed leader, and otherwise a refusal.
func (s *metadataService) leader(ctx context.Context) (*metagroup.Group, *bookiepb.Result) {
	g := s.meta()
	if g == nil {
		return nil, fault.Failure(errNoMember, s.client.LeaderHint())
	}
	if err := g.Verifier.Verify(ctx); err != nil {
		if !errors.Is(err, ledger.ErrUnknown) {
			err = ledger.ErrNotLeader // nothing was read: another member may answer
		}
		return nil, fault.Failure(err, g.LeaderHint())
	}
	if uuid := s.uncheckedUUID(ctx); uuid != "" {
		if own, _ := g.FSM.Get(metadata.UUIDKey); string(own.Value) != uuid {
			return nil, fault.Failure(errOtherMetadata, "")
		}
	}
	return g, nil
}

var errOtherMetadata = fmt.Errorf("%w: these are the metadata of another cluster", ledger.ErrNotLeader)

// uncheckedUUID returns the caller's UUID if callerCheck had none to compare it with. The metadata of a new cluster answer a
// moment before their bookies know it, and the brokers of a wiped one must not get in then.
func (s *metadataService) uncheckedUUID(ctx context.Context) string {
	if named := grpcmeta.ValueFromIncomingContext(ctx, bookiepb.UUIDHeader); len(named) > 0 && named[0] != s.self.UUID.Get() {
		return named[0]
	}
	return ""
}

func (s *metadataService) Get(ctx context.Context, req *bookiepb.GetRequest) (*bookiepb.GetResponse, error) {
	g, refusal := s.leader(ctx)
	if refusal != nil {
		return &bookiepb.GetResponse{Result: refusal}, nil
	}
	it, _ := g.FSM.Get(req.GetKey())
	return &bookiepb.GetResponse{Result: fault.OKResult(), Item: itemToPB(it, false), Others: answerAll(g.FSM, req.GetOthers())}, nil
}

func answerAll(state *metagroup.FSM, queries []*bookiepb.Query) []*bookiepb.Answer {
	answers, size := make([]*bookiepb.Answer, len(queries)), 0
	for i, q := range queries {
		a := &bookiepb.Answer{}
		var items []metadata.Item
		answers[i] = a
		switch {
		case size > queriesSize:
			a.TooLarge = true
		case q.GetPrefix():
			items, a.TooLarge = state.List(q.GetKey(), "", queryItems)
		default:
			if it, _ := state.Get(q.GetKey()); it.Version != 0 {
				items = []metadata.Item{it}
			}
		}
		if a.TooLarge {
			continue
		}
		for _, it := range items {
			a.Items, size = append(a.Items, itemToPB(it, false)), size+len(it.Key)+len(it.Value)
		}
	}
	return answers
}

func (s *metadataService) List(ctx context.Context, req *bookiepb.ListRequest) (*bookiepb.ListResponse, error) {
	g, refusal := s.leader(ctx)
	if refusal != nil {
		return &bookiepb.ListResponse{Result: refusal}, nil
	}
	limit := metagroup.ListPage
	if n := int(req.GetLimit()); n > 0 {
		limit = min(limit, n)
	}
	items, more := g.FSM.List(req.GetPrefix(), req.GetAfter(), limit)
	out := &bookiepb.ListResponse{Result: fault.OKResult(), Items: make([]*bookiepb.Item, len(items)), More: more}
	for i, it := range items {
		out.Items[i] = itemToPB(it, req.GetKeysOnly())
	}
	return out, nil
}

func (s *metadataService) Commit(ctx context.Context, req *bookiepb.CommitRequest) (*bookiepb.CommitResponse, error) {
	g := s.meta()
	if g == nil {
		return &bookiepb.CommitResponse{Result: fault.Failure(errNoMember, s.client.LeaderHint()), Failed: -1}, nil
	}
	if s.uncheckedUUID(ctx) != "" {
		if _, refusal := s.leader(ctx); refusal != nil {
			return &bookiepb.CommitResponse{Result: refusal, Failed: -1}, nil
		}
	}
	txn, err := metadata.DecodeTxn(req.GetTxn())
	if err != nil {
		return &bookiepb.CommitResponse{Result: fault.Failure(err, ""), Failed: -1}, nil
	}
	out, err := g.Commit(ctx, &txn)
	s.auditLog(ctx, &txn, cmp.Or(err, out.Err))
	if err != nil {
		return &bookiepb.CommitResponse{Result: fault.Failure(err, g.LeaderHint()), Failed: -1}, nil
	}
	resp := &bookiepb.CommitResponse{
		Result: fault.OKResult(), Versions: out.Versions, Revision: out.Revision, Failed: int32(out.Failed),
	}
	if out.Err != nil {
		resp.Result = fault.Failure(out.Err, "")
	}
	return resp, nil
}

// auditLog logs who changed the mode of a bookie, which is all that operators change. It runs on the metadata leader.
func (s *metadataService) auditLog(ctx context.Context, txn *metadata.Txn, err error) {
	result := "applied"
	if errors.Is(err, ledger.ErrUnknown) {
		result = "unknown"
	} else if err != nil {
		return // nothing has changed
	}
	for _, op := range txn.Ops {
		id, isMode := strings.CutPrefix(op.Key, metadata.BookieModesPrefix)
		if from, ok := peer.FromContext(ctx); isMode && ok {
			s.log.InfoContext(ctx, "Audit", "role", mtls.PeerName(from.Addr), "remote", from.Addr.String(),
				"target", id, "mode", string(op.Value), "result", result)
		}
	}
}

// Watch ends if leadership is lost or the client falls behind.
func (s *metadataService) Watch(req *bookiepb.WatchRequest, stream grpc.ServerStreamingServer[bookiepb.WatchResponse]) error {
	ctx := stream.Context()
	if err := stream.SetHeader(s.self.Pairs()); err != nil {
		return err
	}
	g, refusal := s.leader(ctx)
	if refusal != nil {
		return stream.Send(&bookiepb.WatchResponse{Result: refusal})
	}
	s.metrics.Watchers.Add(1)
	defer s.metrics.Watchers.Add(-1)
	state, w := g.FSM.Watch(req.GetPrefix())
	defer g.FSM.Unwatch(w)
	// Check again: a loss of leadership before the watcher was registered has not ended it.
	if !g.IsReady() {
		return stream.Send(&bookiepb.WatchResponse{Result: fault.Failure(ledger.ErrNotLeader, g.LeaderHint())})
	}
	if err := sendState(stream, state, req.GetPrefix()); err != nil {
		return err
	}
	for {
		select {
		case <-w.Wake:
		case <-ctx.Done():
			return ctx.Err()
		}
		events, revision, ended := w.Take()
		switch {
		case ended && g.IsReady():
			return stream.Send(&bookiepb.WatchResponse{
				Result: fault.Failure(fmt.Errorf("%w: the watch fell behind", ledger.ErrOverloaded), ""),
			})
		case ended:
			return stream.Send(&bookiepb.WatchResponse{Result: fault.Failure(ledger.ErrNotLeader, g.LeaderHint())})
		}
		if err := sendEvents(stream, events, revision, true); err != nil {
			return err
		}
	}
}

func sendState(stream grpc.ServerStreamingServer[bookiepb.WatchResponse], state *metadata.Machine, prefix string) error {
	after := ""
	for {
		items, more := state.List(prefix, after, metagroup.ListPage)
		if err := sendEvents(stream, items, state.Revision(), false); err != nil {
			return err
		}
		if !more {
			return stream.Send(&bookiepb.WatchResponse{Synced: true, Revision: state.Revision()})
		}
		after = items[len(items)-1].Key
	}
}

func sendEvents(
	stream grpc.ServerStreamingServer[bookiepb.WatchResponse], items []metadata.Item, revision uint64, synced bool,
) error {
	for len(items) > 0 {
		out := &bookiepb.WatchResponse{Revision: revision, Synced: synced}
		for size := 0; len(items) > 0 && size < watchPage; items = items[1:] {
			size += len(items[0].Key) + len(items[0].Value) + 32
			out.Events = append(out.Events, &bookiepb.Event{Item: itemToPB(items[0], false)})
		}
		if err := stream.Send(out); err != nil {
			return err
		}
	}
	return nil
}

func itemToPB(it metadata.Item, keyOnly bool) *bookiepb.Item {
	out := &bookiepb.Item{Key: it.Key, Version: it.Version}
	if !keyOnly {
		out.Value = it.Value
	}
	return out
}
