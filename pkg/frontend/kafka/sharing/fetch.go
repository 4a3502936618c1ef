package sharing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/sharestate"
)

const (
	// maxFetch bounds an answer, whatever the client allows. Its first batch is exempt.
	maxFetch     = 16 << 20
	maxFetchWait = 30 * time.Second
	// failedWait bounds the wait of a fetch that has an error to tell. Without any, its client would ask again at full speed.
	failedWait = 50 * time.Millisecond
	// recordLimit is the mode in which MaxRecords also cuts a batch.
	recordLimit = 1
)

// Fetch serves a ShareFetch. It answers as soon as it has a record, whatever MinBytes says, since the locks run from then on.
func (s *Service) Fetch(ctx context.Context, c Client, req *kmsg.ShareFetchRequest) *Result {
	r, epoch := s.newRequest(ctx, c), req.ShareSessionEpoch
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			a := r.answerOf(Key{t.TopicID, p.Partition})
			a.named = true
			for _, b := range p.AcknowledgementBatches {
				a.acks = append(a.acks, sharestate.Ack{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes})
			}
			if epoch == openEpoch && len(a.acks) > 0 {
				return r.refuse(codeInvalidRequest, errors.New("the request that opens a session cannot acknowledge"))
			}
		}
	}
	if refused := r.begin(ctx, req.GroupID, req.MemberID, epoch, true); refused != nil {
		return refused
	}
	takes := epoch != closeEpoch && !req.IsRenewAck && req.MaxRecords > 0
	forgotten, ok := r.changeSession(req, takes)
	if !ok {
		return r.refuse(codeInvalidRequest, fmt.Errorf("a session has at most %d partitions", maxSessionPartitions))
	}
	r.open(ctx)
	r.acknowledge()
	r.letGo(forgotten)
	if takes {
		r.take(ctx, req)
	}
	return r.finish(ctx, epoch)
}

// changeSession puts the partitions in the order in which they are read, and returns those that the member has forgotten.
func (r *request) changeSession(req *kmsg.ShareFetchRequest, takes bool) (forgotten []entry, ok bool) {
	var keys []Key
	for _, t := range req.ForgottenTopicsData {
		for _, partition := range t.Partitions {
			keys = append(keys, Key{t.TopicID, partition})
		}
	}
	entries, ok := r.session.change(r.Partitions, keys)
	r.Partitions = r.Partitions[:0]
	for _, e := range entries {
		if !e.fetches {
			forgotten = append(forgotten, e)
		}
		a := r.byKey[e.key]
		if a == nil && e.fetches && takes {
			a = &Answer{Key: e.key}
		}
		if a != nil {
			a.fetches, a.admitted = e.fetches && takes, e.admitted
			r.Partitions = append(r.Partitions, a)
		}
	}
	return forgotten, ok
}

// letGo ends the member's part in those of its forgotten partitions in which it holds nothing.
func (r *request) letGo(forgotten []entry) {
	var keys []Key
	for _, e := range forgotten {
		if e.partition != nil && e.partition.Holds(r.session.holder) && !e.partition.Closed() {
			continue
		}
		if e.partition != nil {
			e.partition.Detach(r.session.holder, true)
		}
		keys = append(keys, e.key)
	}
	if len(keys) > 0 {
		r.session.drop(keys)
	}
}

func (r *request) take(ctx context.Context, req *kmsg.ShareFetchRequest) {
	f := &sharepartition.Fetch{
		Claim: sharestate.Claim{
			Holder: r.session.holder, MaxRecords: int64(req.MaxRecords), Strict: req.ShareAcquireMode == recordLimit,
			MaxLocks: int64(r.settings.MaxLocks), DeliveryLimit: int16(r.settings.DeliveryLimit),
		},
		Rules: r.rules(), Committed: r.settings.Committed, ReadAhead: r.ReadAhead,
		MaxBytes: min(maxFetch, max(1, int(req.MaxBytes))),
	}
	if !r.attach() {
		return
	}
	began, wait := time.Now(), min(maxFetchWait, time.Duration(req.MaxWaitMillis)*time.Millisecond)
	for {
		turn := r.takeTurn(ctx, f)
		if slices.ContainsFunc(r.Partitions, func(a *Answer) bool { return a.err != nil }) {
			wait = min(wait, failedWait)
		}
		left := wait - time.Since(began)
		switch {
		case f.Records > 0:
			return
		case turn == heldBack && !r.awaitIsolation(ctx, left):
			return
		case turn != heldBack && !r.await(ctx, f, left, turn):
			return
		case r.grantChanges() != r.grants: // a permission may have been revoked during the wait; the next request checks that
			return
		}
	}
}

// takeFromAll gives each partition one chance, until the fetch is full. It returns the last that it has asked.
func (r *request) takeFromAll(ctx context.Context, f *sharepartition.Fetch) (last *sharepartition.Partition) {
	for _, a := range r.Partitions {
		if a.isRead() && !f.Full() {
			a.err, last = a.partition.Take(ctx, a.source, f, &a.Taken), a.partition
		}
	}
	return last
}

func (a *Answer) isRead() bool { return a.fetches && a.err == nil }

// attach reports false if the session has ended, perhaps before it could see the partitions of this request.
func (r *request) attach() bool {
	m := sharepartition.Member{
		Holder: r.session.holder, ID: r.session.member, Stalled: &r.session.isolation.stalled, Client: r.client.AsFetcher(),
	}
	for _, a := range r.Partitions {
		if a.isRead() {
			a.partition.Attach(m)
		}
	}
	select {
	case <-r.session.ended:
	default:
		return true
	}
	for _, a := range r.Partitions {
		if a.isRead() {
			a.partition.Detach(m.Holder, true)
		}
	}
	return false
}

// await reports whether a partition may have got something before the time is over.
func (r *request) await(ctx context.Context, f *sharepartition.Fetch, wait time.Duration, last turn) bool {
	if wait <= 0 {
		return false
	}
	woken, retries := make(chan struct{}, 1), false
	wake := func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	}
	for _, a := range r.Partitions {
		switch {
		case !a.isRead():
		case a.RetryIn > 0:
			wait, retries = min(wait, a.RetryIn), true
		default:
			a.waiter.Wake = wake
			a.partition.Wait(&a.waiter, a.source.Log(), f)
			defer a.partition.Cancel(&a.waiter)
		}
	}
	if last == tookOrdinary && r.needsIsolation() { // such a record has come back between that turn and Wait
		return true
	}
	over := time.NewTimer(wait)
	defer over.Stop()
	select {
	case <-woken:
		return true
	case <-over.C:
		return retries
	case <-r.session.isolation.changed:
		return true
	case <-r.session.ended:
	case <-ctx.Done():
	}
	return false
}
