package keyspace

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// The reasons for which a restore is refused.
var (
	ErrBadScope = errors.New("the restore is refused")
	ErrNothing  = errors.New("the backup has nothing of that name")
	ErrInTheWay = errors.New("the restore would overwrite something")
)

// RestoreSteps are a feature's part in one restore, in the order in which they are called. All are optional. They only plan: nothing
// is written unless the whole plan is accepted.
type RestoreSteps struct {
	// HasScope reports whether the backup has the tenant or namespace of a partial restore, even if nothing is stored in it.
	HasScope func() bool
	// First comes before any key that is restored ByKey, and before any topic.
	First func() error
	// Skip leaves out one of the feature's Cluster keys that would be restored ByKey.
	Skip func(key string) bool
	// Topic comes before the first partition of a topic. If an earlier run of the restore has written only some of the partitions,
	// ResumedTopic is called in its place.
	Topic, ResumedTopic func(from, to naming.TopicName)
	// Cursor comes before the partition that has this cursor in the backup.
	Cursor func(metadata.Item)
	// Last comes after all topics and logs.
	Last func() error
}

// Source is the backup that is restored.
type Source struct {
	ID, ClusterName string
	// KafkaNamespace is the namespace in which the backup's cluster looked for the short topic names of Kafka clients, if known.
	KafkaNamespace string
	Records        map[string][]byte
	Lists          map[string]*ledgerlist.Info
}

// Target is the cluster to which a backup is restored.
type Target struct {
	Items          map[string]metadata.Item // all keys, as they are now
	ClusterName    string
	KafkaNamespace naming.NamespaceName
	// IsOrigin says that this cluster has taken the backup, or has been restored from it as a whole. What the backup has and this
	// cluster lacks has then been deleted on purpose.
	IsOrigin bool
	// RestoringSince is the version of the first key that a whole restore has written here, or 0.
	RestoringSince int64
	// HasLog reports whether a partition of a topic is stored.
	HasLog func(naming.TopicName) bool
}

// Restore is the plan of a restore while it is being made.
type Restore struct {
	Scope
	Table           *Table
	Source          Source
	Target          Target
	WithReplication bool
	Now             time.Time
	// Namespaces has the keys of the backup's namespaces from which something is restored.
	Namespaces map[string]bool

	Txns     []metadata.Txn
	Notes    []string
	InTheWay []string // names of what the cluster has, and the plan would overwrite
	// ReplicationOff says that the plan has left out a part of geo-replication.
	ReplicationOff bool

	keys     []string // of Source.Records, sorted
	txnBytes int
}

// Below returns the sorted keys of the backup's records that begin with a prefix.
func (r *Restore) Below(prefix string) []string {
	if r.keys == nil {
		r.keys = slices.Sorted(maps.Keys(r.Source.Records))
	}
	from, _ := slices.BinarySearch(r.keys, prefix)
	n := sort.Search(len(r.keys)-from, func(i int) bool { return !strings.HasPrefix(r.keys[from+i], prefix) })
	return r.keys[from : from+n]
}

// The limits of a transaction of the plan leave room for one largest value.
const (
	maxTxnOps   = 1000
	maxTxnBytes = 2 << 20
)

// Write adds operations that are committed only while the guard key is as it is now. They share a transaction if they fit into one.
// Only the last may change that key.
func (r *Restore) Write(guard string, ops ...metadata.Operation) {
	size := 0
	for _, op := range ops {
		size += len(op.Key) + len(op.Value)
	}
	condition := metadata.Condition{Key: guard, Version: r.Target.Items[guard].Version}
	for i, op := range ops {
		n := len(r.Txns)
		full := n == 0 || len(r.Txns[n-1].Ops) >= maxTxnOps || r.txnBytes >= maxTxnBytes
		if full || i == 0 && r.txnBytes > 0 && (r.txnBytes+size > maxTxnBytes || len(r.Txns[n-1].Ops)+len(ops) > maxTxnOps) {
			r.Txns, r.txnBytes = append(r.Txns, metadata.Txn{}), 0
		}
		txn := &r.Txns[len(r.Txns)-1]
		if i == 0 || len(txn.Ops) == 0 {
			txn.Conditions = append(txn.Conditions, condition)
		}
		txn.Ops = append(txn.Ops, op)
		r.txnBytes += len(op.Key) + len(op.Value)
	}
}

// Put writes a key, unless it has that value already.
func (r *Restore) Put(key string, value []byte) {
	if have := r.Target.Items[key]; have.Version == 0 || !bytes.Equal(have.Value, value) {
		r.Write(key, metadata.Put(key, value))
	}
}

// Append adds transactions that no later Write is merged into.
func (r *Restore) Append(txns ...metadata.Txn) {
	if len(txns) > 0 {
		r.Txns, r.txnBytes = append(r.Txns, txns...), maxTxnBytes
	}
}

// Prepend adds transactions that are committed before all that are planned so far.
func (r *Restore) Prepend(txns ...metadata.Txn) {
	r.Txns, r.txnBytes = slices.Concat(txns, r.Txns), maxTxnBytes
}

// Format returns the format that the planned transactions need.
func (r *Restore) Format() int {
	format := metadata.FirstFormat
	for _, txn := range r.Txns {
		format = max(format, r.Table.FormatOf(txn.Ops))
	}
	return format
}

// NoteAbout adds a note that lists the first few names, if there are any.
func (r *Restore) NoteAbout(text string, names []string) {
	if len(names) > 0 {
		r.Notes = append(r.Notes, text+": "+Abridge(names)+".")
	}
}

// Abridge lists the first few names, and counts the rest.
func Abridge(names []string) string {
	const few = 5
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}
