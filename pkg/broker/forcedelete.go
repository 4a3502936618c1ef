package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"geminga/pkg/protocol"
)

// ErrNoForce says that the settings forbid to delete a namespace or tenant with all that is in it.
var ErrNoForce = errors.New("Broker doesn't allow forced deletion") //nolint:staticcheck // Pulsar's words

// ForceDeleteTenant is ForceDeleteNamespace for all namespaces of a tenant, then DeleteTenant.
func (d Directory) ForceDeleteTenant(ctx context.Context, tenant string, remove func(protocol.TopicName) error) error {
	if r := d.server.rules.Load(); !r.ForceDeleteTenants || !r.ForceDeleteNamespaces {
		return fmt.Errorf("%w of tenants: it needs forceDeleteTenantAllowed and forceDeleteNamespaceAllowed", ErrNoForce)
	}
	names, err := d.Namespaces(ctx, tenant)
	if err != nil {
		return err
	}
	for _, name := range names {
		ns, err := protocol.ParseNamespaceName(name)
		if err == nil {
			err = d.ForceDeleteNamespace(ctx, ns, remove)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return d.DeleteTenant(ctx, tenant)
}

// ForceDeleteNamespace removes a namespace with its topics. remove deletes one by force on its owner, and is called on many
// goroutines at a time. A namespace without topics needs no permission.
func (d Directory) ForceDeleteNamespace(ctx context.Context, ns protocol.NamespaceName, remove func(protocol.TopicName) error) error {
	if !d.server.rules.Load().ForceDeleteNamespaces {
		if err := d.DeleteNamespace(ctx, ns); !errors.Is(err, ErrNamespaceNotEmpty) {
			return err
		}
		return fmt.Errorf("%w of namespaces: forceDeleteNamespaceAllowed is off", ErrNoForce)
	}
	if err := d.refuseTopicsUntil(ctx, ns, time.Now().Add(2*time.Minute).Unix()); err != nil {
		return err
	}
	err := ErrNamespaceNotEmpty
	for try := 0; try < maxAttempts && errors.Is(err, ErrNamespaceNotEmpty); try++ { // a creation may have been under way
		if err = d.deleteTopics(ctx, ns, remove); err == nil {
			err = d.DeleteNamespace(ctx, ns)
		}
	}
	if err != nil {
		undo := d.refuseTopicsUntil(d.server.life, ns, 0) // ctx may be what has ended
		return fmt.Errorf("not all topics are deleted, a repeated request goes on: %w", errors.Join(err, undo))
	}
	return nil
}

// refuseTopicsUntil keeps connected clients from creating their topics again. The mark runs out, should this broker die.
func (d Directory) refuseTopicsUntil(ctx context.Context, ns protocol.NamespaceName, unix int64) error {
	return d.server.retry(ctx, func(ctx context.Context) error {
		r, err := d.existingNamespace(ctx, ns)
		if err != nil {
			return err
		}
		r.fields[fieldDeleting] = json.RawMessage(strconv.FormatInt(unix, 10))
		return d.put(ctx, namespaceKey(ns), r.version, r.fields, errConflict)
	})
}

func (r *namespaceRecord) deleting() bool {
	until, _ := strconv.ParseInt(string(r.fields[fieldDeleting]), 10, 64) // 0 without a mark
	return time.Now().Unix() < until
}

func (d Directory) deleteTopics(ctx context.Context, ns protocol.NamespaceName, remove func(protocol.TopicName) error) error {
	names, err := d.persistentTopics(ctx, ns)
	if err == nil {
		err = EachTopic(append(names, d.NonPersistentTopics(ctx, ns)...), remove)
	}
	partitioned, unlisted := d.PartitionedTopics(ctx, ns)
	if err := cmp.Or(err, unlisted); err != nil {
		return err
	}
	return EachTopic(partitioned, func(name protocol.TopicName) error {
		return d.DeletePartitions(ctx, name, func(protocol.TopicName) error { return nil }) // they are gone
	})
}

// EachTopic is Each for full names of topics. A topic that has gone meanwhile is no error.
func EachTopic(names []string, do func(protocol.TopicName) error) error {
	return Each(len(names), func(i int) error {
		name, err := protocol.ParseTopicName(names[i])
		if err == nil {
			err = do(name)
		}
		if errors.Is(err, ErrNoSuchTopic) {
			return nil
		}
		return err
	})
}
