package kafka

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/frontend/kafka/fetchsession"
	"geminga/pkg/frontend/kafka/relay"
	"geminga/pkg/kafkalog/topicconfig"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/security/auth"
)

// This file is the owner's part in fetches from a nearby broker (KIP-392): it sends consumers to the broker in their rack, and
// tells that broker what they get. nearby.go is the part of that broker.

// relayWait is how long a request of another broker waits at the end of the log. It is less than kafkareaders counts a
// consumer as active.
const relayWait = 10 * time.Second

// redirect names the broker in the consumer's rack as the one to read a partition from, if Metadata shows it as a replica.
// An offset that is out of range is always answered here.
func (f *fetched) redirect(ctx context.Context, c *fetcher, p *fetchedPartition) {
	front, now := c.front, time.Now()
	if p.err != nil || p.reader == nil || f.locality(c) != traffic.OtherRack || c.stays(p, now) {
		return
	}
	r, brokers := p.reader, front.brokers(ctx, c.listener)
	factor := topicconfig.ReplicationFactor(r.loaded.Policies(), front.defaultFactor(brokers))
	nearby, found := brokers.replicaIn(f.request.Rack, p.wanted.Index, factor)
	if !found {
		r.trip.stayUntil = now.Add(minStay)
		return
	}
	tail := r.log.Tail()
	if start, err := r.start(ctx); err == nil && start <= p.offset && p.offset <= tail.End {
		p.start, p.stable, p.end = start, tail.Stable, tail.End
		f.sendTo(p, nearby)
		r.reached.sentAway = r.log
		r.trip = trip{conn: c.presence, sentAt: now, offset: p.offset, stay: r.trip.stay}
		front.trips.put(c.tripKey(r), r.trip, now)
	}
}

// stays reports that a consumer is served here for now. Its first Fetch after a trip decides for how long.
func (c *fetcher) stays(p *fetchedPartition, now time.Time) bool {
	r := p.reader
	if r.trip.conn == nil {
		r.trip = c.front.trips.inherit(c.tripKey(r), c.presence, p.offset)
	}
	if !r.trip.sentAt.IsZero() {
		back := comeback{conn: c.presence, offset: p.offset, end: r.log.Tail().Limit(p.committed)}
		back.silence, back.relayed = r.loaded.Topic.Kafka().Fetchers().RelayedSilence(c.asFetcher().Member, now)
		r.trip.end(back, now)
		c.front.trips.put(c.tripKey(r), r.trip, now)
	}
	return now.Before(r.trip.stayUntil)
}

func (c *fetcher) tripKey(r *partitionReader) tripKey {
	return tripKey{r.loaded.FullName, c.Host(), c.clientID}
}

// sendTo ends the Fetch without records for a partition, and names the broker to ask next.
func (f *fetched) sendTo(p *fetchedPartition, broker int32) {
	p.preferred, f.redirected = &broker, true
}

// locality says where the consumer is, as seen from this broker.
func (f *fetched) locality(c *fetcher) traffic.Locality {
	return traffic.Between(c.front.core.Options.Rack, f.request.Rack)
}

// serveRelay serves the link of another broker, which has authenticated as who. Its consumers would wait here for ever while
// their partitions go on at other owners, so the link ends when this broker closes its own clients.
func (f *Frontend) serveRelay(w http.ResponseWriter, r *http.Request, who auth.Identity) {
	ctx, stop := f.core.Ingress.UntilCutOff(f.core.Lifecycle.Context)
	defer stop()
	if !who.Expires.IsZero() { // the other broker then shows its current credentials on a new link
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadlineCause(ctx, who.Expires, auth.ErrExpired)
		defer cancel()
	}
	err := relay.Serve(ctx, w, r, func(ctx context.Context, from relay.Consumer) relay.Partition {
		return f.OpenRelayed(ctx, who, from)
	})
	f.log.Debug("the link of a broker in another rack has ended", "remote", r.RemoteAddr, "reason", err)
}

// OpenRelayed returns the owner's end of a relay.Handle, which lasts until ctx ends. broker is the one that asks.
func (f *Frontend) OpenRelayed(ctx context.Context, broker auth.Identity, from relay.Consumer) relay.Partition {
	key := fetchsession.Key{Topic: from.Topic, TopicID: from.TopicID, Index: from.Partition}
	p := &relayedPartition{ctx: ctx, key: key, trimmed: make(chan struct{}, 1)}
	p.fetcher.client = &client{
		front: f, peer: p, remote: from.Address, accepted: time.Now(), identity: broker,
		clientID: from.ClientID, software: from.Software, relayed: true,
	}
	return p
}

// relayedPartition is a consumer that reads a partition through another broker. To the topic it is a fetcher like any other: it is
// in the stats, holds back trimming, and is subject to the dispatch rate.
type relayedPartition struct {
	ctx     context.Context
	key     fetchsession.Key
	fetcher fetcher
	asked   bool
	trimmed chan struct{} // see trimWatchers
	// The last answer had so many bytes from that offset on. A request for the same offset shows that the consumer has not got them.
	lastOffset int64
	lastBytes  int
}

// Host implements peer.
func (r *relayedPartition) Host() string {
	host, _, _ := net.SplitHostPort(r.fetcher.remote)
	return host
}

// Gone implements peer.
func (r *relayedPartition) Gone() bool { return r.ctx.Err() != nil }

// Warn implements peer. The consumer gets the same warning when it comes back to this broker.
func (r *relayedPartition) Warn(ingress.WarningKind, string, ...any) {}

// Read implements relay.Partition with the steps of a Fetch.
func (r *relayedPartition) Read(req relay.Request) relay.Answer {
	c, f := &r.fetcher, &fetched{request: &kmsg.FetchRequest{Version: 12, MinBytes: 1, MaxBytes: req.MaxBytes}}
	f.endsWait = r.trimmed
	if r.key.Topic == "" {
		f.request.Version = 13
	}
	if req.Committed {
		f.request.IsolationLevel = readCommitted
	}
	if !req.WithBytes {
		f.excerpts = &relay.Excerpts{}
	}
	var wait time.Duration
	if req.Waits {
		wait = relayWait
	}
	c.readAhead()
	f.visit(r.ctx, c, []*fetchsession.Partition{{Key: r.key, Offset: req.Offset, MaxBytes: req.MaxBytes}})
	p := &f.partitions[0]
	if !r.asked && p.reader != nil {
		r.asked = true
		c.front.trips.noteArrival(c.tripKey(p.reader), req.Offset)
		c.front.trims.watch(r.ctx, p.reader.loaded.FullName, r.trimmed)
	}
	repeats := r.lastBytes > 0 && r.lastOffset == req.Offset
	if repeats {
		p.limit = min(p.limit, r.lastBytes)
	}
	if p.reader != nil {
		p.reader.prepaid = repeats
	}
	f.readUntil(r.ctx, c, wait)
	if wait > 0 && p.err == nil && p.offset == req.Offset { // the start may have moved during the wait
		p.start, p.err = p.reader.start(r.ctx)
	}
	r.lastOffset, r.lastBytes = req.Offset, p.bytes
	p.finish(c, c.front.confirmOwner(r.ctx), time.Now(), req.Offset) // the other broker has yet to read the entries
	defer relay.Release(p.batches)
	return f.relayAnswer(p)
}

func (f *fetched) relayAnswer(p *fetchedPartition) relay.Answer {
	a := relay.Answer{Start: p.start, Stable: p.stable, End: p.end, Next: p.offset, EndsInGap: p.endsInGap, Bytes: p.bytes}
	if p.offset == p.wanted.Offset {
		a.Code, a.NeedsBytes = codeOf(p.err), f.excerpts != nil && f.excerpts.NeedsBytes
		return a
	}
	for _, t := range p.aborted.listed {
		a.Aborted = append(a.Aborted, relay.Aborted{Producer: t.producer, First: t.first})
	}
	if f.excerpts != nil {
		a.Excerpts, a.Sum, a.Compacted = f.excerpts.List, relay.Sum(p.batches), p.reader.marker.Compacted
		return a
	}
	a.Batches = make([]byte, 0, p.bytes)
	for _, batch := range p.batches {
		a.Batches = append(a.Batches, batch.Data...)
	}
	return a
}
