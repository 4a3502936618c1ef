package catalog

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/messaging/policy"
)

// Policies that are known are kept, those that are not set are left out, and all others are refused by name.
func TestPolicies(t *testing.T) {
	for text, want := range map[string]string{
		``:                               "",
		`null`:                           "",
		`{}`:                             "",
		`{"deduplicationEnabled":false}`: "deduplicationEnabled", // the broker's setting may say true
		`{"bundles":null}`:               "",
		`{"bundles":{"numBundles":3}}`:   "",
		`{"auth_policies":{"namespace_auth":{"anonymous":["produce","consume"]}}}`:                                                                "auth_policies",
		`{"bundles":{"numBundles":1,"boundaries":["0x00000000","0xffffffff"]},"publishMaxMessageRate":{"here":{"publishThrottlingRateInMsg":5}}}`: "publishMaxMessageRate",
		`{"deleted":false,"migrated":false,"encryption_required":false,"offload_threshold":-1,"subscription_auth_mode":"None","max_consumers_per_topic":null,` +
			`"auth_policies":{"namespace_auth":{},"topicAuth":{}},"backlog_quota_map":{},"replication_clusters":["here"],` +
			`"clusterThatCanDeleteNamespace":"here"}`: "replication_clusters",
	} {
		p, err := parsePolicies([]byte(text), "here")
		if got := strings.Join(slices.Sorted(maps.Keys(p.all)), " "); err != nil || got != want {
			t.Errorf("%s: keeps %q, %v", text, got, err)
		}
	}
	for text, want := range map[string]error{
		`[]`:                            ErrBadPolicies,
		`{"bundles":7}`:                 ErrBadPolicies,
		`{"bundles":{"numBundles":-1}}`: ErrBadPolicies,
		`{"publishMaxMessageRate":7}`:   policy.ErrMalformed,
		`{"replication_clusters":7}`:    policy.ErrMalformed,
		`{"bundles":{"numBundles":2,"boundaries":["0x00000000","0x10000000","0xfffffffe"]}}`: policy.ErrMalformed,
		`{"replication_clusters":["there"]}`:                                                 policy.ErrOutOfRange,
		`{"deduplicationEnabled":7}`:                                                         policy.ErrMalformed,
		`{"schema_compatibility_strategy":"SIDEWAYS"}`:                                       policy.ErrMalformed,
		`{"max_consumers_per_topic":-1}`:                                                     policy.ErrOutOfRange,
		`{"retention_policies":{"retentionTimeInMinutes":5,"retentionSizeInMB":0}}`:          policy.ErrMalformed,
		`{"x":1}`: policy.ErrNotSupported,
	} {
		_, err := parsePolicies([]byte(text), "here")
		if !errors.Is(err, want) ||
			want == policy.ErrNotSupported && !strings.Contains(text, strings.TrimSuffix(strings.Fields(err.Error())[0], ":")) {
			t.Errorf("%s: %v, want %v", text, err, want)
		}
	}
}
