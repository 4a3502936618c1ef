package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/jobs"
)

// ErrNoForce says that the settings forbid to delete a namespace or tenant with all that is in it.
var ErrNoForce = errors.New("Broker doesn't allow forced deletion") //nolint:staticcheck // Pulsar's words

// ForceDeleter deletes tenants and namespaces together with their topics.
type ForceDeleter struct {
	life       context.Context // the broker's
	config     *liveConfig
	tenants    *Tenants
	namespaces *Namespaces
	lists      *TopicLists
	catalog    *Catalog
}

// ForceDeleteTenant is ForceDeleteNamespace for all namespaces of a tenant, then DeleteTenant.
func (f *ForceDeleter) ForceDeleteTenant(ctx context.Context, tenant string, remove func(naming.TopicName) error) error {
	if r := f.config.rules.Load(); !r.ForceDeleteTenants || !r.ForceDeleteNamespaces {
		return fmt.Errorf("%w of tenants: it needs forceDeleteTenantAllowed and forceDeleteNamespaceAllowed", ErrNoForce)
	}
	names, err := f.tenants.ListNamespaces(ctx, tenant)
	if err != nil {
		return err
	}
	for _, name := range names {
		ns, err := naming.ParseNamespaceName(name)
		if err == nil {
			err = f.ForceDeleteNamespace(ctx, ns, remove)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return f.tenants.DeleteTenant(ctx, tenant)
}

// ForceDeleteNamespace removes a namespace with its topics. remove deletes one by force on its owner, and is called on many
// goroutines at a time. A namespace without topics needs no permission.
func (f *ForceDeleter) ForceDeleteNamespace(
	ctx context.Context, ns naming.NamespaceName, remove func(naming.TopicName) error,
) error {
	if !f.config.rules.Load().ForceDeleteNamespaces {
		if err := f.namespaces.DeleteNamespace(ctx, ns); !errors.Is(err, ErrNamespaceNotEmpty) {
			return err
		}
		return fmt.Errorf("%w of namespaces: forceDeleteNamespaceAllowed is off", ErrNoForce)
	}
	if err := f.namespaces.refuseTopicsUntil(ctx, ns, time.Now().Add(2*time.Minute).Unix()); err != nil {
		return err
	}
	err := ErrNamespaceNotEmpty
	for try := 0; try < maxAttempts && errors.Is(err, ErrNamespaceNotEmpty); try++ { // a creation may have been under way
		if err = f.deleteTopics(ctx, ns, remove); err == nil {
			err = f.namespaces.DeleteNamespace(ctx, ns)
		}
	}
	if err != nil {
		undo := f.namespaces.refuseTopicsUntil(f.life, ns, 0) // ctx may be what has ended
		return fmt.Errorf("not all topics are deleted, a repeated request goes on: %w", errors.Join(err, undo))
	}
	return nil
}

func (f *ForceDeleter) deleteTopics(ctx context.Context, ns naming.NamespaceName, remove func(naming.TopicName) error) error {
	if err := f.deleteScalable(ctx, ns); err != nil {
		return err
	}
	names, err := f.namespaces.PersistentTopics(ctx, ns)
	if err == nil {
		err = EachTopic(append(names, f.lists.NonPersistentTopics(ctx, ns)...), remove)
	}
	partitioned, unlisted := f.lists.PartitionedTopics(ctx, ns)
	if err := cmp.Or(err, unlisted); err != nil {
		return err
	}
	return EachTopic(partitioned, func(name naming.TopicName) error {
		return f.catalog.DeletePartitions(ctx, name, func(naming.TopicName) error { return nil }) // they are gone
	})
}

func (f *ForceDeleter) deleteScalable(ctx context.Context, ns naming.NamespaceName) error {
	names, err := f.catalog.Scalable.List(ctx, ns, nil)
	return cmp.Or(err, jobs.Each(len(names), func(i int) error {
		if err := f.config.opts.DeleteScalable(ctx, names[i]); !errors.Is(err, ErrNoSuchTopic) {
			return err
		}
		return nil
	}))
}

// EachTopic is Each for full names of topics. A topic that has gone meanwhile is no error.
func EachTopic(names []string, do func(naming.TopicName) error) error {
	return jobs.Each(len(names), func(i int) error {
		name, err := naming.ParseTopicName(names[i])
		if err == nil {
			err = do(name)
		}
		if errors.Is(err, ErrNoSuchTopic) {
			return nil
		}
		return err
	})
}
