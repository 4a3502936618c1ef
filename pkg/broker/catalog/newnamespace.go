package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"geminga/pkg/messaging/policy"
)

// unsetValue returns what clients send for a policy that is not set and cannot be omitted. For the other policies they send
// null, or an empty list or object.
func unsetValue(name string) any {
	switch name {
	case "deleted", "migrated", "encryption_required", "schema_validation_enforced":
		return false
	case "offload_threshold", "offload_threshold_in_seconds":
		return -1.0
	case "subscription_auth_mode":
		return "None"
	case "schema_compatibility_strategy":
		return "UNDEFINED"
	}
	return nil
}

// namespacePolicies are what a namespace is created with. All is what is stored.
type namespacePolicies struct {
	bundles Boundaries // nil: the broker's number
	all     map[string]json.RawMessage
}

// parsePolicies reads the policies of a new namespace: a JSON object, null or nothing. An unknown policy is
// policy.ErrNotSupported, because an administrator who sets it relies on it.
func parsePolicies(text []byte, cluster string) (p namespacePolicies, err error) {
	fields := map[string]json.RawMessage{}
	if len(text) > 0 && json.Unmarshal(text, &fields) != nil {
		return p, ErrBadPolicies
	}
	p.all = map[string]json.RawMessage{}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		var v any
		if json.Unmarshal(fields[name], &v) != nil {
			return p, ErrBadPolicies
		}
		if isEmptyValue(v) || v == "" || v == unsetValue(name) {
			continue
		}
		if err := p.add(name, fields[name]); err != nil {
			return p, err
		}
	}
	set, err := policy.Decode(text)
	if set.Global != nil {
		return p, fmt.Errorf("%w: only topics have global policies", policy.ErrMalformed)
	}
	return p, cmp.Or(err, set.Check(cluster), set.CheckQuotasFit())
}

// add keeps a policy that is set.
func (p *namespacePolicies) add(name string, text json.RawMessage) (err error) {
	switch name {
	case fieldBundles:
		p.bundles, err = bundlesIn(text)
		return err
	case "clusterThatCanDeleteNamespace":
		return nil // no policy: the Java client 4.0 derives it from replication_clusters
	default:
		if !slices.Contains(policy.Names(), name) || name == "declared" {
			err = fmt.Errorf("%s: %w", name, policy.ErrNotSupported)
		}
	}
	p.all[name] = text
	return err
}

// bundlesIn reads the boundaries of bundles, or else their number.
func bundlesIn(text json.RawMessage) (b Boundaries, _ error) {
	var data bundlesData
	if json.Unmarshal(text, &data) != nil || data.NumBundles < 0 || data.NumBundles > MaxBundles {
		return nil, fmt.Errorf("%w, and bundles one with boundaries, or with numBundles up to %d", ErrBadPolicies, MaxBundles)
	}
	if len(data.Boundaries) == 0 && data.NumBundles > 0 {
		return evenBoundaries(data.NumBundles), nil
	}
	for _, boundary := range data.Boundaries {
		hash, err := strconv.ParseUint(boundary, 0, 32)
		if err != nil {
			return nil, fmt.Errorf("%w: boundaries of bundles: %w", policy.ErrMalformed, err)
		}
		b = append(b, uint32(hash))
	}
	slices.Sort(b)
	if b != nil && !b.valid() {
		return nil, fmt.Errorf("%w: boundaries of bundles must differ, and reach from 0x00000000 to 0xffffffff", policy.ErrMalformed)
	}
	return b, nil
}

// isEmptyValue reports that a value is null, or has nothing but such values in it.
func isEmptyValue(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case []any:
		return !slices.ContainsFunc(v, func(e any) bool { return !isEmptyValue(e) })
	case map[string]any:
		for _, e := range v {
			if !isEmptyValue(e) {
				return false
			}
		}
		return true
	}
	return false
}
