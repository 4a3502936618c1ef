package overview

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/roster"
	"geminga/pkg/broker/stats"
	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/observe/health"
	"geminga/pkg/security/authz"
)

// partTimeout bounds the wait for the sums and for a broker's checks. Another broker gets twice as long.
const partTimeout = time.Second

// Sources are where the figures come from.
type Sources struct {
	Version   func() string
	Rack      string
	Settings  func() (map[string]string, error) // in force
	Counters  func() stats.Counters
	Readiness func(context.Context) health.Readiness
	Storage   func() Storage            // nil: bookies are not shown
	Live      func() []ownership.Member // this broker first
	Leader    func() ownership.Member
	Roster    *roster.Roster
	// PulseAt calls PulseHere of another broker.
	PulseAt func(context.Context, ownership.Member) (Pulse, error)
	// Backups returns how they stand. It is nil without an object store.
	Backups func(ctx context.Context, fresh bool) Backups
	// Topics is Inventory.Current.
	Topics func(ctx context.Context, fresh bool) (*inventory.Snapshot, error)
}

// Overview answers polls. Its methods may be called from any goroutine.
type Overview struct {
	from  Sources
	meter meter
}

// New returns an overview that does nothing until it is asked.
func New(from Sources) *Overview { return &Overview{from: from} }

// Cluster is the answer. All but the totals is for superusers.
type Cluster struct {
	Time     int64            `json:"time"`
	AsOf     int64            `json:"asOf"` // of what the totals have from topics; 0: that is missing
	Warnings []string         `json:"warnings"`
	Totals   inventory.Totals `json:"totals"`

	PublishLatency *Latency `json:"publishLatency,omitempty"` // the quantiles are the worst broker's
	Brokers        []Broker `json:"brokers,omitzero"`
	Bookies        []Bookie `json:"bookies,omitzero"`
	Groups         []Group  `json:"groups,omitzero"`
	Backups        *Backups `json:"backups,omitempty"`

	AbsentBrokers    []roster.Broker `json:"absentBrokers,omitempty"`
	SettingConflicts []string        `json:"settingConflicts,omitempty"`
}

// Backups says how old the newest backup is, and what is wrong with the object stores.
type Backups struct {
	Last            int64    `json:"last"` // the time of its cut in Unix milliseconds; 0: there is none
	Bytes           int64    `json:"bytes"`
	IntervalSeconds int64    `json:"intervalSeconds"` // 0: they are taken by hand
	Problems        []string `json:"problems,omitempty"`
	Warnings        []string `json:"-"`
}

// Broker is one that gossip takes for alive.
type Broker struct {
	Name   string `json:"name"`
	Leader bool   `json:"leader"`
	Error  string `json:"error,omitempty"`
	Topics int    `json:"topics"` // that it has open
	Pulse
	// Warnings hides the one of Pulse in JSON, which is left out when it is empty.
	Warnings []string `json:"warnings"`
}

// Describe returns what the viewer may see of the cluster. With fresh it waits for new sums, however long they take.
func (o *Overview) Describe(ctx context.Context, v inventory.Viewer, fresh bool) *Cluster {
	c := &Cluster{Warnings: []string{}}
	var asked sync.WaitGroup
	if v.May(authz.Request{Need: authz.Superuser}) {
		live, leader := o.from.Live(), o.from.Leader()
		c.Brokers, c.AbsentBrokers = make([]Broker, len(live)), o.from.Roster.Absent(live)
		for i, m := range live {
			asked.Go(func() { c.Brokers[i] = o.broker(ctx, m, i == 0, m.ID == leader.ID) })
		}
		if o.from.Backups != nil {
			asked.Go(func() { c.Backups = new(o.from.Backups(ctx, fresh)) })
		}
	}
	topics, err := o.topics(ctx, fresh)
	asked.Wait()
	if err != nil {
		c.Warnings = append(c.Warnings, err.Error())
	} else {
		c.AsOf, c.Totals, c.Warnings = topics.AsOf, topics.Totals(v), append(c.Warnings, topics.Warnings...)
		for i := range c.Brokers {
			c.Brokers[i].Topics = topics.OpenOn(c.Brokers[i].Name)
		}
	}
	if c.Brokers != nil {
		c.sumBrokers()
		c.SettingConflicts = settingConflicts(c.Brokers)
		if c.Backups != nil {
			c.Warnings = append(c.Warnings, c.Backups.Warnings...)
		}
		if o.from.Storage != nil {
			s := o.from.Storage()
			c.Bookies, c.Groups = s.bookies(), s.groups()
			c.Warnings = append(c.Warnings, s.roomWarnings()...)
		}
	}
	c.Time = time.Now().UnixMilli()
	return c
}

func (o *Overview) topics(ctx context.Context, fresh bool) (*inventory.Snapshot, error) {
	if !fresh {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, partTimeout)
		defer cancel()
	}
	return o.from.Topics(ctx, fresh)
}

func (o *Overview) broker(ctx context.Context, m ownership.Member, isSelf, leader bool) Broker {
	ctx, cancel := context.WithTimeout(ctx, 2*partTimeout)
	defer cancel()
	b := Broker{Name: m.Name(), Leader: leader}
	var err error
	if isSelf {
		b.Pulse = o.PulseHere(ctx)
	} else {
		b.Pulse, err = o.from.PulseAt(ctx, m)
		if err != nil {
			b.Error, b.Pulse = err.Error(), Pulse{Readiness: health.Readiness{Reasons: []health.Reason{}}}
		}
	}
	b.Warnings = append([]string{}, b.Readiness.Warnings...)
	return b
}

// sumBrokers replaces the rates of the topics, which lag by ten seconds or more, with those of the brokers.
func (c *Cluster) sumBrokers() {
	slices.SortFunc(c.Brokers, func(a, b Broker) int { return cmp.Compare(a.Name, b.Name) })
	var rates inventory.Rates
	var all Latency
	for _, b := range c.Brokers {
		if b.Error != "" {
			c.Warnings = append(c.Warnings, fmt.Sprintf("the broker %s does not answer: %s", b.Name, b.Error))
		}
		rates.Add(b.Rates)
		of := b.PublishLatency
		all = Latency{all.MeanMs + of.MeanMs*b.MsgRateIn, max(all.P50Ms, of.P50Ms), max(all.P99Ms, of.P99Ms)}
	}
	all.MeanMs /= cmp.Or(rates.MsgRateIn, 1)
	c.Totals.Rates, c.PublishLatency = rates, &all
}
