package bookied

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"geminga/rpc/bookiepb"
)

const (
	// shorter than the HTTP server's timeout for a check, so that the caller gets the reason
	readyTimeout        = 500 * time.Millisecond
	notReadyLogInterval = 10 * time.Second
)

// ready returns nil when the bookie serves, and otherwise what it waits for.
func (s *server) ready(ctx context.Context) error {
	try, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	err := s.bookie.Ready(try)
	if errors.Is(err, context.DeadlineExceeded) {
		return whyNotReady(s.bookie.Status())
	}
	if err != nil {
		return err
	}
	return errors.Join(s.bookie.Decommissioned(), s.bookie.Replacing())
}

// checkEntries returns an error if entries are known to be lost. The others are still served, but an operator has to act.
func (s *server) checkEntries(context.Context) error { return s.bookie.Unreadable() }

// whyNotReady explains why a bookie is not ready.
func whyNotReady(st *bookiepb.StatusResponse) error {
	if m := st.GetMetadata(); m != nil && m.GetLeaderId() == "" {
		return fmt.Errorf("the metadata group has no leader: a majority of %s must run and reach each other%s",
			strings.Join(m.GetReplicas(), ", "), diskHint(st))
	}
	for _, g := range st.GetGroups() {
		if g.GetLeaderId() == "" {
			return fmt.Errorf("ledger group %d has no leader: a majority of %s must run and reach each other%s",
				g.GetGroup(), strings.Join(g.GetReplicas(), ", "), diskHint(st))
		}
	}
	for _, g := range st.GetGroups() {
		if g.GetFilling() {
			return fmt.Errorf(
				"ledger group %d lacks entries of %d log records here, as far as is known: they are fetched from its other replicas, %s",
				g.GetGroup(), g.GetMissing(), strings.Join(g.GetReplicas(), ", "))
		}
	}
	for _, g := range st.GetGroups() {
		if g.GetBehind() {
			return fmt.Errorf(
				"ledger group %d catches up here: it has applied %d, and its leader, %s, had committed more when this bookie came",
				g.GetGroup(), g.GetApplied(), g.GetLeaderId())
		}
	}
	if m := st.GetMetadata(); m.GetBehind() {
		return fmt.Errorf(
			"the metadata catch up here: this bookie has applied %d, and their leader, %s, had committed more when it came",
			m.GetApplied(), m.GetLeaderId())
	}
	if len(st.GetGroups()) > 0 {
		return errors.New("not all ledger groups are served here yet: a replica may be damaged, and get what it lacks from the " +
			"others of its group; the log says so")
	}
	return errors.New("no ledger group is open here: it waits for the metadata, to be registered there and to be told of its " +
		"groups, or they cannot be opened")
}

// diskHint returns a hint for a read-only bookie: with a full disk it cannot store a vote, and so gives none.
func diskHint(st *bookiepb.StatusResponse) string {
	if !st.GetReadOnly() {
		return ""
	}
	return ", and have space on their disks: this one takes no entries, look whether its disk is full"
}

// logReadiness logs the ready line once the metadata answers and the groups have leaders. Until then it periodically logs why
// not.
func (s *server) logReadiness(ctx context.Context) {
	complained := time.Now()
	for ctx.Err() == nil {
		err := s.ready(ctx)
		switch {
		case err == nil:
			s.log.Info("bookied is ready", "bookie", s.bookie.BookieID(), "grpc", s.bookie.Address())
			return
		case ctx.Err() != nil:
			return
		case time.Since(complained) >= notReadyLogInterval:
			complained = time.Now()
			s.log.Warn("bookied is not ready yet", "bookie", s.bookie.BookieID(), "reason", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(readyTimeout): // ready returns at once for a failed bookie
		}
	}
}
