package kafkareaders

import (
	"time"

	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// NoOffset is the offset of a group that has not committed in a partition.
const NoOffset = -1

// Group is one of Kafka's groups, as a partition sees it.
type Group struct {
	ID        string
	Offset    int64         // the next that it reads, or NoOffset
	Retention time.Duration // of its offsets
	// MemberCount counts those that subscribe to the topic, whichever partitions they read. Members has the first of them.
	MemberCount int
	Members     []Member
}

// Member is a client in a group.
type Member struct {
	ClientID string `json:"clientId"`
	Host     string `json:"host"`
}

// Groups are those of one partition. Any goroutine may call the methods.
type Groups interface {
	// List does not block. Its offsets may be a few seconds old.
	List() []Group
	// Confirm calls done when List needs no less than every group that has got an answer before the call. done may run inline.
	Confirm(done func(error))
}

// Rules bound what readers keep.
type Rules struct {
	// Ignored says that they keep nothing, because the topic has Kafka's own retention or compaction. Their backlogs still
	// count for stats and quotas.
	Ignored  bool          `json:"ignored,omitempty"`
	MaxAge   time.Duration `json:"maxAge,omitempty"`   // by a TTL, or by a quota that evicts; 0: no limit
	MaxBytes int64         `json:"maxBytes,omitempty"` // by a quota that evicts; 0: no limit
}

// Env is what a Set needs from its topic.
type Env struct {
	Exec    *executor.Executor // the topic's
	Managed *managedledger.ManagedLedger
	Groups  Groups // nil: there are none
	Rules   func() Rules
	// End returns the offset that the next message will get.
	End func() int64
	// EndOfMessages returns the offset that a group commits when it has read everything.
	EndOfMessages func() int64
}

// Set is the readers of one ownership of a topic. Its methods and their callbacks run on the topic's executor, unless they say
// otherwise.
type Set struct {
	env      Env
	log      *offsetlog.Log // nil: not all entries have offsets
	Fetchers Fetchers
	Chunked  ChunkedMessages

	returnBy time.Time // until then the fetchers of an earlier owner may come back
	last     answer    // of Need
	released int64     // the messages before this offset are deleted, or the rules have released them
	located  located
}

// New returns the set of a topic that is being opened.
func New(env Env) *Set {
	return &Set{env: env, located: located{entries: map[int64]ledger.Position{}}}
}

// SetLog lets the set find the entries of offsets. Until then each reader keeps the whole topic.
func (s *Set) SetLog(log *offsetlog.Log) {
	s.log = log
	log.SetReaders(s.Fetchers.between)
}

func (s *Set) groups() []Group {
	if s.env.Groups == nil {
		return nil
	}
	return s.env.Groups.List()
}

// HasGroups reports that a group has an offset in the partition, or may get one.
func (s *Set) HasGroups() bool { return len(s.groups()) > 0 }

// InUse reports that a client fetches, or that a group has members that subscribe to the topic. Any goroutine.
func (s *Set) InUse() bool { return s.Fetchers.Active() > 0 || HaveMembers(s.groups()) }

// HaveMembers reports that one of the groups has a member that subscribes to the topic.
func HaveMembers(groups []Group) bool {
	for _, g := range groups {
		if g.MemberCount > 0 {
			return true
		}
	}
	return false
}
