package bookieclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/observe/tracing"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/clusteruuid"
	"geminga/rpc/bookiepb"
)

// Options configures a Client.
type Options struct {
	// Bookies are the seed addresses (host:port) through which the others are found.
	Bookies []string
	// ClusterID is checked by the bookies. If empty, it is taken from those that answer first.
	ClusterID string
	// UUID is checked by the bookies too. The client pins it; it is an option so that the rest of a broker can share it.
	UUID *clusteruuid.Pin

	// Rack is that of this process. Appends and reads stay in it as far as possible; see racks.go.
	Rack    string
	Traffic *traffic.Meter // may be nil

	Logger        *slog.Logger
	MeterProvider metric.MeterProvider
	Tracer        *tracing.Tracer // nil: no traces
	// Dial replaces the TCP dialer, as with one that does TLS.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Embedded are the bookies in this process, by address. Their appends and reads bypass gRPC.
	Embedded map[string]Embedded

	// ConnectTimeout bounds one attempt to connect.
	ConnectTimeout time.Duration
	// TryTimeout bounds one attempt of a unary call or a read.
	TryTimeout time.Duration
	// CallTimeout bounds a call with all its attempts.
	CallTimeout time.Duration
	// AnswerTimeout is how long an append stream may leave its oldest command unanswered before another is tried.
	AnswerTimeout time.Duration
	// StallTimeout is how old an unanswered append may be before its group counts as unhealthy for new ledgers.
	StallTimeout time.Duration
	// RetryMin and RetryMax bound the exponential backoff.
	RetryMin, RetryMax time.Duration
	// StatusInterval is how often bookies are asked for their groups.
	StatusInterval time.Duration

	// MaxBatchBytes is the target size of an append message.
	MaxBatchBytes int
	// MaxMessagesInFlight bounds a group's unanswered append messages. Further appends are batched meanwhile.
	MaxMessagesInFlight int
	// Gather keeps new ledgers in few groups while the rate is low.
	Gather bool
}

// Embedded is a bookie in this process.
type Embedded interface {
	AppendStream(context.Context, ledger.GroupID) bookiepb.AppendClient
	ReadStream(context.Context, *bookiepb.ReadRequest) (bookiepb.ReadClient, error)
}

// EnsureDefaults fills what is not set.
func (o *Options) EnsureDefaults() {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.MeterProvider = cmp.Or[metric.MeterProvider](o.MeterProvider, noop.NewMeterProvider())
	o.UUID = cmp.Or(o.UUID, &clusteruuid.Pin{})
	o.ConnectTimeout = cmp.Or(o.ConnectTimeout, time.Second)
	o.TryTimeout = cmp.Or(o.TryTimeout, 2*time.Second)
	o.CallTimeout = cmp.Or(o.CallTimeout, 10*time.Second)
	o.AnswerTimeout = cmp.Or(o.AnswerTimeout, 3*time.Second)
	o.StallTimeout = cmp.Or(o.StallTimeout, 250*time.Millisecond)
	o.RetryMin = cmp.Or(o.RetryMin, 10*time.Millisecond)
	o.RetryMax = cmp.Or(o.RetryMax, 300*time.Millisecond)
	o.StatusInterval = cmp.Or(o.StatusInterval, time.Second)
	o.MaxBatchBytes = cmp.Or(o.MaxBatchBytes, 1<<20)
	o.MaxMessagesInFlight = cmp.Or(o.MaxMessagesInFlight, 8)
}

// Validate reports all invalid options.
func (o *Options) Validate() error {
	var faults []error
	if len(o.Bookies) == 0 {
		faults = append(faults, errors.New("no bookie addresses"))
	}
	for _, address := range o.Bookies {
		if _, _, err := net.SplitHostPort(address); err != nil {
			faults = append(faults, fmt.Errorf("bookie address %q: %w", address, err))
		}
	}
	for name, d := range map[string]time.Duration{
		"ConnectTimeout": o.ConnectTimeout, "TryTimeout": o.TryTimeout, "CallTimeout": o.CallTimeout,
		"AnswerTimeout": o.AnswerTimeout, "StallTimeout": o.StallTimeout, "RetryMin": o.RetryMin,
		"StatusInterval": o.StatusInterval,
	} {
		if d <= 0 {
			faults = append(faults, fmt.Errorf("%s is %v, must be positive", name, d))
		}
	}
	if o.RetryMax < o.RetryMin {
		faults = append(faults, fmt.Errorf("RetryMax %v is below RetryMin %v", o.RetryMax, o.RetryMin))
	}
	if o.MaxBatchBytes < 1 || o.MaxBatchBytes > ledger.MaxEntryBytes {
		faults = append(faults, fmt.Errorf("MaxBatchBytes is %d, must be 1 to %d", o.MaxBatchBytes, ledger.MaxEntryBytes))
	}
	if o.MaxMessagesInFlight < 1 {
		faults = append(faults, fmt.Errorf("MaxMessagesInFlight is %d, must be positive", o.MaxMessagesInFlight))
	}
	if err := errors.Join(faults...); err != nil {
		return fmt.Errorf("bookieclient options: %w", err)
	}
	return nil
}
