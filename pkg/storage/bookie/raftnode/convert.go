package raftnode

import (
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"geminga/rpc/bookiepb"
)

// These functions convert between raft's messages and protobuf. They share payloads instead of copying them.

func headerToPB(h raft.RPCHeader) *bookiepb.RaftHeader {
	return &bookiepb.RaftHeader{ProtocolVersion: int32(h.ProtocolVersion), Id: h.ID, Addr: h.Addr}
}

func headerFromPB(h *bookiepb.RaftHeader) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersion(h.GetProtocolVersion()), ID: h.GetId(), Addr: h.GetAddr()}
}

// AppendToPB encodes a call of AppendEntries.
func AppendToPB(a *raft.AppendEntriesRequest) *bookiepb.AppendEntries {
	m := &bookiepb.AppendEntries{
		Header: headerToPB(a.RPCHeader), Term: a.Term, Leader: a.Leader, //nolint:staticcheck // still sent by the library
		PrevLogEntry: a.PrevLogEntry, PrevLogTerm: a.PrevLogTerm, LeaderCommitIndex: a.LeaderCommitIndex,
	}
	logs := make([]bookiepb.RaftLog, len(a.Entries))
	m.Entries = make([]*bookiepb.RaftLog, len(a.Entries))
	for i, e := range a.Entries {
		l := &logs[i]
		l.Index, l.Term, l.Type, l.Data, l.Extensions = e.Index, e.Term, uint32(e.Type), e.Data, e.Extensions
		if !e.AppendedAt.IsZero() {
			l.AppendedAtNanos = e.AppendedAt.UnixNano()
		}
		m.Entries[i] = l
	}
	return m
}

func appendFromPB(m *bookiepb.AppendEntries) (*raft.AppendEntriesRequest, error) {
	a := &raft.AppendEntriesRequest{
		RPCHeader: headerFromPB(m.GetHeader()), Term: m.GetTerm(), Leader: m.GetLeader(),
		PrevLogEntry: m.GetPrevLogEntry(), PrevLogTerm: m.GetPrevLogTerm(), LeaderCommitIndex: m.GetLeaderCommitIndex(),
	}
	logs := make([]raft.Log, len(m.GetEntries()))
	a.Entries = make([]*raft.Log, len(m.GetEntries()))
	for i, l := range m.GetEntries() {
		if err := checkEntry(l, m.GetPrevLogEntry()+1+uint64(i)); err != nil {
			return nil, err
		}
		e := &logs[i]
		e.Index, e.Term, e.Type, e.Data, e.Extensions = l.GetIndex(), l.GetTerm(), raft.LogType(l.GetType()),
			l.GetData(), l.GetExtensions()
		if n := l.GetAppendedAtNanos(); n != 0 {
			e.AppendedAt = time.Unix(0, n)
		}
		a.Entries[i] = e
	}
	return a, nil
}

// checkEntry refuses an unknown type or an invalid configuration, on which raft would panic at every start, and a gap,
// which would clear the log.
func checkEntry(l *bookiepb.RaftLog, index uint64) error {
	switch t := raft.LogType(l.GetType()); {
	case l.GetIndex() != index:
		return fmt.Errorf("log entry %d follows %d", l.GetIndex(), index-1)
	case l.GetType() > uint32(raft.LogConfiguration), t == raft.LogAddPeerDeprecated, t == raft.LogRemovePeerDeprecated:
		return fmt.Errorf("log entry %d has unknown type %d", l.GetIndex(), l.GetType())
	case t == raft.LogConfiguration:
		if err := checkConfiguration(l.GetData()); err != nil {
			return fmt.Errorf("log entry %d: %w", l.GetIndex(), err)
		}
	}
	return nil
}

func checkConfiguration(b []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("not a configuration: %v", p)
		}
	}()
	raft.DecodeConfiguration(b)
	return nil
}

// SnapshotHeadToPB encodes the description of a snapshot.
func SnapshotHeadToPB(a *raft.InstallSnapshotRequest) *bookiepb.InstallSnapshotHead {
	return &bookiepb.InstallSnapshotHead{
		Header: headerToPB(a.RPCHeader), SnapshotVersion: uint64(a.SnapshotVersion), Term: a.Term, Leader: a.Leader,
		LastLogIndex: a.LastLogIndex, LastLogTerm: a.LastLogTerm, Peers: a.Peers,
		Configuration: a.Configuration, ConfigurationIndex: a.ConfigurationIndex, Size: a.Size,
	}
}

// SnapshotHeadFromPB decodes it, and refuses a configuration on which raft would panic.
func SnapshotHeadFromPB(m *bookiepb.InstallSnapshotHead) (*raft.InstallSnapshotRequest, error) {
	if err := checkConfiguration(m.GetConfiguration()); err != nil {
		return nil, fmt.Errorf("snapshot of index %d: %w", m.GetLastLogIndex(), err)
	}
	return &raft.InstallSnapshotRequest{
		RPCHeader: headerFromPB(m.GetHeader()), SnapshotVersion: raft.SnapshotVersion(m.GetSnapshotVersion()),
		Term: m.GetTerm(), Leader: m.GetLeader(), LastLogIndex: m.GetLastLogIndex(), LastLogTerm: m.GetLastLogTerm(),
		Peers: m.GetPeers(), Configuration: m.GetConfiguration(), ConfigurationIndex: m.GetConfigurationIndex(), Size: m.GetSize(),
	}, nil
}

func requestFromPB(m *bookiepb.RaftRequest) (any, error) {
	switch b := m.GetBody().(type) {
	case *bookiepb.RaftRequest_AppendEntries:
		return appendFromPB(b.AppendEntries)
	case *bookiepb.RaftRequest_RequestVote:
		v := b.RequestVote
		return &raft.RequestVoteRequest{
			RPCHeader: headerFromPB(v.GetHeader()), Term: v.GetTerm(), Candidate: v.GetCandidate(),
			LastLogIndex: v.GetLastLogIndex(), LastLogTerm: v.GetLastLogTerm(), LeadershipTransfer: v.GetLeadershipTransfer(),
		}, nil
	case *bookiepb.RaftRequest_RequestPreVote:
		v := b.RequestPreVote
		return &raft.RequestPreVoteRequest{
			RPCHeader: headerFromPB(v.GetHeader()), Term: v.GetTerm(), LastLogIndex: v.GetLastLogIndex(), LastLogTerm: v.GetLastLogTerm(),
		}, nil
	case *bookiepb.RaftRequest_TimeoutNow:
		return &raft.TimeoutNowRequest{RPCHeader: headerFromPB(b.TimeoutNow.GetHeader())}, nil
	}
	return nil, fmt.Errorf("unknown raft call %T", m.GetBody())
}

// outcomeToPB encodes raft's answer or the error. Invalid UTF-8 in an error would fail to encode and break the lane.
func outcomeToPB(resp any, err error) *bookiepb.RaftResponse {
	if err != nil {
		return &bookiepb.RaftResponse{Error: strings.ToValidUTF8(err.Error(), "?")}
	}
	m := &bookiepb.RaftResponse{}
	switch r := resp.(type) {
	case *raft.AppendEntriesResponse:
		m.Body = &bookiepb.RaftResponse_AppendEntries{AppendEntries: &bookiepb.AppendEntriesResult{
			Header: headerToPB(r.RPCHeader), Term: r.Term, LastLog: r.LastLog, Success: r.Success, NoRetryBackoff: r.NoRetryBackoff,
		}}
	case *raft.RequestVoteResponse:
		m.Body = &bookiepb.RaftResponse_RequestVote{RequestVote: &bookiepb.VoteResult{
			Header: headerToPB(r.RPCHeader), Term: r.Term, Peers: r.Peers, Granted: r.Granted,
		}}
	case *raft.RequestPreVoteResponse:
		m.Body = &bookiepb.RaftResponse_RequestPreVote{RequestPreVote: &bookiepb.VoteResult{
			Header: headerToPB(r.RPCHeader), Term: r.Term, Granted: r.Granted,
		}}
	case *raft.TimeoutNowResponse:
		m.Body = &bookiepb.RaftResponse_TimeoutNow{TimeoutNow: &bookiepb.TimeoutNowResult{Header: headerToPB(r.RPCHeader)}}
	case *raft.InstallSnapshotResponse:
		m.Body = &bookiepb.RaftResponse_InstallSnapshot{InstallSnapshot: &bookiepb.SnapshotResult{
			Header: headerToPB(r.RPCHeader), Term: r.Term, Success: r.Success,
		}}
	default:
		m.Error = fmt.Sprintf("unexpected answer %T", resp)
	}
	return m
}
