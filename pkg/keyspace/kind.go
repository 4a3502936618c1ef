package keyspace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// Feature declares what one feature stores. All functions are optional.
type Feature struct {
	Kinds []Kind
	// CompleteBackup adds to a backup what the feature's keys alone do not say.
	CompleteBackup func(context.Context, *Backup) error
	// Restore returns the feature's part in one restore.
	Restore func(*Restore) RestoreSteps
	// Delete removes what the feature keeps for a tenant, a namespace or a persistent topic. It may be repeated after a failure.
	Delete func(context.Context, Path) error
}

// Kind is a family of keys that have the same layout and meaning.
type Kind struct {
	Name string // a plural noun for messages, such as "Kafka groups"
	// Key is the layout of the keys. A part in angle brackets is an escaped name, and a last part "..." stands for one or more parts.
	// The parts <tenant>, <namespace>, <domain> and <topic> name the owner, and must come first and in this order.
	Key   string
	Owner Owner
	Value Value
	Stage Stage

	Restore, Delete Handling

	// Format is the lowest metadata.Format whose builds understand the keys. If NeedsFormat is set, it applies only to some values.
	Format      int
	NeedsFormat func(metadata.Item) bool

	// Describe returns the name of one key for messages, given the names in it. Without it, messages show the key.
	Describe func(names []string) string
}

// Owner is what a key belongs to, and so with what it is restored and deleted.
type Owner int

// The owners, from the widest to the narrowest.
const (
	// Installation keys describe the running daemons and their disks, or work in progress. They are not backed up.
	Installation Owner = iota + 1
	// Cluster keys come back only when the whole cluster is restored.
	Cluster
	Tenant
	Namespace
	// Topic keys are shared by all partitions of a topic.
	Topic
	// Partition keys belong to one partition, or to a topic that has none. They are restored in one transaction with its log.
	Partition
)

// Value says which ledgers a value names.
type Value int

// The kinds of values. The last three are a ledgerlist.Info, whose ledgers are copied by a backup and protected from collection.
const (
	// Record names no ledger that a backup needs.
	Record Value = iota
	// Cursor may name a ledger with newer acknowledgements. A backup folds those into the value.
	Cursor
	// Page is an older part of a list of ledgers, and is read and written with that list.
	Page
	// Messages is the log of a partition. It stays usable when an operator drops a lost ledger from it.
	Messages
	// StateLog is the log of a state machine, which cannot be replayed across a lost ledger.
	StateLog
	// File is useless without all of its ledgers.
	File
)

// Stage says when a backup reads a key. Package cut explains the order.
type Stage int

// The stages, from the last to the first.
const (
	Data      Stage = iota
	Positions       // in topics; they must not be ahead of the messages
	Decisions       // about transactions; they must not change during the backup's cut
)

// Handling says who restores or deletes the keys of a kind.
type Handling int

const (
	// ByKey leaves it to the table, which finds and renames the keys by the owner's names in them.
	ByKey Handling = iota
	// ByFeature leaves it to a function of a Feature.
	ByFeature
	// WithTopic is for the keys that make up a topic, which are written and deleted in a fixed order along with its log.
	WithTopic
	// Tombstone keys are not deleted. They stay, and say that their owner is gone.
	Tombstone
)

// IsList reports whether the values are lists of ledgers.
func (k *Kind) IsList() bool { return k.Value >= Messages }

// Prefix returns what all keys begin with. For a kind with a single key, it is that key.
func (k *Kind) Prefix() string {
	if i := strings.IndexAny(k.Key, "<."); i >= 0 {
		return k.Key[:i]
	}
	return k.Key
}

func (k *Kind) isSingleKey() bool { return !strings.HasSuffix(k.Prefix(), "/") }

// layout returns the parts of Key behind the prefix.
func (k *Kind) layout() []string {
	if k.isSingleKey() {
		return nil
	}
	return strings.Split(k.Key[len(k.Prefix()):], "/")
}

func (k *Kind) hasDomain() bool { return strings.Contains(k.Key, "/<domain>/") }

// AppliesTo reports whether a topic can have keys of this kind. A layout without a domain is only for persistent topics.
func (k *Kind) AppliesTo(name naming.TopicName) bool { return k.hasDomain() || name.IsPersistent() }

// Names returns the unescaped parts of a key behind the prefix, or false if the key does not have the kind's layout.
func (k *Kind) Names(key string) (names []string, ok bool) {
	rest, ok := strings.CutPrefix(key, k.Prefix())
	if !ok || k.isSingleKey() {
		return nil, ok && rest == ""
	}
	names = strings.Split(rest, "/")
	count := strings.Count(k.Key[len(k.Prefix()):], "/") + 1
	fixed := count
	if strings.HasSuffix(k.Key, "...") {
		fixed, count = count-1, max(count, len(names))
	}
	if len(names) != count {
		return nil, false
	}
	for i := 0; ok && i < fixed; i++ {
		names[i], ok = metadata.Unescape(names[i])
	}
	return names, ok
}

// ownerParts returns the parts that must begin the layout for the table to find an owner's keys.
func (k *Kind) ownerParts() []string {
	switch {
	case k.Owner == Tenant:
		return []string{"<tenant>"}
	case k.Owner == Namespace:
		return []string{"<tenant>", "<namespace>"}
	case k.Owner >= Topic && k.hasDomain():
		return []string{"<tenant>", "<namespace>", "<domain>", "<topic>"}
	case k.Owner >= Topic:
		return []string{"<tenant>", "<namespace>", "<topic>"}
	}
	return nil
}

func (k *Kind) namesItsOwner() bool {
	return strings.HasPrefix(k.Key[len(k.Prefix()):], strings.Join(k.ownerParts(), "/"))
}

// TopicOf returns the topic or partition in a key. A layout without a domain means the persistent topic.
func (k *Kind) TopicOf(key string) (naming.TopicName, bool) {
	if k.Owner < Topic || !k.namesItsOwner() {
		return naming.TopicName{}, false
	}
	names, ok := k.Names(key)
	if !ok {
		return naming.TopicName{}, false
	}
	if !k.hasDomain() {
		names = slices.Insert(names, 2, naming.Persistent)
	}
	name, err := topicAt(Path{names[0], names[1], names[3]}, names[2])
	return name, err == nil
}

// KeyOf returns the key of an owner, or the prefix of its keys, which ends with a slash. The owner may also be one that contains the
// kind's own, such as the namespace of a topic.
func (k *Kind) KeyOf(owner Path, domain string) string {
	names := slices.Clone(owner)
	if len(names) == 3 && k.hasDomain() {
		names = slices.Insert(names, 2, domain)
	}
	for i := range names {
		names[i] = metadata.Escape(names[i])
	}
	key := k.Prefix() + strings.Join(names, "/")
	if len(names) < len(k.layout()) {
		key += "/"
	}
	return key
}

// check refuses a declaration that the table could not act on.
func (k *Kind) check(f *Feature) error {
	byKey := k.Owner > Cluster && (k.Restore == ByKey || k.Delete == ByKey)
	switch {
	case k.Name == "" || k.Owner == 0 || !strings.HasPrefix(k.Key, "/"):
		return fmt.Errorf("the kind %q needs a name, an owner and a key that begins with a slash", k.Key)
	case byKey && !k.namesItsOwner():
		return fmt.Errorf("the keys of %s do not begin with %v, so their feature must restore and delete them", k.Name, k.ownerParts())
	case k.Delete == ByFeature && f.Delete == nil:
		return fmt.Errorf("the feature of %s has no function to delete them", k.Name)
	}
	return k.checkValue()
}

func (k *Kind) checkValue() error {
	switch {
	case k.Owner > Cluster && k.Value != Record && k.Delete == ByKey:
		return fmt.Errorf("%s name ledgers, which would stay if only their keys were deleted", k.Name)
	case k.Owner >= Topic && k.Value != Record && k.Restore == ByKey:
		return fmt.Errorf("%s name ledgers, and only records are restored with a topic by their keys", k.Name)
	}
	return nil
}
