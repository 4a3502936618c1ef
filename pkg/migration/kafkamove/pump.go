package kafkamove

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/sys/jobs"
)

const (
	// idleWait is how long a Fetch waits when a stream has nothing to do.
	idleWait = 100 * time.Millisecond
	// gapWait is how long Kafka has to find a record before the rest of a compacted partition counts as empty.
	gapWait = time.Second
	// refusalPause is the wait before a partition is tried again after a refusal, which an operator has to fix.
	refusalPause = 10 * time.Second
)

// pump copies records. Each of its streams fetches some partitions and imports what it has got, in turn.
type pump struct {
	streams []*stream
	flows   map[flowKey]*flow
	cancel  context.CancelFunc
	running sync.WaitGroup

	behind  atomic.Int64  // flows that have not reached their goal
	arrived chan struct{} // gets a token when none is left
}

type flowKey struct {
	kafkaclient.Partition
	source string
}

// flow is the copy of one partition.
type flow struct {
	stream  int
	latest  atomic.Pointer[partition] // of the last survey
	failure atomic.Pointer[error]     // of the last attempt

	// These belong to its stream.
	next      int64 // Geminga's end; -1: not asked yet
	goal      int64 // -1: reached
	notBefore time.Time
	// anchor is one of the last records that Geminga has, and nextAnchor one of the stretch under way. Only a topic without an id
	// has them.
	anchor, nextAnchor anchor
}

func (f *flow) fail(err error) {
	f.failure.Store(&err)
	f.notBefore = time.Now().Add(retryPause)
	if isRefusal(err) {
		f.notBefore = time.Now().Add(refusalPause)
	}
}

// isRefusal leaves an offset out of range to the survey, which knows the reason.
func isRefusal(err error) bool { return !retryable(err) && !errors.Is(err, kerr.OffsetOutOfRange) }

type stream struct {
	clients
	pump  *pump
	flows atomic.Pointer[[]*flow]
	first int // of flows, in the next Fetch
}

func startPump(ctx context.Context, o *Options) (*pump, error) {
	p := &pump{flows: map[flowKey]*flow{}, arrived: make(chan struct{}, 1)}
	ctx, p.cancel = context.WithCancel(ctx)
	for range o.Streams {
		c, err := o.connect()
		if err != nil {
			p.stop()
			return nil, err
		}
		s := &stream{clients: c, pump: p}
		s.flows.Store(new([]*flow))
		p.streams = append(p.streams, s)
		p.running.Go(func() { s.run(ctx) })
	}
	return p, nil
}

func (p *pump) stop() {
	p.cancel()
	p.running.Wait()
}

// feed has the partitions of a survey copied from now on, and adds to its findings why some are not.
func (p *pump) feed(s *survey) {
	byStream := make([][]*flow, len(p.streams))
	for _, part := range s.partitions() {
		if part.topic.blocked || !part.topic.mark.Copying() {
			continue
		}
		key := flowKey{part.Partition, part.topic.source}
		f := p.flows[key]
		_, hadMark := part.topic.targetConfigs[kafkaimport.Config]
		if f == nil || !hadMark || part.copied < f.latest.Load().copied { // it is new, made again, or restored from a backup
			f = &flow{stream: len(p.flows) % len(p.streams), next: -1, goal: part.stable}
			p.flows[key] = f
			p.behind.Add(1)
		}
		f.latest.Store(part)
		byStream[f.stream] = append(byStream[f.stream], f)
		if err := f.failure.Load(); err != nil && isRefusal(*err) {
			s.findings.Add(migration.Blocker, "Records cannot be copied.", (*err).Error())
		}
	}
	for i, stream := range p.streams {
		stream.flows.Store(&byStream[i])
	}
}

func (p *pump) lastError() string {
	for _, f := range p.flows {
		if err := f.failure.Load(); err != nil {
			return " The last error was: " + (*err).Error()
		}
	}
	return ""
}

// load is what a stream imports at once.
type load struct {
	flows      []*flow
	partitions []kafkaclient.Partition
	stretches  []kafkaimport.Stretch
}

func (l *load) add(f *flow, s kafkaimport.Stretch) {
	p := f.latest.Load()
	s.Source, s.After = p.topic.source, max(0, f.next)
	l.flows, l.partitions, l.stretches = append(l.flows, f), append(l.partitions, p.Partition), append(l.stretches, s)
}

func (s *stream) run(ctx context.Context) {
	defer s.close()
	for wait := time.Duration(0); ctx.Err() == nil; {
		due := time.Now().Add(wait)
		l := s.fetch(ctx, wait)
		if len(l.flows) > 0 {
			s.store(ctx, l)
			wait = 0
			continue
		}
		jobs.Receive(ctx, time.After(time.Until(due)))
		wait = idleWait
	}
}

func (s *stream) fetch(ctx context.Context, wait time.Duration) (l load) {
	all, now := *s.flows.Load(), time.Now()
	s.first %= max(1, len(all))
	var asked []*flow
	var from []kafkaclient.Position
	for _, f := range slices.Concat(all[s.first:], all[:s.first]) {
		switch {
		case now.Before(f.notBefore):
		case f.next < 0:
			l.add(f, kafkaimport.Stretch{})
		default:
			asked, from = append(asked, f), append(from, f.latest.Load().at(f.next))
		}
	}
	results, bytes, served := s.kafka.Fetch(ctx, wait, from...), 0, 0
	for i, got := range results {
		bytes += got.Bytes
		if len(got.Batches) > 0 {
			served = i
		}
	}
	s.first += served + 1
	for i, got := range results {
		if got.Err == nil && len(got.Batches) == 0 && got.Next < got.Stable && bytes < kafkaclient.FetchBytes/2 {
			got = fetchAlone(ctx, s.kafka, from[i], asked[i].latest.Load().topic.compacted)
			bytes += got.Bytes
		}
		results[i] = got
	}
	s.checkIdentity(ctx, asked, results)
	for i, got := range results {
		s.take(ctx, asked[i], got, &l)
	}
	return l
}

// checkIdentity fails the results that may come from a topic that was created again. It asks for the anchors after the new records
// were fetched. So if an anchor is still there, those records are of the same topic.
func (s *stream) checkIdentity(ctx context.Context, asked []*flow, results []kafkaclient.Fetched) {
	var due []anchored
	var places []int
	for i, f := range asked {
		p, got := f.latest.Load(), &results[i]
		if !p.topic.lacksID || got.Err != nil || got.Next <= f.next {
			continue
		}
		if f.anchor == (anchor{}) {
			f.anchor, got.Err = findAnchor(ctx, s.geminga, p, f.next)
		}
		f.nextAnchor = lastAnchor(got.Batches, got.Next)
		if f.anchor != (anchor{}) {
			due, places = append(due, anchored{p, f.anchor}), append(places, i)
		}
	}
	for i, err := range checkAnchors(ctx, s.kafka, due) {
		results[places[i]].Err = err
	}
}

func (p *partition) at(offset int64) kafkaclient.Position {
	return kafkaclient.Position{Partition: p.Partition, TopicID: p.topic.ID, Offset: offset}
}

// fetchAlone gets a batch whatever its size. So if a compacted partition gives none, compaction has removed the rest. Kafka keeps
// no such partition in tiered storage, whose slow reads give nothing either.
func fetchAlone(ctx context.Context, c *kafkaclient.Client, from kafkaclient.Position, compacted bool) kafkaclient.Fetched {
	got := c.Fetch(ctx, gapWait, from)[0]
	if got.Err != nil || got.Bytes > 0 || !compacted {
		return got
	}
	stable := got.Stable // it may have been read after the log, so only the next answer proves that nothing lies before it
	got = c.Fetch(ctx, gapWait, from)[0]
	if got.Err == nil && got.Bytes == 0 {
		got.Next = max(got.Next, min(stable, got.Stable))
	}
	return got
}

func (s *stream) take(ctx context.Context, f *flow, got kafkaclient.Fetched, l *load) {
	if p := f.latest.Load(); errors.Is(got.Err, kerr.OffsetOutOfRange) {
		starts, err := s.kafka.Offsets(ctx, kafkaclient.Start, p.Partition)
		if start := starts[0]; err == nil && f.next < start && (f.next == 0 || p.mayPass && start <= p.start) {
			l.add(f, kafkaimport.Stretch{Start: start, Until: start})
			return
		}
		f.next = -1 // another run may have copied further
	}
	switch {
	case got.Err != nil:
		f.fail(got.Err)
	case got.Next > f.next:
		l.add(f, kafkaimport.Stretch{Batches: got.Batches, Until: got.Next})
	case got.Next >= got.Stable:
		f.failure.Store(nil)
	}
}

func (s *stream) store(ctx context.Context, l load) {
	ends, errs := s.geminga.Import(ctx, l.partitions, l.stretches)
	for i, f := range l.flows {
		if errs[i] != nil {
			f.fail(errs[i])
			continue
		}
		f.next = ends[i]
		if f.nextAnchor != (anchor{}) && f.nextAnchor.offset < f.next {
			f.anchor = f.nextAnchor
		}
		f.failure.Store(nil)
		if 0 <= f.goal && f.goal <= f.next {
			f.goal = -1
			s.pump.countArrival()
		}
	}
}

func (p *pump) countArrival() {
	if p.behind.Add(-1) > 0 {
		return
	}
	select {
	case p.arrived <- struct{}{}:
	default:
	}
}
