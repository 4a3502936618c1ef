package kafka

import (
	"cmp"
	"context"
	"time"

	"geminga/pkg/frontend/kafka/fetchsession"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/schemas/schemabridge"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// maxReaders bounds the partitions that a connection remembers.
const maxReaders = 100_000

// partitionReader is a partition that a connection reads, and where it has stopped.
type partitionReader struct {
	openPartition
	next      offsetlog.Position
	ahead     *offsetlog.Ahead
	catchUp   catchUpTurn
	trip      trip
	lastBatch int  // the size of the last batch that it has read
	atEnd     bool // its last Fetch has left nothing to read
	reached   *reached
	marker    *schemabridge.Marker
	prepaid   bool       // it reads again what has counted toward rates and stats, and has not reached the consumer
	counted   bool       // it was opened to consume, so its connection counts for the tenant
	checked   authz.Need // the last that the client was found to meet
}

func (r *partitionReader) allows(c *client, need authz.Need) bool {
	if need == authz.Consume && !r.counted {
		return false
	}
	if r.checked != need && c.may(authz.OnTopic(need, r.loaded.Name, "")) {
		r.checked = need
	}
	return r.checked == need
}

// reached is how far a connection has read a partition. It outlasts the partition's reader.
type reached struct {
	topicID [16]byte
	offset  int64
	// sentAway is the log of a partition whose consumer reads on through another broker, and may have reached its end there.
	sentAway *offsetlog.Log
}

// fetcher is the consumer's side of a connection: the partitions that it reads, and its fetch session. Its handlers use it, and
// its loop while no handler runs.
type fetcher struct {
	*client
	quota    *quotaMeter
	presence *presence // nil if it is relayed

	session fetchsession.Session
	byKey   map[partitionKey]*partitionReader
	reached map[string]*reached // by the partition's full name
	grants  int64               // Authorizer.GrantChanges when they were opened
	turn    int                 // of the fetches
	catchUp catchUpQueue
	planned []plannedRead
	nearby  nearbyPartitions
}

// plannedRead is the next answer of a partition whose consumer is behind.
type plannedRead struct {
	reader    *partitionReader
	maxBytes  int
	committed bool
}

func (c *fetcher) plan(p *fetchedPartition) {
	if !p.reader.ahead.Reads(p.offset, p.committed) {
		c.planned = append(c.planned, plannedRead{p.reader, min(p.limit, maxFetch), p.committed})
	}
}

func (c *fetcher) readAhead() {
	for _, p := range c.planned {
		p.reader.ahead = p.reader.log.ReadAhead(p.reader.next, p.maxBytes, p.committed, &c.front.ahead)
	}
	c.planned = nil
}

// outdated reports that permissions have changed since the readers were opened.
func (c *fetcher) outdated() bool { return c.grantChanges() != c.grants }

func (c *fetcher) grantChanges() int64 {
	changes, _ := c.front.core.Catalog.Authorizer.GrantChanges()
	return changes
}

// openReaders returns a reader or an error for each partition. It blocks while any has to be opened.
func (c *fetcher) openReaders(ctx context.Context, keys []partitionKey, need authz.Need) ([]*partitionReader, []error) {
	if changes := c.grantChanges(); changes != c.grants || c.byKey == nil || len(c.byKey) > maxReaders {
		c.byKey, c.grants = map[partitionKey]*partitionReader{}, changes
	}
	found, errs := make([]*partitionReader, len(keys)), make([]error, len(keys))
	var missing []int
	for i, key := range keys {
		if r := c.byKey[key]; r != nil && c.front.core.Topics.Serving(r.loaded.FullName) == r.loaded && r.allows(c.client, need) {
			found[i] = r
		} else {
			missing = append(missing, i)
		}
	}
	if len(missing) == 0 {
		return found, errs
	}
	missingKeys := make([]partitionKey, len(missing))
	for n, i := range missing {
		missingKeys[n] = keys[i]
	}
	c.openPartitions(ctx, missingKeys, need, func(n int, p openPartition, err error) {
		errs[missing[n]] = err
		if err == nil {
			found[missing[n]] = &partitionReader{openPartition: p, checked: need, counted: need == authz.Consume}
		}
	})
	for _, i := range missing {
		if found[i] == nil {
			delete(c.byKey, keys[i])
		} else {
			c.add(keys[i], found[i])
		}
	}
	return found, errs
}

func (c *fetcher) add(key partitionKey, r *partitionReader) {
	if c.reached == nil || len(c.reached) > maxReaders {
		c.reached = map[string]*reached{}
	}
	r.reached = c.reached[r.loaded.FullName]
	if r.reached == nil {
		r.reached = &reached{topicID: r.id}
	}
	c.byKey[key], c.reached[r.loaded.FullName] = r, r.reached
}

// inDeletedTopic reports, once, that a Fetch goes on from an offset that the connection has reached in a deleted topic of the
// same name. Many clients keep their position although the topic's id has changed, and would skip the first records of the new
// topic.
func (r *partitionReader) inDeletedTopic(offset int64) bool {
	before := *r.reached
	if before.topicID == r.id {
		r.reached.sentAway = nil
		return false
	}
	if before.sentAway != nil {
		before.offset = before.sentAway.End()
	}
	*r.reached = reached{topicID: r.id}
	return 0 < offset && offset <= before.offset
}

// start returns the first offset that the partition has.
func (p *openPartition) start(ctx context.Context) (int64, error) {
	return jobs.Await(ctx, "start of the log", p.log.Start)
}

// read returns at least one entry from an offset on, unless that is the end. It is never cut short, since the entries must be
// released.
func (r *partitionReader) read(offset int64, size int, committed bool) (got offsetlog.Fetched, err error) {
	got, ok := r.ahead.Take(offset, committed)
	r.ahead = nil
	if ok {
		return got, nil
	}
	r.seek(offset)
	answered := make(chan struct{})
	r.log.Read(r.next, r.withinRate(size), committed, func(f offsetlog.Fetched, failed error) {
		got, err = f, failed
		close(answered)
	})
	<-answered
	return got, err
}

func (r *partitionReader) seek(offset int64) {
	if r.next.Offset != offset {
		r.next = offsetlog.Position{Offset: offset}
	}
}

// pause returns how long the dispatch rates of the topic and of its tenant allow nothing.
func (r *partitionReader) pause() (wait time.Duration) {
	if r.prepaid {
		return 0
	}
	if rate := r.loaded.Topic.DispatchRate(); rate != nil && !rate.HasTokens(time.Now()) {
		wait = max(time.Millisecond, rate.Delay(time.Now()))
	}
	for _, q := range r.loaded.TenantLimits().Dispatch() {
		if q != nil && q.Limits() {
			wait = max(wait, min(q.Debt(time.Now()), maxTenantPause))
		}
	}
	return wait
}

// maxTenantPause is when a Fetch looks again, since the broker's share of a tenant's rate may have grown.
const maxTenantPause = 250 * time.Millisecond

// withinRate shrinks a read to about the bytes that the dispatch rates can allow.
func (r *partitionReader) withinRate(size int) int {
	if r.prepaid {
		return size
	}
	shrink := func(messages, bytes float64) {
		size = int(max(1, min(float64(size), bytes, messages*float64(max(1, r.lastBatch)))))
	}
	if rate := r.loaded.Topic.DispatchRate(); rate != nil {
		shrink(rate.Tokens(time.Now()))
	}
	for _, q := range r.loaded.TenantLimits().Dispatch() {
		if q != nil && q.Limits() {
			shrink(q.Tokens(time.Now()))
		}
	}
	return size
}

func (r *partitionReader) delivered(messages, bytes int64) {
	if r.prepaid {
		return
	}
	r.loaded.Out.Add(messages, bytes)
	r.loaded.Topic.CountFetched(messages, bytes)
	if rate := r.loaded.Topic.DispatchRate(); rate != nil {
		rate.Spend(messages, bytes, time.Now())
	}
	for _, q := range r.loaded.TenantLimits().Dispatch() {
		if q != nil {
			q.Spend(int(messages), int(bytes), time.Now())
		}
	}
}

// asFetcher says who the connection is, for the stats of topics.
func (c *client) asFetcher() kafkareaders.Client {
	client := c.groupClient()
	return kafkareaders.Client{
		Member: kafkareaders.Member{ClientID: client.ID, Host: client.Host}, Address: c.remote, Software: cmp.Or(c.software, "Kafka"),
		ConnectedSince: c.accepted, Relayed: c.relayed,
	}
}
