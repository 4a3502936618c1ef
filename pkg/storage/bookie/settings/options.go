package settings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/observe/tracing"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/selfreport"
	"geminga/rpc/bookiepb"
)

// Options configures a bookie. Its identity comes from its data directory.
type Options struct {
	DataDir     string // made by Init
	MetadataDir string // of the metadata group's log and snapshots; default DataDir/metadata, always on the real disk
	FS          vfs.FS // of cluster.json and the journal; default the real disk
	ClusterID   string // when set, Open refuses a data directory of another cluster
	Standalone  bool   // all bookies of the cluster are in this process, and end with it

	ListenAddress     string       // host:port
	Listener          net.Listener // used instead of ListenAddress when set; the bookie closes it
	AdvertisedAddress string       // what others dial; default the address listened on
	Dial              Dial         // how other bookies are reached; default TCP
	Rack              string       // failure domain; replicas are spread over racks. Empty: a rack of its own

	Journal JournalOptions
	Raft    RaftOptions

	KeepWaiting func() bool // if it says true, a write goes on beyond Journal.WriteTimeout. A bookie sets it for its parts

	LedgerGroupsPerBookie int // groups that prefer this bookie as their leader; default 1
	ReplicationFactor     int // replicas of a group, as far as there are bookies; default 3

	// ReplaceAfter is how long a bookie may be silent before its replicas are replaced; default 5 min, negative: for ever.
	ReplaceAfter time.Duration
	// ProbeInterval is how often the metadata leader probes the bookies, and a leader checks its configuration; default 1 s.
	ProbeInterval time.Duration
	// LeadAfter is how long a leader waits before it hands over to the preferred replica; default 10 s, negative: for ever.
	LeadAfter time.Duration
	// SpreadAfter is how long all bookies must have answered before replicas and leaders are evened out; 0: never.
	SpreadAfter time.Duration

	MaxProposalBytes        int           // default 1 MiB
	MaxCommandBytes         int           // largest command of a ledger group; by default it holds the largest entry
	MaxMetadataCommandBytes int           // default 7 MiB
	MaxInFlight             int           // proposals of a group that wait for their commit; default 4
	MaxQueueBytes           int           // appends of a group that wait to be proposed; default 32 MiB
	RecentBytes             int           // newest entries of a group's log kept in memory; default 4 MiB
	QueueTimeout            time.Duration // how long a stream waits for room in the queue before it is told OVERLOADED; default 1 s
	ApplyTimeout            time.Duration // after which a proposal's outcome is unknown; default 10 s
	// a busy leader that applies nothing for this long fails; default 30 s, or twice Journal.WriteTimeout
	StallTimeout    time.Duration
	WatchBuffer     int    // events a watcher may be behind; default 8192
	MinFreeSpace    uint64 // the bookie turns read-only below this; default 256 MiB
	MinFreeSpaceLwm uint64 // and writable again from this on; default 1.5 × MinFreeSpace
	Reserve         int64  // size of datadir.Reserve; default 16 MiB plus a journal segment, negative: none

	SnapshotLogBytes int64 // least growth of a group's log between snapshots; default 64 MiB
	TrailingLogBytes int64 // log kept after a snapshot, for lagging followers; default 64 MiB, negative: none

	ReclaimInterval       time.Duration // default 1 min
	ReclaimBytesPerSecond int64         // default 32 MiB/s

	BackfillBytesPerSecond int64         // default 512 MiB/s
	FillRuns               int           // missing appends per backfill round, about 70 bytes of memory each
	SumRuns                int           // entries per batch of checksum verification, up to 40 bytes each
	LostAfter              time.Duration // how long a move waits for entries that no replica has; default 5 min

	ScrubBytesPerSecond int64 // how fast the journal is read to find damage; default 4 MiB/s, negative: never

	// Report returns a selfreport.Daemon as JSON; nil: the bookie is not a daemon of its own.
	Report func(disks []selfreport.Disk, details bool) ([]byte, error)

	Logger        *slog.Logger
	MeterProvider metric.MeterProvider
	Tracer        *tracing.Tracer // nil: no traces
}

// Dial connects to an address. It must return ECONNREFUSED for a closed port.
type Dial = func(ctx context.Context, addr string) (net.Conn, error)

// JournalOptions are passed on to the journal.
type JournalOptions struct {
	Dir          string        // default DataDir/journal
	SegmentSize  int64         // default 128 MiB
	NoSync       bool          // answer after the write, not after the sync: power loss may lose acknowledged entries
	Buffered     bool          // use the page cache instead of direct I/O; NoSync implies it
	WriteTimeout time.Duration // a write or sync that takes longer has failed, and the process ends; default 4 s
	MaxGroupWait time.Duration // how long a write waits for others to share its sync; default 0

	LoseEnd  bool // open a journal whose end is unreadable; the bookie sets it when that is safe
	TailSize int  // for tests
}

// RaftOptions tunes Raft. Timeouts are longer than the library's, because heartbeats wait behind a group's fsyncs.
type RaftOptions struct {
	PreferredTimeout time.Duration // heartbeat and election timeout of a group's preferred replica; default 1.5 s
	FollowerTimeout  time.Duration // of its other replicas; default 3 s
	MetadataTimeout  time.Duration // of the metadata group; default 2 s
	// a leader whose port refuses connections for this long counts as dead; default 200 ms, negative: never
	RefusedAfter     time.Duration
	Turn             time.Duration // delay between the candidacies of its followers; default 400 ms
	RPCTimeout       time.Duration // of one call between replicas; default 5 s
	SnapshotTimeout  time.Duration // of sending one snapshot; default 10 min
	SnapshotEvery    uint64        // metadata entries between snapshots; default 8192
	TrailingLogs     uint64        // metadata entries kept behind a snapshot for members that lag; default 10240
	MaxAppendEntries int           // entries in one call; default 8
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	SetDefault[vfs.FS](&o.FS, vfs.Disk{})
	SetDefault(&o.MetadataDir, filepath.Join(o.DataDir, "metadata"))
	SetDefault(&o.Journal.Dir, filepath.Join(o.DataDir, "journal"))
	SetDefault(&o.LedgerGroupsPerBookie, 1)
	SetDefault(&o.ReplicationFactor, 3)
	SetDefault(&o.ReplaceAfter, 5*time.Minute)
	SetDefault(&o.ProbeInterval, time.Second)
	SetDefault(&o.LeadAfter, 10*time.Second)
	SetDefault(&o.MaxProposalBytes, 1<<20)
	SetDefault(&o.MaxCommandBytes, ledger.MaxEntryBytes+1<<10)
	SetDefault(&o.MaxMetadataCommandBytes, 7<<20)
	SetDefault(&o.MaxInFlight, 4)
	SetDefault(&o.MaxQueueBytes, 32<<20)
	SetDefault(&o.RecentBytes, 4<<20)
	SetDefault(&o.QueueTimeout, time.Second)
	SetDefault(&o.ApplyTimeout, 10*time.Second)
	SetDefault(&o.WatchBuffer, 8192)
	SetDefault(&o.MinFreeSpace, 256<<20)
	SetDefault(&o.MinFreeSpaceLwm, o.MinFreeSpace+o.MinFreeSpace/2)
	SetDefault(&o.Journal.SegmentSize, 128<<20)
	SetDefault(&o.Reserve, 16<<20+o.Journal.SegmentSize)
	SetDefault(&o.SnapshotLogBytes, 64<<20)
	SetDefault(&o.TrailingLogBytes, 64<<20)
	SetDefault(&o.ReclaimInterval, time.Minute)
	SetDefault(&o.ReclaimBytesPerSecond, 32<<20)
	SetDefault(&o.BackfillBytesPerSecond, 512<<20)
	SetDefault(&o.FillRuns, 1<<20)
	SetDefault(&o.SumRuns, 1<<18)
	SetDefault(&o.LostAfter, 5*time.Minute)
	SetDefault(&o.ScrubBytesPerSecond, 4<<20)
	SetDefault(&o.Journal.WriteTimeout, 4*time.Second) // with an election after it, a hung disk costs less than 10 s
	SetDefault(&o.StallTimeout, max(30*time.Second, 2*o.Journal.WriteTimeout))
	SetDefault(&o.Raft.PreferredTimeout, 1500*time.Millisecond)
	SetDefault(&o.Raft.FollowerTimeout, 3*time.Second)
	SetDefault(&o.Raft.MetadataTimeout, 2*time.Second)
	SetDefault(&o.Raft.RefusedAfter, 200*time.Millisecond)
	SetDefault(&o.Raft.Turn, 400*time.Millisecond)
	SetDefault(&o.Raft.RPCTimeout, 5*time.Second)
	SetDefault(&o.Raft.SnapshotTimeout, 10*time.Minute)
	SetDefault(&o.Raft.SnapshotEvery, 8192)
	SetDefault(&o.Raft.TrailingLogs, 10240)
	SetDefault(&o.Raft.MaxAppendEntries, 8)
	SetDefault(&o.Logger, slog.New(slog.DiscardHandler))
	SetDefault[metric.MeterProvider](&o.MeterProvider, noop.NewMeterProvider())
}

// SetDefault replaces a zero value.
func SetDefault[T comparable](v *T, d T) { *v = cmp.Or(*v, d) }

// Validate reports all invalid options.
func (o *Options) Validate() error {
	var errs []error
	bad := func(cond bool, format string, args ...any) {
		if cond {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	bad(o.DataDir == "", "DataDir is empty")
	bad(o.ListenAddress == "" && o.Listener == nil, "ListenAddress is empty")
	bad(o.LedgerGroupsPerBookie < 0, "LedgerGroupsPerBookie %d is negative", o.LedgerGroupsPerBookie)
	bad(o.ReplicationFactor < 1 || o.ReplicationFactor > 7, "ReplicationFactor %d is not in 1…7", o.ReplicationFactor)
	bad(o.ProbeInterval < 0, "ProbeInterval %s is negative", o.ProbeInterval)
	bad(o.ReplaceAfter > 0 && o.ReplaceAfter < 3*o.ProbeInterval, "ReplaceAfter %s is below three ProbeIntervals of %s",
		o.ReplaceAfter, o.ProbeInterval)
	bad(o.ReclaimBytesPerSecond < 0, "ReclaimBytesPerSecond %d is negative", o.ReclaimBytesPerSecond)
	bad(o.BackfillBytesPerSecond < 0, "BackfillBytesPerSecond %d is negative", o.BackfillBytesPerSecond)
	bad(o.MinFreeSpaceLwm < o.MinFreeSpace, "MinFreeSpaceLwm %d is below MinFreeSpace %d", o.MinFreeSpaceLwm, o.MinFreeSpace)
	bad(o.MaxInFlight < 1, "MaxInFlight %d is not positive", o.MaxInFlight)
	bad(o.MaxProposalBytes < 4096, "MaxProposalBytes %d is below 4 KiB", o.MaxProposalBytes)
	bad(o.MaxQueueBytes < o.MaxProposalBytes, "MaxQueueBytes %d is below MaxProposalBytes %d", o.MaxQueueBytes, o.MaxProposalBytes)
	// A follower that lags gets MaxAppendEntries proposals in one message, and the library counts only their number. The calls of a
	// ledger group are also limited by bytes, down to a single proposal.
	perCall := max(o.Raft.MaxAppendEntries*o.MaxMetadataCommandBytes, o.MaxProposalBytes, o.MaxCommandBytes)
	bad(perCall > bookiepb.MaxMessageSize-1<<20, "the largest call between replicas has %d bytes, and does not fit a message of %d",
		perCall, bookiepb.MaxMessageSize)
	bad(o.Raft.FollowerTimeout < o.Raft.PreferredTimeout, "FollowerTimeout %s is below PreferredTimeout %s",
		o.Raft.FollowerTimeout, o.Raft.PreferredTimeout)
	return errors.Join(errs...)
}
