package dedup

import (
	"cmp"
	"errors"
	"time"

	"geminga/pkg/messaging/policy"
)

// Options are the broker's settings that begin with brokerDeduplication.
type Options struct {
	Enabled                   bool
	EntriesInterval           int           // entries between two snapshots
	SnapshotInterval          time.Duration // between two snapshots, if there were new entries
	MaxProducers              int           // in a snapshot
	ProducerInactivityTimeout time.Duration // until a disconnected producer is forgotten
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	o.EntriesInterval = cmp.Or(o.EntriesInterval, 1000)
	o.SnapshotInterval = cmp.Or(o.SnapshotInterval, 2*time.Minute)
	o.MaxProducers = cmp.Or(o.MaxProducers, 10_000)
	o.ProducerInactivityTimeout = cmp.Or(o.ProducerInactivityTimeout, 6*time.Hour)
}

// Validate reports all faults.
func (o *Options) Validate() error {
	return errors.Join(
		policy.AtLeast("brokerDeduplicationEntriesInterval", o.EntriesInterval, 1),
		policy.AtLeast("brokerDeduplicationMaxNumberOfProducers", o.MaxProducers, 1),
		policy.AtLeast("brokerDeduplicationSnapshotInterval", o.SnapshotInterval, 1),
		policy.AtLeast("brokerDeduplicationProducerInactivityTimeout", o.ProducerInactivityTimeout, 1),
	)
}
