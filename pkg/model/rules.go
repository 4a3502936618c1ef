package model

import (
	"slices"
	"time"
)

// Durations of the rules.
const (
	Day            = 24 * time.Hour
	ForEver        = 100 * 365 * Day
	KafkaRetention = 7 * Day
	// Early is how much sooner than its time the model lets a rule act, since the steps themselves take a few seconds.
	Early = time.Minute
)

// Failer ends a test.
type Failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Model is the topics of one namespace, and the settings that their rules depend on. It belongs to one goroutine.
type Model struct {
	Test     Failer
	Topics   []*Topic
	Scalable *Topic // not among Topics; may be nil

	BrokerKeepsForEver bool
	NamespaceRetention time.Duration // 0: none
	OffsetsRetention   time.Duration // kafkaOffsetsRetentionMinutes
	FetchHold          time.Duration // kafkaFetchedRetentionMinutes
}

// Keeps returns for how long a topic keeps what nobody holds, and whether that is Kafka's own retention, which waits for no
// group.
func (m *Model) Keeps(t *Topic) (_ time.Duration, kafkas bool) {
	operators := m.NamespaceRetention
	if operators == 0 && m.BrokerKeepsForEver {
		operators = ForEver
	}
	switch {
	case t.Compacts:
		return KafkaRetention, true // that is for Pulsar's readers; Kafka's keep the latest of each key
	case t.Retention > 0:
		return t.Retention, t.ByKafka
	case t.ByKafka && operators == 0:
		return KafkaRetention, true
	}
	return operators, false
}

// Store adds a record whose send has ended. Unless its field Stored is set, it counts as stored now.
func (m *Model) Store(p *Partition, r *Record) {
	r.Number, r.Retained = len(p.Records), true
	if r.Stored.IsZero() {
		r.Stored = time.Now()
	}
	p.Records = append(p.Records, r)
	for _, reader := range p.Topic.Readers {
		if at := reader.Places[p.Index]; at.Holds {
			at.Held[r] = true
		}
	}
	m.ApplyRules()
}

// ApplyRules takes from the readers what a rule may have removed by now. It follows each pause, and each change of the rules.
func (m *Model) ApplyRules() {
	topics := m.Topics
	if m.Scalable != nil {
		topics = append(slices.Clone(topics), m.Scalable)
	}
	for _, t := range topics {
		keeps, kafkas := m.Keeps(t)
		for _, p := range t.Partitions {
			for _, r := range p.Records {
				r.Retained = r.Retained && !r.olderThan(keeps)
			}
			if t.Compacts {
				p.Compact(p.mayBeInClosedSegment)
			}
		}
		for _, r := range t.Readers {
			m.applyToReader(r, t, kafkas)
		}
	}
}

func (m *Model) applyToReader(r *Reader, t *Topic, kafkasRetention bool) {
	byOffset := r.Kind != Subscription && r.Kind != ShareGroup
	expired := byOffset && time.Since(r.Active) >= m.OffsetsRetention-Early
	for _, at := range r.Places {
		if expired {
			at.Holds, at.Offset = false, -1
		}
		if r.Kind == OwnOffsets && time.Since(at.Fetched) >= m.FetchHold-Early {
			at.Holds = false
			clear(at.Held)
		}
		if expired || byOffset && kafkasRetention {
			clear(at.Held)
		}
		m.expireHeld(at, t, byOffset)
	}
}

func (m *Model) expireHeld(at *Place, t *Topic, byOffset bool) {
	for held := range at.Held {
		withoutOffset := byOffset && at.Offset < 0 && held.olderThan(m.OffsetsRetention)
		if withoutOffset || t.TTL > 0 && held.olderThan(t.TTL) {
			delete(at.Held, held)
		}
	}
}
