package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/frontend/kafka/relay"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// This file is the part of a Fetch that serves a consumer in this broker's rack with partitions that are owned in another rack.
// nearby_reader.go gets their records, and nearby_owner.go is the owner's part.

// nearbyPartitions are those that a connection reads through this broker. It is used like the rest of the fetcher.
type nearbyPartitions struct {
	byKey    map[partitionKey]*nearbyReader
	topicIDs map[partitionKey][16]byte // they outlast the readers
	budget   *nearbyBudget
	failed   map[partitionKey]nearbyFailures
}

// nearbyFailures counts the reads of a partition from one owner that have failed in a row.
type nearbyFailures struct {
	owner int32
	count int
	sent  bool // the last of them has sent the consumer to the owner by name
}

// maxNearbyFailures is how many reads fail before the consumer is sent to the owner by name. The first ones answer
// NOT_LEADER_OR_FOLLOWER, since the owner is most likely gone. But some clients then ask here again, unless the leader has changed.
const maxNearbyFailures = 4

// sendsToOwner counts a failed read, and reports whether the answer names the owner instead of an error.
//
// Only the owner tells a consumer that its position is lost, and clients believe that only from the broker that they take for the
// leader. One that comes back has therefore missed a move of the partition, and needs an error to look the leader up.
func (n *nearbyPartitions) sendsToOwner(key partitionKey, owner int32, cause error) bool {
	if n.failed == nil || len(n.failed) > maxReaders {
		n.failed = map[partitionKey]nearbyFailures{}
	}
	failures := n.failed[key]
	if failures.owner != owner {
		failures = nearbyFailures{owner: owner}
	}
	failures.count++
	if errors.Is(cause, offsetlog.ErrOutOfRange) {
		failures.sent = !failures.sent
	} else {
		failures.sent = failures.count >= maxNearbyFailures
	}
	n.failed[key] = failures
	return failures.sent
}

// known returns the reader of a partition that the connection reads through this broker already, or nil. It is nil too if the
// permissions have changed since they were checked for that reader.
func (n *nearbyPartitions) known(key partitionKey, grants int64) *nearbyReader {
	if r := n.byKey[key]; r != nil && r.grants == grants {
		return r
	}
	return nil
}

// add returns the reader to use. That is the earlier one if it reads the same, so that its place at the owner goes on holding the
// records.
func (n *nearbyPartitions) add(key partitionKey, r *nearbyReader) *nearbyReader {
	if old := n.byKey[key]; old != nil && old.ownerAt == r.ownerAt && old.topicID == r.topicID {
		old.grants = r.grants
		return old
	}
	n.forget(key)
	n.byKey[key] = r
	return r
}

// isAnotherTopic reports, once, that the connection has read a deleted topic of the same name here.
func (n *nearbyPartitions) isAnotherTopic(key partitionKey, id [16]byte) bool {
	if n.topicIDs == nil || len(n.topicIDs) > maxReaders {
		n.topicIDs = map[partitionKey][16]byte{}
	}
	before, known := n.topicIDs[key]
	n.topicIDs[key] = id
	return known && before != id
}

func (n *nearbyPartitions) forgetIfTooMany() {
	if len(n.byKey) > maxReaders {
		for key := range n.byKey {
			n.forget(key)
		}
	}
}

func (n *nearbyPartitions) forget(key partitionKey) {
	if r := n.byKey[key]; r != nil {
		r.close()
		delete(n.byKey, key)
	}
}

// openNearby gives readers to those of the partitions that are owned in another rack. The others keep their error, or are sent to
// their owner. ctx is that of the connection, and grants is from before their permissions were checked.
func (f *fetched) openNearby(ctx context.Context, c *fetcher, elsewhere []*fetchedPartition, grants int64) {
	if len(elsewhere) == 0 {
		return
	}
	if c.nearby.byKey == nil {
		c.nearby.byKey, c.nearby.budget = map[partitionKey]*nearbyReader{}, newNearbyBudget()
	}
	live, found := c.front.nodes.live(ctx, c.listener), make([]*nearbyReader, len(elsewhere))
	refusals := make([]error, len(elsewhere))
	jobs.All(len(elsewhere), func(i int) { found[i], refusals[i] = c.newNearbyReader(ctx, f.keyOf(elsewhere[i].wanted), live) })
	for i, p := range elsewhere {
		key, r := f.keyOf(p.wanted), found[i]
		switch {
		case r == nil, refusals[i] != nil && !c.nearby.sendsToOwner(key, r.owner.id, refusals[i]):
			c.nearby.forget(key)
		case refusals[i] != nil, c.nearby.isAnotherTopic(key, r.topicID) && p.offset > 0: // see partitionReader.inDeletedTopic
			c.nearby.forget(key)
			p.err = nil
			f.sendTo(p, r.owner.id)
		default:
			r.grants = grants
			p.err, p.nearby = nil, c.nearby.add(key, r)
		}
	}
}

// newNearbyReader returns nil unless the client may read the partition, and its owner is known. The owner checks no permission of
// the client. A reader that comes with a refusal only names the owner.
func (c *fetcher) newNearbyReader(ctx context.Context, key partitionKey, live map[string]node) (_ *nearbyReader, refusal error) {
	core := c.front.core
	lookup, cancel := context.WithTimeout(ctx, ownerPatience)
	defer cancel()
	t, err := c.describeRef(lookup, key.topic, authz.Consume, nil)
	name, badIndex := partitionName(t, key.index)
	if err := cmp.Or(err, badIndex); err != nil {
		return nil, err
	}
	if err := c.authorize(lookup, authz.OnTopic(authz.Consume, name, "")); err != nil {
		return nil, err
	}
	at, err := core.Owners.Lookups.Locate(lookup, name, false)
	owner, isLive := live[at.Service().Any()]
	if err != nil || !isLive || at.Here {
		return nil, cmp.Or(err, ownership.ErrMoved)
	}
	r := &nearbyReader{
		ctx: ctx, front: c.front, budget: c.nearby.budget, name: name, topicID: t.ID(), owner: owner,
		ownerAt: relay.Owner{WebURL: at.Web().For(core.Options.PeerTLS), ServiceURL: at.Service().Any()},
		consumer: relay.Consumer{
			Topic: key.topic.name, TopicID: key.topic.id, Partition: key.index,
			ClientID: c.clientID, Software: c.software, Address: c.remote,
		},
	}
	if !at.Owned || traffic.Between(core.Options.Rack, owner.rack) != traffic.OtherRack {
		return r, ownership.ErrNotOwner
	}
	return r, c.countFor(lookup, name.Tenant, authz.Consume)
}

func (f *Frontend) isLive(o relay.Owner) bool {
	return slices.ContainsFunc(f.core.Owners.Live(), func(m ownership.Member) bool { return m.Service().Any() == o.ServiceURL })
}

// isOwnedElsewhere reports whether an error of openReaders leaves a partition to openNearby.
func (f *fetched) isOwnedElsewhere(c *fetcher, err error) bool {
	return c.front.relay != nil && f.locality(c) == traffic.SameRack && errors.Is(err, ownership.ErrNotOwner)
}

// waitsForNothing reports that the consumer wants what is there now, even if that is nothing.
func (f *fetched) waitsForNothing() bool {
	return f.request.MaxWaitMillis <= 0 || f.request.MinBytes <= 0
}

func (f *fetched) nearbyRequest(p *fetchedPartition) relay.Request {
	room := min(p.limit-p.bytes, maxFetch, int(f.request.MaxBytes))
	return relay.Request{Offset: p.offset, MaxBytes: int32(max(1, room)), Committed: p.committed}
}

// askOwners begins the reads that do not wait for records, and gives them some time. So a consumer learns the ends of a partition
// with its first Fetch and after a break, and one that waits for nothing gets what the owner has.
func (f *fetched) askOwners(ctx context.Context, patience time.Duration) {
	var reads []<-chan struct{}
	for i := range f.partitions {
		if p := &f.partitions[i]; p.nearby != nil {
			if ended := p.nearby.askNow(f.nearbyRequest(p), f.waitsForNothing()); ended != nil {
				reads = append(reads, ended)
			}
		}
	}
	if len(reads) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, ended := range reads {
		jobs.Receive(ctx, ended)
	}
}

// readNearby adds the next answer of the owner to a partition, if it has come and fits.
func (f *fetched) readNearby(c *fetcher, p *fetchedPartition) {
	adds := p.offset != p.wanted.Offset
	if p.err != nil || adds && !f.wantsMore() {
		return
	}
	most := min(maxFetch, int(f.request.MaxBytes))
	got, fits := p.nearby.take(f.nearbyRequest(p), !f.waitsForNothing(), func(bytes int) bool {
		return bytes == 0 || f.bytes == 0 || f.bytes+bytes <= most && (!adds || p.bytes+bytes <= p.limit)
	})
	ends := p.nearby.ends()
	p.start, p.stable, p.end = ends.Start, ends.Stable, ends.End
	if got == nil {
		f.full = f.full || !fits
		return
	}
	f.takeResult(c, p, got)
}

// takeResult adds the owner's answer to a partition, or decides where the consumer goes after an error.
func (f *fetched) takeResult(c *fetcher, p *fetchedPartition, got *nearbyResult) {
	switch {
	case got.err != nil && p.offset != p.wanted.Offset: // the consumer gets its records, and meets the error with its next Fetch
		f.full = true
		c.nearby.forget(f.keyOf(p.wanted))
	case got.err != nil && c.nearby.sendsToOwner(f.keyOf(p.wanted), p.nearby.owner.id, got.err):
		f.sendTo(p, p.nearby.owner.id)
	case got.err != nil: // the consumer looks the leader up, and learns the cause there
		p.err, f.failed = ownership.ErrNotOwner, true
	default:
		delete(c.nearby.failed, f.keyOf(p.wanted))
		f.addAnswer(p, got)
	}
}

func (f *fetched) addAnswer(p *fetchedPartition, got *nearbyResult) {
	p.batches, p.bytes, p.offset, p.endsInGap = append(p.batches, got.batches...), p.bytes+got.Bytes, got.Next, got.EndsInGap
	earlier := p.aborted.listed
	for _, t := range got.Aborted {
		if aborted := (abortedTransaction{t.Producer, t.First}); !slices.Contains(earlier, aborted) {
			p.aborted.listed = append(p.aborted.listed, aborted)
		}
	}
	f.bytes, f.passed = f.bytes+got.Bytes, f.passed || got.EndsInGap
	// An answer that is short of the end and of the limits was cut by a dispatch rate, for which a Fetch waits.
	isBehind := got.Next < (offsetlog.Tail{Stable: got.Stable, End: got.End}).Limit(p.committed)
	f.full = f.full || isBehind && (p.bytes >= p.limit || f.bytes >= min(maxFetch, int(f.request.MaxBytes)))
}

// finishNearby closes the reader of a partition whose consumer has to go elsewhere.
func (p *fetchedPartition) finishNearby(c *fetcher, key partitionKey) {
	if (p.err != nil || p.preferred != nil) && c.nearby.byKey[key] == p.nearby {
		c.nearby.forget(key)
	}
}
