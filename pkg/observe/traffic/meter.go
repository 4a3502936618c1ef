package traffic

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/sys/jobs"
	"geminga/pkg/sys/selfreport"
)

// Hop is a step on the way of a message.
type Hop uint8

// The hops.
const (
	Produce Hop = iota
	Append
	Replicate
	Read
	Relay
	Consume
	hops
)

// OfBrokers returns the hops that brokers count.
func OfBrokers() []Hop { return []Hop{Produce, Append, Read, Relay, Consume} }

func (h Hop) String() string {
	return [hops]string{"produce", "append", "replicate", "read", "relay", "consume"}[h]
}

// Locality says where the other end of a hop is.
type Locality uint8

// The localities. It is Unknown unless both ends name a rack.
const (
	Unknown Locality = iota
	SameRack
	OtherRack
	localities
)

func (l Locality) String() string { return [localities]string{"unknown", "same", "other"}[l] }

// Between returns the locality of two racks, of which each may be empty.
func Between(a, b string) Locality {
	switch {
	case a == "" || b == "":
		return Unknown
	case a == b:
		return SameRack
	}
	return OtherRack
}

// window is how often Run takes a sample. Recent covers between one and two windows.
const window = 30 * time.Minute

// Meter is the counts of one daemon. It is safe for concurrent use, and a nil Meter counts nothing.
type Meter struct {
	rack  string
	bytes [hops][localities]atomic.Int64

	mu           sync.Mutex // guards the samples
	older, newer sample
}

type sample struct {
	at    time.Time
	bytes [hops][localities]int64
}

// NewMeter returns the meter of a daemon in a rack, and exports the counts of the given hops.
func NewMeter(rack string, provider metric.MeterProvider, exported ...Hop) (*Meter, error) {
	m := &Meter{rack: rack}
	m.older = m.sample()
	m.newer = m.older
	meter := provider.Meter("geminga/traffic")
	counter, err := meter.Int64ObservableCounter("geminga.traffic.bytes", metric.WithUnit("By"),
		metric.WithDescription("Bytes of messages, by hop and by the rack of the other end: same, other or unknown."))
	if err != nil {
		return nil, err
	}
	_, err = meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		for _, hop := range exported {
			for l := range localities {
				o.ObserveInt64(counter, m.Bytes(hop, l),
					metric.WithAttributes(attribute.String("hop", hop.String()), attribute.String("peer_rack", l.String())))
			}
		}
		return nil
	}, counter)
	return m, err
}

// Add counts bytes that came from or went to a peer, whose rack is empty if it is not known.
func (m *Meter) Add(hop Hop, peerRack string, bytes int) {
	if m != nil && bytes > 0 {
		m.bytes[hop][Between(m.rack, peerRack)].Add(int64(bytes))
	}
}

// Bytes returns one count since the daemon's start.
func (m *Meter) Bytes(hop Hop, l Locality) int64 { return m.bytes[hop][l].Load() }

func (m *Meter) sample() sample {
	s := sample{at: time.Now()}
	for hop := range hops {
		for l := range localities {
			s.bytes[hop][l] = m.Bytes(hop, l)
		}
	}
	return s
}

// Run takes the samples that Recent needs, until ctx ends.
func (m *Meter) Run(ctx context.Context) {
	for jobs.Pause(ctx, window) == nil {
		m.mu.Lock()
		m.older, m.newer = m.newer, m.sample()
		m.mu.Unlock()
	}
}

// Recent returns the mean rates of the last 30 to 60 minutes, so that a report does not show what has long been corrected.
func (m *Meter) Recent() (rates []selfreport.TrafficRate) {
	m.mu.Lock()
	before := m.older
	m.mu.Unlock()
	now := m.sample()
	seconds := max(1, now.at.Sub(before.at).Seconds())
	for hop := range hops {
		for l := range localities {
			if bytes := now.bytes[hop][l] - before.bytes[hop][l]; bytes > 0 {
				rates = append(rates, selfreport.TrafficRate{
					Hop: hop.String(), PeerRack: l.String(), BytesPerSecond: float64(bytes) / seconds,
				})
			}
		}
	}
	return rates
}
