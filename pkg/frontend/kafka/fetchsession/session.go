package fetchsession

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/sys/jobs"
)

// Kafka's error codes. After each the client begins a new session.
const (
	codeNotFound     = 70
	codeInvalidEpoch = 71
	codeTopicIDError = 106
)

const (
	// restFor is the longest that a partition rests while its consumer polls. A visit keeps the consumer in the topic's stats, and
	// tells it what wakes nobody, such as a new start of the log.
	restFor = 10 * time.Second
	// keepFor is how long a session outlasts its last Fetch. A resting partition keeps its topic open.
	keepFor = time.Minute
	// maxBytes bounds the memory of a session, at about 100,000 partitions. A client with more gets none.
	maxBytes, partitionBytes = 32 << 20, 300
)

// Key is a partition as the request names it: by the name of its topic, or by the id.
type Key struct {
	Topic   string
	TopicID [16]byte
	Index   int32
}

// Ends are the offsets that an answer reports for a partition.
type Ends struct{ Start, Stable, End int64 }

// Log is the part of offsetlog.Log at which a partition rests.
type Log interface {
	Wait(w *offsetlog.Waiter, offset int64) bool
	Cancel(w *offsetlog.Waiter)
}

// Partition is what the client has last asked of a partition.
type Partition struct {
	Key
	Offset   int64
	MaxBytes int32

	told      Ends
	restsAt   Log // nil: the next Fetch visits it
	waiter    offsetlog.Waiter
	forgotten bool
}

// Tell notes the ends that an answer has for the partition, and reports whether they are news to the client.
func (p *Partition) Tell(ends Ends) (news bool) {
	news = ends != p.told
	p.told = ends
	return news
}

// Plan says what a Fetch has to do.
type Plan struct {
	ErrorCode   int16
	ID          int32 // 0: there is no session
	Incremental bool  // the answer leaves out the partitions without news
	Visit       []*Partition
}

// Session is that of one connection. The zero value is none. It is for one goroutine at a time.
type Session struct {
	id, epoch       int32
	byID, committed bool
	partitions      map[Key]*Partition
	bytes           int
	awake           []*Partition // and those that have come to rest since the last Begin
	visitedAll      time.Time
	used            time.Time
	signal          chan struct{}

	mu    sync.Mutex // guards woken, to which the topics' executors add
	woken []*Partition
}

// Begin applies a request. With visitAll no partition goes on resting.
func (s *Session) Begin(req *kmsg.FetchRequest, visitAll bool, now time.Time) Plan {
	byID := req.Version >= 13
	switch {
	case req.Version < 7 || req.SessionEpoch < 0:
		if req.SessionID == s.id {
			s.Close()
		}
		return Plan{Visit: listed(req)}
	case req.SessionEpoch == 0:
		return s.open(req, now)
	case s.id == 0 || req.SessionID != s.id:
		return Plan{ErrorCode: codeNotFound}
	case req.SessionEpoch != s.epoch:
		return Plan{ErrorCode: codeInvalidEpoch}
	case byID != s.byID:
		return Plan{ErrorCode: codeTopicIDError}
	}
	s.awake = slices.DeleteFunc(s.awake, func(p *Partition) bool { return p.restsAt != nil })
	s.update(req)
	if s.bytes > maxBytes {
		s.Close()
		return Plan{ErrorCode: codeNotFound}
	}
	if len(s.partitions) == 0 {
		s.Close()
		return Plan{Incremental: true}
	}
	answerBy := now.Add(time.Duration(req.MaxWaitMillis) * time.Millisecond)
	if visitAll || s.committed != (req.IsolationLevel == 1) || answerBy.Sub(s.visitedAll) > restFor {
		for _, p := range s.partitions {
			s.wake(p)
		}
		s.visitedAll = now
	}
	s.TakeWoken()
	s.epoch = s.epoch%math.MaxInt32 + 1
	s.committed, s.used = req.IsolationLevel == 1, now
	return Plan{ID: s.id, Incremental: true, Visit: s.awake}
}

func (s *Session) open(req *kmsg.FetchRequest, now time.Time) Plan {
	s.Close()
	s.partitions = map[Key]*Partition{}
	for _, p := range listed(req) {
		s.set(p)
	}
	if len(s.partitions) == 0 || s.bytes > maxBytes {
		s.Close()
		return Plan{Visit: listed(req)}
	}
	if s.signal == nil {
		s.signal = make(chan struct{}, 1)
	}
	s.id, s.epoch = 1+rand.Int32N(math.MaxInt32), 1
	s.byID, s.committed = req.Version >= 13, req.IsolationLevel == 1
	s.visitedAll, s.used = now, now
	return Plan{ID: s.id, Visit: s.awake}
}

func listed(req *kmsg.FetchRequest) (all []*Partition) {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			all = append(all, &Partition{
				Key: Key{t.Topic, t.TopicID, p.Partition}, Offset: p.FetchOffset, MaxBytes: p.PartitionMaxBytes, told: Ends{-1, -1, -1},
			})
		}
	}
	return all
}

func (s *Session) update(req *kmsg.FetchRequest) {
	for _, p := range listed(req) {
		s.set(p)
	}
	for _, t := range req.ForgottenTopics {
		for _, index := range t.Partitions {
			if p := s.partitions[Key{t.Topic, t.TopicID, index}]; p != nil {
				s.forget(p)
			}
		}
	}
	s.awake = slices.DeleteFunc(s.awake, func(p *Partition) bool { return p.forgotten })
}

func (s *Session) set(asked *Partition) {
	if p := s.partitions[asked.Key]; p != nil {
		p.Offset, p.MaxBytes = asked.Offset, asked.MaxBytes
		s.wake(p)
		return
	}
	s.partitions[asked.Key] = asked
	s.bytes += partitionBytes + len(asked.Topic)
	s.awake = append(s.awake, asked)
}

func (s *Session) forget(p *Partition) {
	p.stopResting()
	p.forgotten = true
	delete(s.partitions, p.Key)
	s.bytes -= partitionBytes + len(p.Topic)
}

func (p *Partition) stopResting() (rested bool) {
	if p.restsAt == nil {
		return false
	}
	p.restsAt.Cancel(&p.waiter)
	p.restsAt = nil
	return true
}

func (s *Session) wake(p *Partition) {
	if p.stopResting() {
		s.awake = append(s.awake, p)
	}
}

// Rest lets a partition rest until its log has something at its offset, or closes. A Fetch calls it when it has done its reading.
func (s *Session) Rest(p *Partition, log Log) {
	if p.waiter.Wake == nil {
		p.waiter.Wake = func() { s.noteWoken(p) }
	}
	p.waiter.Committed = s.committed
	if log.Wait(&p.waiter, p.Offset) {
		p.restsAt = log
	}
}

func (s *Session) noteWoken(p *Partition) {
	s.mu.Lock()
	s.woken = append(s.woken, p)
	s.mu.Unlock()
	jobs.Signal(s.signal)
}

// Woken gets a value when TakeWoken may have something.
func (s *Session) Woken() <-chan struct{} { return s.signal }

// TakeWoken returns the partitions that the running Fetch has to visit too.
func (s *Session) TakeWoken() []*Partition {
	s.mu.Lock()
	woken := s.woken
	s.woken = nil
	s.mu.Unlock()
	before := len(s.awake)
	for _, p := range woken {
		s.wake(p)
	}
	return s.awake[before:]
}

// Expire closes a session that its client no longer uses.
func (s *Session) Expire(now time.Time) {
	if s.id != 0 && now.Sub(s.used) > keepFor {
		s.Close()
	}
}

// Close ends the session, if there is one.
func (s *Session) Close() {
	for _, p := range s.partitions {
		s.forget(p)
	}
	s.id, s.partitions, s.awake = 0, nil, nil
	s.TakeWoken()
}
