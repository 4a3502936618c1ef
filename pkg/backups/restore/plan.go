package restore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// Input is all that a plan depends on.
type Input struct {
	Request
	Table    *keyspace.Table
	Backup   *manifest.Summary
	Manifest *manifest.Manifest
	Store    string // the name by which this cluster knows the backup's store
	// OwnBackup says that this history of this cluster has taken it. LastLedgers is tiering.LastLedgers of its store.
	OwnBackup   bool
	LastLedgers []ledger.ID

	Cluster     cut.Metadata // as it is now
	ClusterName string
	// Home is the namespace of the topics that ACLs name without one.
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
	*keyspace.Restore
	in   *Input
	plan Plan
	// steps are those of all features. skip has the Skip of each kind's feature.
	steps []keyspace.RestoreSteps
	skip  map[*keyspace.Kind]func(key string) bool

	topics       []*wholeTopic
	hasOwnedKeys bool                       // of tenants or namespaces, in the scope
	states       map[naming.TopicName]state // of the cluster's topics
	before       []string                   // the partitions that have come from this backup already
	largeGaps    map[string]bool            // the topics to name in the note about offsets
}

// New makes the plan. It changes the lists of the manifest.
func New(in *Input) (*Plan, error) {
	scope, err := in.scope()
	if err != nil {
		return nil, err
	}
	if in.WithReplication && in.ClusterName != in.Backup.ClusterName {
		return nil, fmt.Errorf("%w: the replication of the cluster %q cannot go on under the name %q", keyspace.ErrBadScope,
			in.Backup.ClusterName, in.ClusterName)
	}
	p := newPlanner(in, scope)
	for _, step := range []func() error{
		p.findTopics, p.beginWhole, p.planLedgerIDs, p.checkEmpty, p.firstSteps, p.addRecords, p.addOwnedLists, p.addTopics,
		p.addClusterLogs, p.checkEarlierGaps, p.lastSteps,
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	if len(p.InTheWay) > 0 {
		slices.Sort(p.InTheWay)
		return nil, fmt.Errorf("%w: this cluster has %s", keyspace.ErrInTheWay, keyspace.Abridge(slices.Compact(p.InTheWay)))
	}
	if p.Whole() {
		p.Append(metadata.Txn{}.Then(metadata.Put(wholeDoneKey, []byte(in.Backup.ID))))
	}
	p.addNotes()
	p.plan.Txns, p.plan.Notes = p.Txns, p.Notes
	return &p.plan, nil
}

func newPlanner(in *Input, scope keyspace.Scope) *planner {
	p := &planner{in: in, skip: map[*keyspace.Kind]func(string) bool{}, largeGaps: map[string]bool{}}
	p.plan.Topics = map[[16]byte]naming.TopicName{}
	done := in.Cluster[wholeDoneKey]
	p.Restore = &keyspace.Restore{
		Scope: scope, Table: in.Table, WithReplication: in.WithReplication, Now: in.Now, Namespaces: map[string]bool{},
		Source: keyspace.Source{
			ID: in.Backup.ID, ClusterName: in.Backup.ClusterName, KafkaNamespace: in.Manifest.KafkaNamespace,
			Records: in.Manifest.Records, Lists: maps.Clone(in.Manifest.Lists),
		},
		Target: keyspace.Target{
			Items: in.Cluster, ClusterName: in.ClusterName, KafkaNamespace: in.Home,
			IsOrigin:       in.OwnBackup || done.Version != 0 && string(done.Value) == in.Backup.ID,
			RestoringSince: in.Cluster[wholeBegunKey].Version,
			HasLog:         func(name naming.TopicName) bool { return p.states[name] != absent },
		},
	}
	p.states = p.statesOfTopics()
	for _, f := range in.Table.Features() {
		if f.Restore == nil {
			continue
		}
		steps := f.Restore(p.Restore)
		p.steps = append(p.steps, steps)
		for i := range f.Kinds {
			p.skip[&f.Kinds[i]] = steps.Skip
		}
	}
	return p
}

func (p *planner) firstSteps() error {
	return p.run(func(s keyspace.RestoreSteps) func() error { return s.First })
}

func (p *planner) lastSteps() error {
	return p.run(func(s keyspace.RestoreSteps) func() error { return s.Last })
}

func (p *planner) run(choose func(keyspace.RestoreSteps) func() error) error {
	for _, steps := range p.steps {
		if step := choose(steps); step != nil {
			if err := step(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *planner) addNotes() {
	p.NoteAbout("These were restored from this backup before, and were left as they are now", p.before)
	p.noteGaps()
	if p.ReplicationOff {
		p.Notes = append(p.Notes, "Geo-replication was on in the backup, and is off here. What had not been sent is not sent.")
	}
	if !p.Whole() {
		unknown := slices.DeleteFunc(slices.Clone(p.Below("/")), func(key string) bool { return p.Table.Of(key) != nil })
		p.NoteAbout("The backup has keys of a newer build. This build cannot tell whose they are, and has not restored them", unknown)
	}
}

// These keys have the id of the backup from which the whole cluster is being restored, and has been restored.
const (
	wholeBegunKey = metadata.BackupPrefix + "restoring"
	wholeDoneKey  = metadata.BackupPrefix + "restored"
)

// beginWhole refuses a second restore of everything, which would undo what has changed since, such as a revoked permission.
func (p *planner) beginWhole() error {
	switch done := p.Target.Items[wholeDoneKey]; {
	case !p.Whole():
	case done.Version != 0:
		return fmt.Errorf("%w: this cluster has been restored from %s already", keyspace.ErrInTheWay, done.Value)
	default:
		p.Put(wholeBegunKey, []byte(p.Source.ID))
	}
	return nil
}

// isRestored reports that the cluster has a list from this backup under a key. One that was restored as a part has another id
// than the backup's groups know, and so is in the way of a whole restore.
func (p *planner) isRestored(key string) bool {
	if p.Whole() && string(p.Target.Items[wholeBegunKey].Value) != p.Source.ID {
		return false
	}
	list, err := ledgerlist.Decode(p.Target.Items[key].Value)
	return err == nil && list.Restored != nil && list.Restored.Backup == p.Source.ID
}

// checkEmpty refuses to restore a whole cluster into one that has been used.
func (p *planner) checkEmpty() error {
	if !p.Whole() {
		return nil
	}
	begun := string(p.Target.Items[wholeBegunKey].Value) == p.Source.ID
	for key := range p.Target.Items {
		kind := p.Table.Of(key)
		name, ofTopic := p.Table.TopicOf(key)
		switch {
		case kind == nil:
		case kind.IsList() && kind.Owner == keyspace.Cluster && !p.isRestored(key):
			p.InTheWay = append(p.InTheWay, kind.Name)
		case ofTopic && key == scalableKey(name) && !begun:
			p.InTheWay = append(p.InTheWay, name.String())
		case ofTopic && kind.IsList() && name.Tenant != systemTenant && !p.isRestored(key):
			p.InTheWay = append(p.InTheWay, name.Partitioned().String())
		}
	}
	return nil
}

// systemTenant has the topics of health checks, which a cluster may have before anybody has used it.
const systemTenant = "pulsar"

// listOps returns the operations that store a list of the backup under a key, its own put last. The time that has passed since
// the backup does not count for retention and TTL, or an old backup would be deleted as soon as it is restored.
func (p *planner) listOps(key string, list *ledgerlist.Info) ([]metadata.Operation, error) {
	restored := *cmp.Or(list.Restored, &ledgerlist.Restored{})
	restored.Backup, restored.At, restored.Through = p.Source.ID, p.Now.UnixMilli(), list.LastID()
	for i := range list.Ledgers {
		list.Ledgers[i].Copy.Store = p.in.Store
	}
	if c := list.Compacted; c != nil {
		c.Copy.Store, restored.Through = p.in.Store, max(restored.Through, c.ID)
	}
	list.Restored = &restored
	list.UseStores()
	list.Postpone(max(0, p.Now.Sub(p.in.Backup.Time).Milliseconds()))
	for l := range manifest.LedgersOf(list) {
		p.plan.Ledgers = append(p.plan.Ledgers, l)
		p.plan.Bytes += l.Bytes
	}
	value, pages, err := list.Store(key, &ledgerlist.Info{})
	return append(pages, metadata.Put(key, value)), err
}
