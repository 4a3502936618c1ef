package restore

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/transactions/txnstate"
)

// Input is all that a plan depends on.
type Input struct {
	Request
	Backup   *manifest.Summary
	Manifest *manifest.Manifest
	Store    string // the name by which this cluster knows the backup's store
	// OwnBackup says that this history of this cluster has taken it. LastLedgers is tiering.LastLedgers of its store.
	OwnBackup   bool
	LastLedgers []ledger.ID

	Cluster     cut.Metadata // as it is now
	ClusterName string
	// Home is the namespace of the topics that ACLs name without one. The default is access.DefaultHome.
	Home naming.NamespaceName
	Now  time.Time
}

// Plan is what a restore does.
type Plan struct {
	// LeastLedger is where the cluster's counter of ledger ids must be before the first commit.
	LeastLedger ledger.ID
	// Txns are committed in order. If one fails, those before it have left only complete partitions.
	Txns []metadata.Txn
	// Ledgers are those of the restored lists. Their objects must be held before the first commit.
	Ledgers []ledgerlist.Ledger
	// Partitions are the restored ones, and the restored topics that have none, by their new names.
	Partitions []naming.TopicName
	// Topics has the new name of each whole topic, by the id under which Kafka's groups knew it.
	Topics map[[16]byte]naming.TopicName
	Bytes  int64
	Notes  []string
}

type planner struct {
	*Input
	Plan
	scope      scope
	keys       []string // of Manifest.Records, sorted
	txnBytes   int
	namespaces map[string]bool // the keys of those that topics are restored to
	inTheWay   []string
	before     []string // the partitions that have come from this backup already
	replicated bool
	states     map[naming.TopicName]state // of the cluster's topics
	rights     rights
	largeGaps  map[string]bool // the topics to name in the note about offsets

	shareConfigs map[string]string // the keys of the configs of restored share groups, by group
}

// New makes the plan. It changes the lists of the manifest.
func New(in *Input) (*Plan, error) {
	s, err := in.scope()
	if err != nil {
		return nil, err
	}
	if in.WithReplication && in.ClusterName != in.Backup.ClusterName {
		return nil, fmt.Errorf("%w: the replication of the cluster %q cannot go on under the name %q", ErrBadScope,
			in.Backup.ClusterName, in.ClusterName)
	}
	p := &planner{Input: in, scope: s, keys: slices.Sorted(maps.Keys(in.Manifest.Records)), namespaces: map[string]bool{}}
	p.Topics = map[[16]byte]naming.TopicName{}
	p.shareConfigs = map[string]string{}
	p.states, p.rights, p.largeGaps = p.statesOfTopics(), newRights(), map[string]bool{}
	topics, err := p.topicsInScope()
	if err != nil {
		return nil, err
	}
	if err := p.beginWhole(); err != nil {
		return nil, err
	}
	if p.scope.whole() || len(topics) > 0 || len(p.packagesInScope()) > 0 {
		if err := p.planLedgerIDs(); err != nil {
			return nil, err
		}
	}
	for _, step := range []func([]*wholeTopic) error{
		p.checkEmpty, p.addTenants, p.addNamespaces, p.addOthers, p.addSubjects, p.addPackages, p.addTopics,
		p.addLogs, p.checkEarlierGaps, p.addAccess,
	} {
		if err := step(topics); err != nil {
			return nil, err
		}
	}
	if n := len(p.inTheWay); n > 0 {
		slices.Sort(p.inTheWay)
		return nil, fmt.Errorf("%w: this cluster has %s", ErrInTheWay, some(slices.Compact(p.inTheWay)))
	}
	if p.scope.whole() {
		p.Txns = append(p.Txns, metadata.Txn{}.Then(metadata.Put(wholeDoneKey, []byte(in.Backup.ID))))
	}
	p.addNotes()
	return &p.Plan, nil
}

func (p *planner) addNotes() {
	if len(p.before) > 0 {
		p.Notes = append(p.Notes, "These were restored from this backup before, and were left as they are now: "+some(p.before)+".")
	}
	p.noteGrants()
	p.noteGaps()
	if p.replicated {
		p.Notes = append(p.Notes, "Geo-replication was on in the backup, and is off here. What had not been sent is not sent.")
	}
	p.noteShareConfigs()
}

// some names the first few.
func some(names []string) string {
	const few = 5
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}

// below returns the keys of the backup's records that begin with a prefix.
func (p *planner) below(prefix string) []string {
	from, _ := slices.BinarySearch(p.keys, prefix)
	n := sort.Search(len(p.keys)-from, func(i int) bool { return !strings.HasPrefix(p.keys[from+i], prefix) })
	return p.keys[from : from+n]
}

// The limits of a transaction of the plan leave room for one largest value.
const (
	maxTxnOps   = 1000
	maxTxnBytes = 2 << 20
)

// write adds operations that are committed only while a key is as it is now. They share a transaction if they fit into one. Only
// the last may change that key.
func (p *planner) write(guard string, ops ...metadata.Operation) {
	size := 0
	for _, op := range ops {
		size += len(op.Key) + len(op.Value)
	}
	condition := metadata.Condition{Key: guard, Version: p.Cluster[guard].Version}
	for i, op := range ops {
		n := len(p.Txns)
		full := n == 0 || len(p.Txns[n-1].Ops) >= maxTxnOps || p.txnBytes >= maxTxnBytes
		if full || i == 0 && p.txnBytes > 0 && (p.txnBytes+size > maxTxnBytes || len(p.Txns[n-1].Ops)+len(ops) > maxTxnOps) {
			p.Txns, p.txnBytes = append(p.Txns, metadata.Txn{}), 0
		}
		txn := &p.Txns[len(p.Txns)-1]
		if i == 0 || len(txn.Ops) == 0 {
			txn.Conditions = append(txn.Conditions, condition)
		}
		txn.Ops = append(txn.Ops, op)
		p.txnBytes += len(op.Key) + len(op.Value)
	}
}

func (p *planner) put(key string, value []byte) {
	if have := p.Cluster[key]; have.Version == 0 || !bytes.Equal(have.Value, value) {
		p.write(key, metadata.Put(key, value))
	}
}

// These keys have the id of the backup from which the whole cluster is being restored, and has been restored.
const (
	wholeBegunKey = metadata.BackupPrefix + "restoring"
	wholeDoneKey  = metadata.BackupPrefix + "restored"
)

// beginWhole refuses a second restore of everything, which would undo what has changed since, such as a revoked permission.
func (p *planner) beginWhole() error {
	switch done := p.Cluster[wholeDoneKey]; {
	case !p.scope.whole():
	case done.Version != 0:
		return fmt.Errorf("%w: this cluster has been restored from %s already", ErrInTheWay, done.Value)
	default:
		p.put(wholeBegunKey, []byte(p.Backup.ID))
	}
	return nil
}

// isRestored reports that the cluster has a list from this backup under a key. One that was restored as a part has another id
// than the backup's groups know, and so is in the way of a whole restore.
func (p *planner) isRestored(key string) bool {
	if p.scope.whole() && string(p.Cluster[wholeBegunKey].Value) != p.Backup.ID {
		return false
	}
	list, err := ledgerlist.Decode(p.Cluster[key].Value)
	return err == nil && list.Restored != nil && list.Restored.Backup == p.Backup.ID
}

// checkEmpty refuses to restore a whole cluster into one that has been used.
func (p *planner) checkEmpty([]*wholeTopic) error {
	for key := range p.Cluster {
		switch {
		case !p.scope.whole():
			return nil
		case strings.HasPrefix(key, metadata.GroupLogsPrefix) && !p.isRestored(key):
			p.inTheWay = append(p.inTheWay, "Kafka groups")
		case strings.HasPrefix(key, metadata.TransactionLogsPrefix) && !p.isRestored(key):
			p.inTheWay = append(p.inTheWay, "logs of transactions")
		case strings.HasPrefix(key, metadata.ScalablePrefix) && string(p.Cluster[wholeBegunKey].Value) != p.Backup.ID:
			name, _ := nameIn(key)
			p.inTheWay = append(p.inTheWay, name.String())
		case strings.HasPrefix(key, metadata.TopicsPrefix) && !p.isRestored(key):
			parts, _ := partsOf(key, metadata.TopicsPrefix, 4)
			if name, err := topicOf(parts); err == nil && name.Tenant != systemTenant {
				p.inTheWay = append(p.inTheWay, name.Partitioned().String())
			}
		}
	}
	return nil
}

// systemTenant has the topics of health checks, which a cluster may have before anybody has used it.
const systemTenant = "pulsar"

// addOthers adds what belongs to the cluster as a whole. A record that the cluster has already stays.
func (p *planner) addOthers([]*wholeTopic) error {
	if !p.scope.whole() {
		return nil
	}
	known := []string{
		metadata.TenantsPrefix, metadata.NamespacesPrefix, metadata.PartitionedPrefix, metadata.CursorsPrefix, metadata.DedupPrefix,
		metadata.TopicPoliciesPrefix, metadata.SchemasPrefix, metadata.SchemaVersionsPrefix, metadata.SchemaIndexPrefix,
		metadata.ScalablePrefix, subjects.Prefix, metadata.AccessPrefix,
	}
	if !p.WithReplication {
		known = append(known, metadata.ClustersPrefix)
	}
	for _, key := range p.keys {
		handled := slices.ContainsFunc(known, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
		if !handled && p.Cluster[key].Version == 0 && !p.isRevokedSetting(key) {
			p.put(key, p.Manifest.Records[key])
		}
	}
	return nil
}

// addLogs adds the coordinators last, since they act on topics as soon as they are loaded: first the groups, which take part in
// transactions.
func (p *planner) addLogs([]*wholeTopic) error {
	if !p.scope.whole() {
		return nil
	}
	keys := slices.Sorted(maps.Keys(p.Manifest.Lists))
	logs := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !strings.HasPrefix(key, metadata.GroupLogsPrefix) })
	if slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, metadata.TransactionLogsPrefix) }) {
		for index := range txnstate.Coordinators { // one that had no log may have given out serial numbers after the backup
			logs = append(logs, metadata.TransactionLogsPrefix+strconv.Itoa(index))
		}
	}
	for _, key := range logs {
		if p.isRestored(key) {
			continue
		}
		ops, err := p.listOps(key, cmp.Or(p.Manifest.Lists[key], &ledgerlist.Info{}))
		if err != nil {
			return err
		}
		p.write(key, ops...)
	}
	return nil
}

// listOps returns the operations that store a list of the backup under a key, its own put last. The time that has passed since
// the backup does not count for retention and TTL, or an old backup would be deleted as soon as it is restored.
func (p *planner) listOps(key string, list *ledgerlist.Info) ([]metadata.Operation, error) {
	restored := *cmp.Or(list.Restored, &ledgerlist.Restored{})
	restored.Backup, restored.At, restored.Through = p.Backup.ID, p.Now.UnixMilli(), list.LastID()
	for i := range list.Ledgers {
		list.Ledgers[i].Copy.Store = p.Store
	}
	if c := list.Compacted; c != nil {
		c.Copy.Store, restored.Through = p.Store, max(restored.Through, c.ID)
	}
	list.Restored = &restored
	list.UseStores()
	list.Postpone(max(0, p.Now.Sub(p.Backup.Time).Milliseconds()))
	for l := range manifest.LedgersOf(list) {
		p.Ledgers = append(p.Ledgers, l)
		p.Bytes += l.Bytes
	}
	value, pages, err := list.Store(key, &ledgerlist.Info{})
	return append(pages, metadata.Put(key, value)), err
}
