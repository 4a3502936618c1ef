package statelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// Lease is this broker's ownership of a partition.
type Lease struct {
	Epoch ledger.Epoch
	Owner metadata.Condition // holds while the lease does
	Ended <-chan struct{}
	Lost  func() // tells the broker that another has fenced it
}

// Bundles gives each partition to the owner of its name's bundle.
type Bundles struct {
	Owners     *ownership.Owners
	Namespaces *catalog.Namespaces
}

// Locate finds the owner of a partition's name. The first call creates its namespace, for the bundles. With take, this broker
// takes a free bundle even if another is the candidate.
func (b Bundles) Locate(ctx context.Context, topic string, take bool) (ownership.Location, error) {
	name, err := naming.ParseTopicName(topic)
	if err != nil {
		return ownership.Location{}, err
	}
	at, err := b.Owners.Lookups.Locate(ctx, name, take)
	if !at.Provisional && !errors.Is(err, catalog.ErrNoNamespace) {
		return at, err
	}
	if err := b.Namespaces.CreateNamespace(ctx, name.NamespaceName(), nil); err != nil &&
		!errors.Is(err, catalog.ErrNamespaceExists) {
		return at, fmt.Errorf("coordinators need the namespace %s: %w", name.NamespaceName(), err)
	}
	return b.Owners.Lookups.Locate(ctx, name, take)
}

// Acquire is an Env.Acquire.
func (b Bundles) Acquire(ctx context.Context, topic string) (Lease, error) {
	at, err := b.Locate(ctx, topic, true)
	own := at.OwnBundle()
	if err != nil || own == nil {
		return Lease{}, cmp.Or(err, ErrNotCoordinator)
	}
	return Lease{
		Epoch: own.Epoch, Owner: metadata.Condition{Key: own.Key, Version: own.Version}, Ended: own.Ended(),
		Lost: func() { b.Owners.Lost(own) },
	}, nil
}
