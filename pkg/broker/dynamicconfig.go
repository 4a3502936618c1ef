package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"geminga/pkg/broker/access"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/observe/audit"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Settings is the source of a broker's options, by their names in broker.conf. Any goroutine.
type Settings interface {
	// Dynamic returns the names that can be changed at run time.
	Dynamic() []string
	// With returns the options that come of the broker's own settings with stored ones on top, and every value in force,
	// secrets masked. The error says which names and values it does not take.
	With(stored map[string]string) (o Options, values map[string]string, err error)
}

var (
	// ErrNotDynamic says that a setting cannot be changed at run time.
	ErrNotDynamic = errors.New("Can't update non-dynamic configuration") //nolint:staticcheck // Pulsar's words
	// ErrBadSetting says that a value is refused, and why.
	ErrBadSetting = errors.New("Invalid dynamic-config value") //nolint:staticcheck // Pulsar's words
)

// DynamicConfig is the settings that an administrator has stored in the metadata, for all brokers. Each broker watches them
// and lets them override its own; a removed setting goes back to its value at startup. A value that this broker rejects, as
// one of another version may write it, is skipped with a warning, and the others apply.
type DynamicConfig struct {
	meta        *metastore.Store
	own         atomic.Pointer[Settings] // nil: nothing is dynamic
	log         *slog.Logger
	reconfigure func(*Options) // puts changed options in force; called under mu
	// olderBrokers names those that skip a stored default retention. It may be nil.
	olderBrokers func() []string
	// raiseFormat keeps such builds from starting once a transaction has stored one.
	raiseFormat func(context.Context, metadata.Txn) (metadata.Txn, error)
	mu          struct {
		sync.Mutex
		stored map[string]string // by name, as far as the watch has delivered them
		synced bool              // it has delivered all
		values map[string]string // in force, of all settings
	}
}

// open loads the broker's own settings.
func (dc *DynamicConfig) open(own Settings) error {
	dc.mu.stored = map[string]string{}
	if own == nil {
		return nil
	}
	dc.own.Store(&own)
	_, values, err := own.With(nil)
	if err != nil {
		return fmt.Errorf("settings: %w", err)
	}
	dc.mu.values = values
	return nil
}

// Reload replaces the broker's own settings. Stored ones still override them.
func (dc *DynamicConfig) Reload(own Settings) error {
	dc.mu.Lock()
	defer dc.mu.Unlock()
	if _, _, err := own.With(nil); err != nil {
		return err
	}
	dc.own.Store(&own)
	if dc.mu.synced { // or else the watch applies them, with the stored ones
		dc.apply()
	}
	return nil
}

// changed is the callback of the watch on stored settings.
func (dc *DynamicConfig) changed(items []metadata.Item, synced bool) {
	dc.mu.Lock()
	defer dc.mu.Unlock()
	for i := range items {
		name, ok := metadata.SettingName(items[i].Key)
		if !ok {
			continue
		}
		delete(dc.mu.stored, name)
		if items[i].Version == 0 {
			continue
		}
		var info metadata.SettingInfo
		if err := json.Unmarshal(items[i].Value, &info); err != nil {
			dc.log.Warn("stored setting does not decode", "setting", name, "error", err)
			continue
		}
		dc.mu.stored[name] = info.Value
	}
	dc.mu.synced = dc.mu.synced || synced
	if dc.mu.synced {
		dc.apply()
	}
}

// apply puts what is stored in force. The lock is held, so that changes are applied in their order.
func (dc *DynamicConfig) apply() {
	good := dc.accepted(dc.mu.stored, func(name string, err error) {
		dc.log.Warn("stored setting is not applied", "setting", name, "reason", err)
	})
	o, values, err := dc.optionsWith(good)
	if err != nil {
		dc.log.Error("settings are not applied", "reason", err)
		return
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] != dc.mu.values[name] {
			dc.log.Info("setting changed", "setting", name, "value", values[name], "before", dc.mu.values[name])
		}
	}
	dc.mu.values = values
	dc.reconfigure(&o)
}

// accepted returns the stored settings that are valid on this broker. One that is invalid, alone or together with those before
// it, is left out and passed to refused.
func (dc *DynamicConfig) accepted(stored map[string]string, refused func(name string, err error)) map[string]string {
	if _, _, err := dc.optionsWith(stored); err == nil {
		return maps.Clone(stored)
	}
	good := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		good[name] = stored[name]
		if _, _, err := dc.optionsWith(good); err != nil {
			delete(good, name)
			if refused != nil {
				refused(name, err)
			}
		}
	}
	return good
}

// optionsWith returns the options and values that result from stored settings, if all are valid.
func (dc *DynamicConfig) optionsWith(stored map[string]string) (Options, map[string]string, error) {
	o, values, err := (*dc.own.Load()).With(stored)
	if err != nil {
		return o, nil, err
	}
	o.Admission.EnsureDefaults()
	o.Rules.EnsureDefaults()
	o.Topic.EnsureDefaults()
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	o.Admission.Validate(check)
	o.Rules.Validate(check)
	o.Limits.Validate(check)
	return o, values, errors.Join(append(errs, o.Topic.Validate(), o.Policies.Check(o.ClusterName))...)
}

// DynamicSettings returns the names of the settings that can be changed at run time.
func (dc *DynamicConfig) DynamicSettings() ([]string, error) {
	if dc.own.Load() == nil {
		return nil, refusal.ErrNotSupported
	}
	return (*dc.own.Load()).Dynamic(), nil
}

// RuntimeSettings returns every setting's value in force on this broker; secrets are masked.
func (dc *DynamicConfig) RuntimeSettings() (map[string]string, error) {
	if dc.own.Load() == nil {
		return nil, refusal.ErrNotSupported
	}
	dc.mu.Lock()
	defer dc.mu.Unlock()
	return dc.mu.values, nil // never changed, only replaced
}

// StoredSettings returns the settings that are stored for all brokers.
func (dc *DynamicConfig) StoredSettings(ctx context.Context) (map[string]string, error) {
	items, err := dc.meta.List(ctx, metadata.SettingsPrefix)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for i := range items {
		var info metadata.SettingInfo
		if name, ok := metadata.SettingName(items[i].Key); ok && json.Unmarshal(items[i].Value, &info) == nil {
			values[name] = info.Value
		}
	}
	return values, nil
}

// StoreSetting stores a setting for all brokers, which apply it as soon as they learn of it. ErrNotDynamic and ErrBadSetting
// say that it is refused, and why; a value must go with what else is stored.
func (dc *DynamicConfig) StoreSetting(ctx context.Context, name, value string) error {
	if err := cmp.Or(dc.checkDynamic(name), dc.checkBrokersApply(name)); err != nil {
		return err
	}
	stored, err := dc.StoredSettings(ctx)
	if err != nil {
		return err
	}
	stored = dc.accepted(stored, nil)
	stored[name] = value
	if _, _, err := dc.optionsWith(stored); err != nil {
		return fmt.Errorf("%w: %w", ErrBadSetting, err)
	}
	b, err := json.Marshal(metadata.SettingInfo{Value: value})
	if err != nil {
		return err
	}
	return dc.commit(ctx, metadata.Put(metadata.SettingKey(name), b), name, stored)
}

// checkBrokersApply refuses a retention that some brokers would ignore. They would delete what the operator has asked to keep.
func (dc *DynamicConfig) checkBrokersApply(name string) error {
	if dc.olderBrokers == nil || !catalog.IsDefaultRetention(metadata.SettingKey(name)) {
		return nil
	}
	if older := dc.olderBrokers(); len(older) > 0 {
		return fmt.Errorf("%w (%s)", access.ErrOlderBroker, strings.Join(older, ", "))
	}
	return nil
}

// commit changes one stored setting, after which the cluster has the given ones.
func (dc *DynamicConfig) commit(ctx context.Context, change metadata.Operation, name string, stored map[string]string) error {
	before, _ := dc.RuntimeSettings() // the caller has checked that there are any
	txn, err := dc.raiseFormat(ctx, metadata.Txn{}.Then(change))
	if err != nil {
		return err
	}
	if _, err := dc.meta.Commit(ctx, txn); err != nil {
		return err
	}
	_, after, _ := dc.optionsWith(dc.accepted(stored, nil)) // these values have their secrets masked
	audit.NoteChange(ctx, audit.Change{Resource: "setting:" + name, Old: before[name], New: after[name]})
	return nil
}

// RemoveSetting removes a stored setting: each broker goes back to its own value. It is no error if none is stored.
func (dc *DynamicConfig) RemoveSetting(ctx context.Context, name string) error {
	if err := dc.checkDynamic(name); err != nil {
		return err
	}
	stored, err := dc.StoredSettings(ctx)
	if err != nil {
		return err
	}
	delete(stored, name)
	return dc.commit(ctx, metadata.Delete(metadata.SettingKey(name)), name, stored)
}

func (dc *DynamicConfig) checkDynamic(name string) error {
	names, err := dc.DynamicSettings()
	if err == nil && !slices.Contains(names, name) {
		err = fmt.Errorf("%w: %s", ErrNotDynamic, name)
	}
	return err
}

func (dc *DynamicConfig) synced() bool {
	dc.mu.Lock()
	defer dc.mu.Unlock()
	return dc.mu.synced || dc.own.Load() == nil
}
