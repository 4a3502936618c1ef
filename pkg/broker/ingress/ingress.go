package ingress

import (
	"context"
	"crypto/x509"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/broker/serving"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/eventloop"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/sys/network"
	"geminga/pkg/topics/ratelimit"
)

// Options are the settings of the I/O loops, and the limits on what all clients together may use.
type Options struct {
	Loops               int
	Backend             eventloop.Backend // of the ports without TLS
	Network             network.Network   // of the ports; nil: the operating system's
	Admission           Admission
	Limits              Limits
	MaxPendingSends     int           // of one connection
	MaxPublishGroupWait time.Duration // 0: every send is read at once
	// CommitTime tells how long the bookies take for an append, which the pace follows; nil: no time.
	CommitTime func() time.Duration
	// ReadTimeout is for how long a client may read nothing of a large output.
	ReadTimeout time.Duration
	// VerifyClient checks the certificates of clients on ports that accept them unchecked.
	VerifyClient func([]*x509.Certificate) ([][]*x509.Certificate, error)

	Logger        *slog.Logger
	MeterProvider metric.MeterProvider
}

// Server runs the I/O loops for the ports of all front ends, and stops reading from clients that are at a limit. Its methods
// may be called from any goroutine.
type Server struct {
	Counts      ConnCounts
	LookupLimit jobs.Limit
	Memory      FrameMemory
	Group       *eventloop.Group

	opts         Options
	meta         *metastore.Store
	clientLog    rateLimitedLog
	states       []*ioLoop // by loop
	ports        ports
	conns        connections
	maxOutbound  int // bytes that a client may leave unread before its requests wait
	publishLimit ratelimit.Queue
	paceable     sendMeter // of clients that can wait for the pace
	cutOff       cutOffState
}

// New starts the loops, without any port; close ends them.
func New(o Options, meta *metastore.Store) (_ *Server, err error) {
	s, a := &Server{opts: o, meta: meta, maxOutbound: max(minOutbound, o.Admission.HighWater)}, &o.Admission
	if o.CommitTime == nil {
		s.opts.CommitTime = func() time.Duration { return 0 }
	}
	s.clientLog.log, s.paceable.epoch = o.Logger, time.Now()
	s.conns.limit, s.conns.limitPerIP = o.Limits.Connections, o.Limits.ConnectionsPerIP
	for range o.Loops {
		s.states = append(s.states, &ioLoop{})
	}
	s.Group, err = eventloop.New(&handler{s}, eventloop.Options{
		Loops: o.Loops, Backend: o.Backend, MaxConns: maxConns(o.Limits.Connections), Logger: o.Logger, MeterProvider: o.MeterProvider,
		RootMin: a.RecvMin, RootStart: a.RecvStart, RootMax: a.RecvMax, HighWater: a.HighWater, LowWater: a.LowWater,
		MaxOutbound: max(0, a.MaxOutbound), VerifyClient: o.VerifyClient, Network: o.Network,
	})
	if err != nil {
		return nil, err
	}
	s.Memory.init(a, s.Group.RootBytes, s.notifyLoops)
	for i, st := range s.states {
		st.holdTask.memory, st.holdTask.loop = &s.Memory, s.Group.Loops()[i]
		if a.MaxPublishBuffer > 0 {
			st.inFlight.share = max(1, a.MaxPublishBuffer/int64(o.Loops))
		}
	}
	s.Group.SetAccount(s.Memory.accountFor(a.FrameMemory))
	s.SetPublishRate(a.BrokerRate)
	s.LookupLimit.SetLimit(o.Limits.Lookups)
	return s, nil
}

// SetFrameMemoryMode changes inProgressRequestFrameMemoryLimitEnabled, for all connections. After DISABLED, frames are
// counted from the next read on.
func (s *Server) SetFrameMemoryMode(mode FrameMemoryMode) {
	s.Memory.configure(func(m *FrameMemoryMode, _ *int64) {
		*m = mode
		s.Group.SetAccount(s.Memory.accountFor(mode))
	})
}

// SetFrameMemoryLimit changes maxMessagePublishBufferSizeInMB, in bytes, for the memory of request frames; 0 or less: no
// limit. The loops keep the shares that they have got at the start.
func (s *Server) SetFrameMemoryLimit(bytes int64) {
	s.Memory.configure(func(_ *FrameMemoryMode, limit *int64) { *limit = bytes })
}

// SetPublishRate changes the rate of all that is published here.
func (s *Server) SetPublishRate(r serving.Rate) { s.publishLimit.Set(r, time.Now()) }

// PauseReading stops reading every connection, for a shutdown; what was decoded goes on.
func (s *Server) PauseReading() {
	s.publishLimit.Close()
	for _, st := range s.states {
		st.holdTask.loop.Post(eventloop.TaskFunc(func() {
			st.eachConn(func(c *Conn) { c.throttle(throttleShutdown) })
			st.flush()
		}))
	}
}

// Close closes the ports and the connections, and ends the loops.
func (s *Server) Close(ctx context.Context) error { return s.Group.Close(ctx) }
