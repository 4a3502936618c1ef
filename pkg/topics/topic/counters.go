package topic

import (
	"time"

	"geminga/pkg/observe/series"
	"geminga/pkg/topics/topicstats"
)

type publishCounters struct {
	broker      *topicstats.Metrics
	opened      time.Time // inFlight.received counts from here
	in          series.Meter
	latency     series.Buckets
	chunked     bool
	lastPublish int64 // ms; 0: unknown
}

type producerCounters struct {
	serial     uint64
	in, chunks series.Meter
}

// storedTally sums the stored entries of one published batch, so that the meters are updated once per batch.
type storedTally struct {
	received                 time.Duration
	entries, messages, bytes int64

	producer *Producer                       // of the latest entry
	credited struct{ messages, bytes int64 } // already counted for producers
}

func (r *storedTally) add(c *publishCounters, now time.Time, f *inFlight) {
	if f.received != r.received {
		r.flush(c, now)
		*r = storedTally{received: f.received}
	}
	if f.producer != r.producer {
		r.creditProducer(now)
		r.producer = f.producer
	}
	r.entries++
	r.messages += int64(f.messages)
	r.bytes += int64(f.size)
	if f.chunk {
		f.producer.counts.chunks.Add(now, 1, 0)
		c.chunked = true
	}
}

func (r *storedTally) creditProducer(now time.Time) {
	if r.producer != nil {
		r.producer.counts.in.Add(now, r.messages-r.credited.messages, r.bytes-r.credited.bytes)
		r.credited.messages, r.credited.bytes = r.messages, r.bytes
	}
}

func (r *storedTally) flush(c *publishCounters, now time.Time) {
	if r.entries == 0 {
		return
	}
	r.creditProducer(now)
	took := now.Sub(c.opened) - r.received
	c.in.Add(now, r.messages, r.bytes)
	c.latency.AddLatency(took, r.entries)
	c.lastPublish = now.UnixMilli()
	c.broker.In.Add(r.messages, r.bytes)
	c.broker.PublishLatency.Add(now, took, r.entries)
}
