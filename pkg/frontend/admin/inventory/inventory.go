package inventory

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/stats"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/topic"
)

const (
	brokerTimeout   = 3 * time.Second
	metadataTimeout = 10 * time.Second
)

// Sources are where the figures come from.
type Sources struct {
	Stats   *stats.Stats
	Lists   *catalog.TopicLists
	Tenants *catalog.Tenants
	Live    func() []ownership.Member // this broker first
	// OpenAt calls OpenHere of another broker.
	OpenAt func(ctx context.Context, broker ownership.Member, only Choice) ([]Part, error)
}

// Inventory makes snapshots. Its methods may be called from any goroutine.
type Inventory struct {
	from    Sources
	commits commitWatch
	cache   cache
	outline cache // of snapshots with names only
	seed    maphash.Seed

	// What the last snapshot has read, for the next one.
	stored stored
}

// New returns an inventory that does nothing until it is asked.
func New(from Sources) *Inventory {
	inv := &Inventory{from: from, seed: maphash.MakeSeed(), commits: commitWatch{byGroup: map[groupKey]commit{}}}
	inv.cache.take, inv.outline.take = inv.take, inv.takeOutline
	return inv
}

// Snapshot is all topics of the cluster at one time.
type Snapshot struct {
	AsOf     int64    `json:"asOf"`
	Warnings []string `json:"warnings"` // of what is missing in it

	topics     []*Topic // by name
	tenants    []string
	namespaces []naming.NamespaceName
	items      int // the partitions, and the subscriptions of each
	openOn     map[string]int
	visible    sync.Map // []*Topic by the key of a Viewer
}

// OpenOn returns the number of topics and partitions that a broker has open.
func (s *Snapshot) OpenOn(broker string) int { return s.openOn[broker] }

// Current returns a recent snapshot, or with fresh a new one. Brokers and metadata that do not answer are warnings in it.
func (inv *Inventory) Current(ctx context.Context, fresh bool) (*Snapshot, error) {
	s, err := inv.cache.get(ctx, fresh)
	if err != nil {
		return nil, fmt.Errorf("the figures of the topics are not collected yet: %w", err)
	}
	return s, nil
}

// stored is what the metadata says.
type stored struct {
	summaries  map[naming.TopicName]*topic.Summary // nil: the topic is open, or was not closed cleanly
	decoded    map[uint64]*topic.Summary           // the same by the hash of the record, since decoding is most of the work
	partitions map[naming.TopicName]int
	segments   map[naming.TopicName]int
	tenants    []string
	namespaces []naming.NamespaceName
}

func (inv *Inventory) decode(records catalog.TopicRecords, before map[uint64]*topic.Summary) stored {
	n := len(records.Stored)
	s := stored{
		summaries: make(map[naming.TopicName]*topic.Summary, n), decoded: make(map[uint64]*topic.Summary, n),
		partitions: records.Partitions, segments: records.Segments,
	}
	for name, value := range records.Stored {
		hash := maphash.Bytes(inv.seed, value)
		summary, known := before[hash]
		if !known {
			summary = topic.DecodeSummary(value)
		}
		s.summaries[name], s.decoded[hash] = summary, summary
	}
	return s
}

func (inv *Inventory) take() *Snapshot {
	ctx, cancel := context.WithTimeout(context.Background(), metadataTimeout)
	defer cancel()
	s := &Snapshot{AsOf: time.Now().UnixMilli(), openOn: map[string]int{}}
	var parts map[string]*Part
	parts, s.Warnings = inv.openEverywhere(ctx, Choice{})
	for _, p := range parts {
		s.openOn[p.broker]++
	}
	if err := inv.readAll(ctx); err != nil {
		s.Warnings = append(s.Warnings,
			"the metadata does not answer, so the topics that nobody has open may be missing or out of date: "+err.Error())
	}
	s.tenants, s.namespaces, s.topics = inv.stored.tenants, inv.stored.namespaces, inv.assemble(parts, &inv.stored)
	for _, p := range parts {
		s.items += 1 + len(p.Subscriptions)
	}
	return s
}

// allRecords is the metadata that is not yet decoded.
type allRecords struct {
	catalog.TopicRecords
	tenants    []string
	namespaces []naming.NamespaceName
}

func (inv *Inventory) readRecords(ctx context.Context) (allRecords, error) {
	topics, err := inv.from.Lists.EveryTopic(ctx)
	if err != nil {
		return allRecords{}, err
	}
	tenants, badTenants := inv.from.Tenants.ListTenants(ctx)
	namespaces, err := inv.from.Tenants.EveryNamespace(ctx)
	return allRecords{topics, tenants, namespaces}, cmp.Or(err, badTenants)
}

func (inv *Inventory) readAll(ctx context.Context) error {
	records, err := inv.readRecords(ctx)
	if err == nil {
		inv.stored = inv.decode(records.TopicRecords, inv.stored.decoded)
		inv.stored.tenants, inv.stored.namespaces = records.tenants, records.namespaces
	}
	return err
}

// openEverywhere asks all brokers at once.
func (inv *Inventory) openEverywhere(ctx context.Context, only Choice) (map[string]*Part, []string) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	live := inv.from.Live()
	lists, errs := make([][]Part, len(live)), make([]error, len(live))
	var others sync.WaitGroup
	for i := 1; i < len(live); i++ {
		others.Go(func() { lists[i], errs[i] = inv.from.OpenAt(ctx, live[i], only) })
	}
	lists[0] = inv.OpenHere(only)
	others.Wait()
	parts, warnings := make(map[string]*Part, len(lists[0])*len(live)), []string{}
	for i, list := range lists {
		broker := live[i].Name()
		if errs[i] != nil {
			warnings = append(warnings, fmt.Sprintf("the topics that are open on the broker %s have no figures: %v", broker, errs[i]))
			continue
		}
		for j := range list {
			list[j].broker, parts[list[j].Name] = broker, &list[j]
		}
	}
	return parts, warnings
}

// assemble adds the closed topics to the open parts, and returns the topics by name.
func (inv *Inventory) assemble(parts map[string]*Part, s *stored) (topics []*Topic) {
	now := time.Now()
	for name, summary := range s.summaries {
		if full := name.String(); parts[full] == nil {
			parts[full] = closedPart(full, summary, inv.from.Stats.Topics.GroupStatsOfClosed(name, summary), now)
		}
	}
	partitions, segments := map[naming.TopicName][]*Part{}, map[naming.TopicName][]*Part{}
	for name, n := range s.partitions {
		if s.segments[name] == 0 {
			partitions[name] = make([]*Part, n)
		}
	}
	for _, p := range parts {
		name, err := naming.ParseTopicName(p.Name)
		switch whole := name.Partitioned(); {
		case s.segments[whole] > 0:
			segments[whole] = append(segments[whole], p)
		case name.Partition >= 0 && name.Partition < len(partitions[whole]):
			partitions[whole][name.Partition] = p
		case err == nil:
			topics = append(topics, topicOf(name, 0, p))
		}
	}
	for name, active := range s.segments {
		topics = append(topics, scalableOf(name, active, segments[name]))
	}
	for name, all := range partitions {
		topics = append(topics, topicOf(name, len(all), all...))
	}
	for _, t := range topics {
		t.lowerName = strings.ToLower(t.Name)
	}
	slices.SortFunc(topics, func(a, b *Topic) int { return strings.Compare(a.Name, b.Name) })
	return topics
}

// Detail is one topic as it is now.
type Detail struct {
	Topic         Topic          `json:"topic"`
	Partitions    []Topic        `json:"partitions"`
	Subscriptions []Subscription `json:"subscriptions"`
	AsOf          int64          `json:"asOf"`
	Warnings      []string       `json:"warnings"`
}

// Describe asks for one topic or partition. The caller has checked that the viewer may see it.
func (inv *Inventory) Describe(ctx context.Context, v Viewer, name naming.TopicName) (*Detail, error) {
	whole := name.Partitioned()
	d := &Detail{Partitions: []Topic{}, AsOf: time.Now().UnixMilli()}
	var parts map[string]*Part
	parts, d.Warnings = inv.openEverywhere(ctx, Choice{Topics: []naming.TopicName{whole}, Members: true})
	records, err := inv.from.Lists.OneTopic(ctx, whole)
	if err != nil {
		return nil, err
	}
	s := inv.decode(records, nil)
	topics := inv.assemble(parts, &s)
	if name.Partition >= 0 && name.Partition < s.partitions[whole] || name.IsSegment() && parts[name.String()] != nil {
		topics = []*Topic{topicOf(name, 0, parts[name.String()])}
	}
	i := slices.IndexFunc(topics, func(t *Topic) bool { return t.name == name })
	if i < 0 {
		return nil, fmt.Errorf("%s: %w", name, catalog.ErrNoSuchTopic)
	}
	d.Topic, d.Subscriptions = topics[i].shownTo(v), explainAll(topics[i].subscriptions)
	for i := range d.Topic.Partitions {
		partition := topicOf(name.WithPartition(i), 0, parts[name.WithPartition(i).String()])
		partition.May = d.Topic.May
		d.Partitions = append(d.Partitions, *partition)
	}
	return d, nil
}
