package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/fetchsession"
	"geminga/pkg/frontend/kafka/relay"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/security/authz"
	"geminga/pkg/security/quota"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/transactions/txnbuffer"
)

const (
	// maxFetch bounds an answer, whatever the client allows. Its first batch is exempt.
	maxFetch = 16 << 20
	// maxReadAhead bounds what a broker reads for consumers that have not asked for it yet.
	maxReadAhead = 32 << 20
	maxFetchWait = 30 * time.Second
	// A Fetch that has enough for an answer reads no further backlog after maxFetchReading. Hundreds of them on a busy disk could
	// take longer than the client waits.
	maxFetchReading = 500 * time.Millisecond
)

// fetched is the result of a Fetch. It is encoded by hand, so that stored batches are not copied.
type fetched struct {
	*kmsg.FetchResponse
	request      *kmsg.FetchRequest
	plan         fetchsession.Plan
	session      *fetchsession.Session // nil: the request has none
	partitions   []fetchedPartition
	bytes        int
	failed       bool
	full         bool // a limit has cut a partition short
	overdue      bool // see maxFetchReading
	passed       bool // some offsets have no record for the consumer, which must learn that
	showsMarkers bool // see fetcher.showsMarkers
	redirected   bool // a partition is to be read from another broker

	excerpts *relay.Excerpts // nil unless another broker asks, and reads the entries itself; see relayedPartition
	endsWait <-chan struct{} // nil unless another broker asks

	waitedForStore time.Duration
}

type fetchedPartition struct {
	wanted             *fetchsession.Partition
	reader             *partitionReader // nil unless this broker owns the partition
	nearby             *nearbyReader    // nil unless it reads the partition from its owner
	preferred          *int32           // the broker that the consumer should ask instead
	offset             int64            // the next to read
	limit              int
	err                error
	start, stable, end int64
	committed          bool // the isolation level is read_committed
	aborted            abortedList
	batches            []ledger.Payload
	bytes              int
	messages           int64
	passed             int           // bytes of the entries that have no record for the consumer
	endsInGap          bool          // the last entry was such a one
	pause              time.Duration // for which the topic's dispatch rate holds back what is there
	waitsForStore      bool
	waitsForTurn       bool // see fetch_turns.go
}

// Fetch returns whole batches from each partition's offset on, and waits for MinBytes unless a partition has an error or is full.
// The first batch comes even if it is beyond the limits. See abortedList for read_committed.
func handleFetch(ctx context.Context, c *fetcher, req *kmsg.FetchRequest) kmsg.Response {
	f := &fetched{FetchResponse: kmsg.NewPtrFetchResponse(), request: req, showsMarkers: c.showsMarkers(req)}
	began := time.Now()
	c.consumes = c.consumes || req.Rack != ""
	c.readAhead()
	req.MaxBytes = c.quota.limitFetch(req.MaxBytes)
	f.plan = c.session.Begin(req, c.outdated(), began)
	c.nearby.forgetIfTooMany()
	if f.plan.ID != 0 {
		f.session = &c.session
	}
	f.visit(ctx, c, f.plan.Visit)
	f.takeTurns(&c.catchUp)
	c.turn++
	f.askOwners(ctx, cmp.Or(c.front.own.MaxFetchReading, maxFetchReading))
	f.readUntil(ctx, c, min(maxFetchWait, time.Duration(req.MaxWaitMillis)*time.Millisecond)-time.Since(began))
	f.finish(ctx, c)
	f.ThrottleMillis = c.quota.spend(quota.Consumer, f.bytes)
	c.front.core.Options.Traffic.Add(traffic.Consume, req.Rack, f.bytes)
	return f
}

// readUntil reads the partitions until the Fetch has enough, or has waited for so long. Once a permission may have been revoked, it
// reads no more from the partitions that it has checked before: the consumer's next Fetch checks them again.
func (f *fetched) readUntil(ctx context.Context, c *fetcher, longest time.Duration) {
	wait := time.NewTimer(longest)
	defer wait.Stop()
	for {
		f.readAll(ctx, c, cmp.Or(c.front.own.MaxFetchReading, maxFetchReading))
		if !f.wantsMore() || !f.await(ctx, wait.C) || len(f.partitions) > 0 && c.outdated() {
			return
		}
		if f.session != nil {
			f.visit(ctx, c, f.session.TakeWoken())
		}
	}
}

// visit adds partitions to those that the Fetch reads.
func (f *fetched) visit(ctx context.Context, c *fetcher, partitions []*fetchsession.Partition) {
	first, keys := len(f.partitions), make([]partitionKey, 0, len(partitions))
	f.partitions = slices.Grow(f.partitions, len(partitions))
	grants := c.grantChanges()
	for _, p := range partitions {
		nearby := c.nearby.known(f.keyOf(p), grants)
		if nearby == nil {
			keys = append(keys, f.keyOf(p))
		}
		f.partitions = append(f.partitions, fetchedPartition{
			wanted: p, nearby: nearby, offset: p.Offset, limit: int(p.MaxBytes), start: -1, stable: -1, end: -1,
			committed: f.request.IsolationLevel == readCommitted,
		})
	}
	readers, errs := c.openReaders(ctx, keys, authz.Consume)
	var elsewhere []*fetchedPartition
	for i := first; i < len(f.partitions); i++ {
		p := &f.partitions[i]
		if p.nearby != nil {
			continue
		}
		p.begin(c, readers[0], errs[0])
		readers, errs = readers[1:], errs[1:]
		f.redirect(ctx, c, p)
		if f.isOwnedElsewhere(c, p.err) {
			elsewhere = append(elsewhere, p)
		} else {
			c.nearby.forget(f.keyOf(p.wanted))
		}
	}
	f.openNearby(ctx, c, elsewhere, grants)
}

func (f *fetched) keyOf(p *fetchsession.Partition) partitionKey {
	return partitionKey{refIn(f.request.Version >= 13, p.Topic, p.TopicID), p.Index}
}

// takeTurns leaves some of the partitions whose consumer is behind to its next fetches.
func (f *fetched) takeTurns(turns *catchUpQueue) {
	turns.Begin(time.Now(), f.backlogs(), int(f.request.MinBytes))
	for i := range f.partitions {
		p := &f.partitions[i]
		p.waitsForTurn = p.continuesBacklog() && p.reader.catchUp.Waits()
	}
}

// planReads chooses the partitions to read ahead.
func (f *fetched) planReads(c *fetcher, now time.Time) {
	c.catchUp.End(now, f.backlogs())
	for i := range f.partitions {
		if p := &f.partitions[i]; p.continuesBacklog() && p.reader.catchUp.IsNext() {
			c.plan(p)
		}
	}
}

func (f *fetched) backlogs() (behind []*catchUpTurn) {
	for i := range f.partitions {
		if p := &f.partitions[i]; p.continuesBacklog() {
			behind = append(behind, &p.reader.catchUp)
		}
	}
	return behind
}

func (p *fetchedPartition) continuesBacklog() bool {
	return p.err == nil && p.reader != nil && p.reader.catchUp.IsBehind() && p.offset == p.reader.next.Offset
}

func (f *fetched) wantsMore() bool {
	hasNews := f.failed || f.full || f.passed || f.redirected
	return !hasNews && (len(f.partitions) > 0 || f.session != nil) && f.bytes < int(f.request.MinBytes)
}

// finish leaves the partitions that the answer names.
func (f *fetched) finish(ctx context.Context, c *fetcher) {
	confirmOwner, now := c.front.confirmOwner(ctx), time.Now()
	for i := range f.partitions {
		p := &f.partitions[i]
		p.finish(c, confirmOwner, now, p.offset)
		p.skipGapAtEnd()
		if p.nearby != nil {
			p.finishNearby(c, f.keyOf(p.wanted))
		}
	}
	c.nearby.budget.endFetch()
	f.planReads(c, now)
	named := f.partitions[:0]
	for i := range f.partitions {
		p := &f.partitions[i]
		if f.showsMarkers {
			p.hideGapAtEnd()
		}
		if f.session != nil && p.err == nil && p.preferred == nil && len(p.batches) == 0 {
			f.session.Rest(p.wanted, p.source())
		}
		if p.hasNews() || !f.plan.Incremental {
			named = append(named, *p)
		}
	}
	f.partitions = named
}

// showsMarkers recognizes the Reader of segmentio/kafka-go by its pair of versions, which no other client has. It hands markers
// to its application as if they were records. So it gets none that moves it past offsets without records, and passes those with
// the next record.
func (c *fetcher) showsMarkers(req *kmsg.FetchRequest) bool {
	return c.oldestAPIVersions && req.Version == 10
}

// hideGapAtEnd is for a client that takes an answer without records for an error, unless it is at the end.
func (p *fetchedPartition) hideGapAtEnd() {
	if p.err == nil && len(p.batches) == 0 && p.offset == p.end {
		p.stable, p.end = p.wanted.Offset, p.wanted.Offset
	}
}

func (p *fetchedPartition) begin(c *fetcher, r *partitionReader, err error) {
	p.reader, p.err = r, err
	if r == nil {
		return
	}
	if r.marker == nil {
		r.marker = c.front.core.Catalog.Schemas.Bridge.NewMarker(r.loaded.Name)
	}
	if r.inDeletedTopic(p.offset) && !r.log.SameAsBefore() {
		p.err = offsetlog.ErrOutOfRange
	}
	r.loaded.Topic.Kafka().Fetchers().Begin(c.client, p.offset, c.asFetcher)
}

// source returns what wakes a Fetch that waits for the partition.
func (p *fetchedPartition) source() fetchsession.Log {
	if p.nearby != nil {
		return p.nearby
	}
	return p.reader.log
}

// finish ends the read of a partition that this broker owns. The topic keeps the records from the offset needed on.
func (p *fetchedPartition) finish(c *fetcher, confirmOwner func(*openPartition) error, now time.Time, needed int64) {
	r := p.reader
	if r == nil {
		return
	}
	if errors.Is(p.err, offsetlog.ErrOutOfRange) { // it makes the consumer give up its position
		p.err = cmp.Or(confirmOwner(&r.openPartition), p.err)
	}
	fetchers := r.loaded.Topic.Kafka().Fetchers()
	if r.prepaid {
		fetchers.End(c.client, needed, 0, 0, now)
	} else {
		fetchers.End(c.client, needed, p.messages, int64(p.bytes), now)
	}
	if r.log.UsesStore() {
		fetchers.SetWaitsForStore(c.client, p.bytes == 0 && (p.waitsForStore || errors.Is(p.err, ledger.ErrUnreadable)))
	}
	r.reached.offset = p.offset
	r.atEnd = p.err == nil && p.offset >= (offsetlog.Tail{Stable: p.stable, End: p.end}).Limit(p.committed)
	if !p.waitsForTurn { // an object store is fast only if all partitions read at once
		c.catchUp.Served(&r.catchUp, p.bytes, p.isBehind() && !r.log.UsesStore())
	}
	if p.isBehind() && r.log.UsesStore() {
		c.plan(p)
	}
}

// skipGapAtEnd adds a batch without records that moves the consumer past the offsets that have none for it.
func (p *fetchedPartition) skipGapAtEnd() {
	if p.endsInGap {
		skip := kafkabatch.SkipBatch(p.offset)
		p.batches, p.bytes = append(p.batches, ledger.Payload{Data: skip}), p.bytes+len(skip)
	}
}

// isBehind reports that the consumer will ask for as much again at once.
func (p *fetchedPartition) isBehind() bool {
	return p.err == nil && p.bytes >= p.limit/2 && p.bytes > 0 && p.offset < p.end && p.pause == 0 && !p.waitsForStore
}

// readAll begins with another partition in each turn, so that none starves.
func (f *fetched) readAll(ctx context.Context, c *fetcher, patience time.Duration) {
	began := time.Now()
	for i := range f.partitions {
		f.overdue = f.bytes >= max(1, int(f.request.MinBytes)) && time.Since(began)-f.waitedForStore > patience
		switch p := &f.partitions[(i+c.turn)%len(f.partitions)]; {
		case p.preferred != nil:
		case p.nearby != nil:
			f.readNearby(c, p)
		default:
			f.read(ctx, p)
		}
	}
}

// read adds to a partition until it is at its end or at a limit.
func (f *fetched) read(ctx context.Context, p *fetchedPartition) {
	p.pause, p.waitsForStore = 0, false
	for p.err == nil {
		room := f.roomFor(p)
		// A batch that does not fit is read in vain, and the next one is probably as large as the last.
		tight := room <= 0 || room < min(p.reader.lastBatch, p.limit)
		tail := p.reader.log.Tail()
		end := tail.Limit(p.committed)
		full := p.waitsForTurn || tight && (f.bytes > 0 || p.passed > 0) && p.offset < end
		if p.offset < end {
			p.pause = p.reader.pause()
		}
		if p.mustWait(tail) || full || p.pause > 0 {
			p.stable, p.end, f.full = tail.Stable, tail.End, f.full || full
			if p.start < 0 {
				p.start, p.err = p.reader.start(ctx)
			}
			break
		}
		if !f.readOnce(ctx, p, max(1, room)) {
			break
		}
	}
	f.failed = f.failed || p.err != nil
}

func (f *fetched) roomFor(p *fetchedPartition) (bytes int) {
	if f.overdue && (!p.reader.atEnd || p.offset < p.reader.reached.offset) {
		return 0
	}
	return min(p.limit-p.bytes-p.passed, min(maxFetch, int(f.request.MaxBytes))-f.bytes)
}

// mustWait reports that the partition has nothing at the offset yet, and that the offset is valid.
func (p *fetchedPartition) mustWait(tail offsetlog.Tail) bool {
	return tail.Limit(p.committed) <= p.offset && (p.offset <= tail.End || p.reader.imports())
}

func (f *fetched) readEntries(p *fetchedPartition, room int) (got offsetlog.Fetched) {
	if p.reader.log.UsesStore() {
		got, p.err = f.readTiered(p, room)
	} else {
		got, p.err = p.reader.read(p.offset, room, p.committed)
	}
	switch {
	case p.err == nil, errors.Is(p.err, offsetlog.ErrOutOfRange):
		p.start, p.stable, p.end = got.Start, got.Stable, got.End
	case errors.Is(p.err, errStoreIsSlow):
		tail := p.reader.log.Tail()
		p.stable, p.end, p.err, p.waitsForStore = tail.Stable, tail.End, nil, true
	}
	return got
}

// readOnce reports whether there may be more for which there is room.
func (f *fetched) readOnce(ctx context.Context, p *fetchedPartition, room int) bool {
	got := f.readEntries(p, room)
	defer got.Release()
	if !f.excerpts.Begin(&got) {
		f.full = true
		return false
	}
	return f.takeEntries(ctx, p, &got, room)
}

func (f *fetched) takeEntries(ctx context.Context, p *fetchedPartition, got *offsetlog.Fetched, room int) (mayHaveMore bool) {
	r := p.reader
	r.marker.Begin()
	r.marker.Compacted = r.loaded.Policies().CompactsForKafka()
	r.marker.Share(r.log, r.loaded.Topic.Kafka().Fetchers().Several())
	p.batches = slices.Grow(p.batches, len(got.Entries))
	taken := 0
	for ; taken < len(got.Entries) && (taken == 0 || r.pause() == 0); taken++ {
		entry := &got.Entries[taken]
		verdict := r.loaded.Topic.Transactions().Judge(entry.Payload.Data, entry.Position)
		batch, err := p.batchOf(ctx, entry.Payload, verdict)
		if err != nil {
			p.err = err
			break
		}
		if len(batch.Data) == 0 || got.IsGap() {
			f.pass(p, len(entry.Payload.Data))
			f.excerpts.Took(got, false)
			continue
		}
		r.lastBatch = len(batch.Data)
		room -= len(batch.Data)
		if room < 0 && f.bytes > 0 || p.committed && !p.aborted.add(entry.Payload.Data, verdict) {
			f.full = true
			break
		}
		batch.Retain()
		f.excerpts.Took(got, true)
		p.batches, p.bytes, f.bytes = append(p.batches, batch), p.bytes+len(batch.Data), f.bytes+len(batch.Data)
		first, next, _ := kafkabatch.Offsets(got.Entries[taken].Payload.Data)
		r.delivered(next-first, int64(len(batch.Data)))
		p.messages += next - first
		p.endsInGap = false
	}
	if taken > 0 {
		r.next = got.After(taken)
		p.offset = r.next.Offset
	}
	return taken > 0 && (taken == len(got.Entries) || r.pause() > 0)
}

// pass notes an entry that has no record for the consumer.
func (f *fetched) pass(p *fetchedPartition, bytes int) {
	if !f.showsMarkers {
		p.passed += bytes
		p.endsInGap, f.passed = true, true
	}
}

// batchOf converts an entry unless it is one of Kafka's, which clients hide themselves if need be. It may return nothing.
func (p *fetchedPartition) batchOf(ctx context.Context, entry ledger.Payload, verdict txnbuffer.Verdict) (ledger.Payload, error) {
	if batch, ok := kafkabatch.Stored(entry.Data); ok {
		return ledger.Payload{Data: batch, Owner: entry.Owner}, nil
	}
	if verdict == txnbuffer.Marker || verdict == txnbuffer.IsAborted && p.committed {
		return ledger.Payload{}, nil
	}
	batch, err := p.reader.marker.Fetched(ctx, entry.Data)
	return ledger.Payload{Data: batch}, err
}
