package metadata

import (
	"strconv"
	"strings"

	"geminga/pkg/storage/ledger"
)

// The keys that more than one package needs. The table of package keyspace has the layout of all keys: each feature declares its
// own in a file named state.go. Values are JSON unless their package says otherwise.
//
// Each part of a key is escaped (Escape), so it holds no slash and is not empty: the parts of a key can be told apart, no two
// lists of names give one key, and no name escapes its prefix. A prefix ends with a slash, so that the topic
// "ab" is not below the prefix of the topic "a".
const (
	ClusterKey          = "/cluster"
	UUIDKey             = "/uuid"
	LedgerCounterKey    = "/counters/ledger"
	KafkaNodeCounterKey = "/counters/kafkanodes"
	LonePartitionsKey   = "/counters/lonepartitions"

	BookiesPrefix     = "/bookies/"
	BookieModesPrefix = "/bookiemodes/"
	ClustersPrefix    = "/clusters/"
	GroupsPrefix      = "/groups/"
	OwnersPrefix      = "/owners/"
	TenantsPrefix     = "/tenants/"
	NamespacesPrefix  = "/namespaces/"
	PartitionedPrefix = "/partitioned/"
	ScalablePrefix    = "/scalable/"
	TopicsPrefix      = "/topics/"
	CursorsPrefix     = "/cursors/"
	DedupPrefix       = "/dedup/"
	KafkaNodesPrefix  = "/kafka/nodes/"
	LeftoversPrefix   = "/leftovers/"
	RosterPrefix      = "/roster/"
	SettingsPrefix    = "/settings/"
	PeerClientsPrefix = "/peerclients/"

	LedgerPagesPrefix     = "/ledgerpages/"
	StoresPrefix          = "/stores/"
	BackupPrefix          = "/backup/"
	GroupLogsPrefix       = "/kafka/grouplogs/"
	GroupConfigsPrefix    = "/kafka/groupconfigs/"
	TransactionLogsPrefix = "/transactions/logs/"

	TopicPoliciesPrefix  = "/topicpolicies/"
	SchemasPrefix        = "/schemas/"
	SchemaVersionsPrefix = "/schemaversions/"
	SchemaIndexPrefix    = "/schemaindex/"

	PackagesPrefix       = "/packages/"
	PackageUploadsPrefix = "/packageuploads/"

	AccessPrefix = "/access/"
	ACLsPrefix   = AccessPrefix + "acls/"

	BrokerLoadsPrefix = "/load/brokers/"
	BundleLoadsPrefix = "/load/bundles/"
	LoadPlanKey       = "/load/plan"

	// rawPart marks keys derived from a key that TopicKey did not make. Escape never produces it.
	rawPart = "%raw/"
)

// BookieKey is the key of a bookie's BookieInfo.
func BookieKey(id string) string { return BookiesPrefix + Escape(id) }

// BookieModeKey is the key of a bookie's BookieMode.
func BookieModeKey(id string) string { return BookieModesPrefix + Escape(id) }

// GroupKey is the key of a ledger group's GroupInfo.
func GroupKey(id ledger.GroupID) string { return GroupsPrefix + strconv.FormatUint(uint64(id), 10) }

// OwnerKey is the key of the OwnerInfo of a bundle of a namespace.
func OwnerKey(tenant, namespace, bundle string) string {
	return join(OwnersPrefix, tenant, namespace, bundle)
}

// OwnerPrefix is the prefix of a namespace's OwnerKeys.
func OwnerPrefix(tenant, namespace string) string { return join(OwnersPrefix, tenant, namespace) + "/" }

// ClusterDataKey is the key of the addresses of a cluster.
func ClusterDataKey(name string) string { return ClustersPrefix + Escape(name) }

// TenantKey is the key of a tenant.
func TenantKey(tenant string) string { return TenantsPrefix + Escape(tenant) }

// NamespaceKey is the key of a namespace.
func NamespaceKey(tenant, namespace string) string { return join(NamespacesPrefix, tenant, namespace) }

// NamespacePrefix is the prefix of a tenant's NamespaceKeys.
func NamespacePrefix(tenant string) string { return join(NamespacesPrefix, tenant) + "/" }

// PartitionedKey is the key that says how many partitions a topic has.
func PartitionedKey(tenant, namespace, domain, topic string) string {
	return join(PartitionedPrefix, tenant, namespace, domain, topic)
}

// PartitionedTopicPrefix is the prefix of the PartitionedKeys of a namespace and domain.
func PartitionedTopicPrefix(tenant, namespace, domain string) string {
	return join(PartitionedPrefix, tenant, namespace, domain) + "/"
}

// ScalableKey is the key of the record of a scalable topic.
func ScalableKey(tenant, namespace, topic string) string {
	return join(ScalablePrefix, tenant, namespace, topic)
}

// ScalableTopicPrefix is the prefix of a namespace's ScalableKeys.
func ScalableTopicPrefix(tenant, namespace string) string {
	return join(ScalablePrefix, tenant, namespace) + "/"
}

// TopicKey is the key of a topic's list of ledgers. domain is "persistent" or "segment". A partition is a topic of its own.
func TopicKey(tenant, namespace, domain, topic string) string {
	return join(TopicsPrefix, tenant, namespace, domain, topic)
}

// TopicPrefix is the prefix of the TopicKeys of a namespace and domain.
func TopicPrefix(tenant, namespace, domain string) string {
	return join(TopicsPrefix, tenant, namespace, domain) + "/"
}

// NamespaceTopicsPrefix is the prefix of the TopicKeys of a namespace.
func NamespaceTopicsPrefix(tenant, namespace string) string {
	return join(TopicsPrefix, tenant, namespace) + "/"
}

// ParseTopicKey takes a TopicKey apart.
func ParseTopicKey(key string) (tenant, namespace, domain, topic string, ok bool) {
	rest, ok := strings.CutPrefix(key, TopicsPrefix)
	parts := strings.Split(rest, "/")
	if !ok || len(parts) != 4 {
		return "", "", "", "", false
	}
	for i, p := range parts {
		parts[i], ok = Unescape(p)
		if !ok {
			return "", "", "", "", false
		}
	}
	return parts[0], parts[1], parts[2], parts[3], true
}

// CursorKey is the key of a subscription's cursor.
func CursorKey(topicKey, subscription string) string {
	return CursorPrefix(topicKey) + Escape(subscription)
}

// CursorPrefix is the prefix of a topic's CursorKeys.
func CursorPrefix(topicKey string) string { return CursorsPrefix + topicPart(topicKey) + "/" }

// NamespaceCursorPrefix is the prefix of the CursorKeys of a namespace and domain.
func NamespaceCursorPrefix(tenant, namespace, domain string) string {
	return join(CursorsPrefix, tenant, namespace, domain) + "/"
}

// CursorName returns the subscription of a CursorKey.
func CursorName(key string) (string, bool) {
	if !strings.HasPrefix(key, CursorsPrefix) {
		return "", false
	}
	return Unescape(key[strings.LastIndexByte(key, '/')+1:])
}

// LedgerPagePrefix is the prefix of a topic's LedgerPageKeys.
func LedgerPagePrefix(topicKey string) string { return LedgerPagesPrefix + topicPart(topicKey) + "/" }

// LedgerPageKey is the key of the page of a topic's list that ends with a ledger.
func LedgerPageKey(topicKey string, last ledger.ID) string {
	return LedgerPagePrefix(topicKey) + strconv.FormatUint(uint64(last), 10)
}

// DedupKey is the key of a topic's deduplication snapshot.
func DedupKey(topicKey string) string { return DedupPrefix + topicPart(topicKey) }

// TopicPoliciesKey is the key of the policies that are set on a topic.
func TopicPoliciesKey(tenant, namespace, domain, topic string) string {
	return join(TopicPoliciesPrefix, tenant, namespace, domain, topic)
}

// NamespaceTopicPoliciesPrefix is the prefix of the TopicPoliciesKeys of a namespace.
func NamespaceTopicPoliciesPrefix(tenant, namespace string) string {
	return join(TopicPoliciesPrefix, tenant, namespace) + "/"
}

// SchemaKey is the key of the head of a topic's schema. Both domains and all partitions share it.
func SchemaKey(tenant, namespace, topic string) string {
	return join(SchemasPrefix, tenant, namespace, topic)
}

// SchemaPrefix is the prefix of a namespace's SchemaKeys.
func SchemaPrefix(tenant, namespace string) string {
	return join(SchemasPrefix, tenant, namespace) + "/"
}

// SchemaVersionKey is the key of one version of a schema.
func SchemaVersionKey(series string, version int64) string {
	return join(SchemaVersionsPrefix, series, strconv.FormatInt(version, 10))
}

// SchemaFingerprintKey is the key that says which version of a series has a fingerprint.
func SchemaFingerprintKey(series, fingerprint string) string {
	return join(SchemaIndexPrefix, series, fingerprint)
}

// SchemaFingerprintPrefix is the prefix of the SchemaFingerprintKeys of a series.
func SchemaFingerprintPrefix(series string) string { return join(SchemaIndexPrefix, series) + "/" }

// LeftoversKey is the key of the ledgers that a deleted topic has left; it is named after the first.
func LeftoversKey(first ledger.ID) string {
	return LeftoversPrefix + strconv.FormatUint(uint64(first), 10)
}

// PackageKey is the key of one version of a package.
func PackageKey(tenant, namespace, kind, name, version string) string {
	return join(PackagesPrefix, tenant, namespace, kind, name, version)
}

// PackagePrefix is the prefix of the PackageKeys that begin with some of those parts.
func PackagePrefix(parts ...string) string { return join(PackagesPrefix, parts...) + "/" }

// ListenersKey is the key of a broker's advertised listeners.
func ListenersKey(serviceURL string) string { return "/listeners/" + Escape(serviceURL) }

// SettingKey is the key of a setting that the cluster has stored for all brokers.
func SettingKey(name string) string { return SettingsPrefix + Escape(name) }

// SettingName returns the name of a SettingKey.
func SettingName(key string) (string, bool) {
	rest, ok := strings.CutPrefix(key, SettingsPrefix)
	if !ok {
		return "", false
	}
	return Unescape(rest)
}

// topicPart is the part of a topic's key after its prefix. A key that is not made by TopicKey is taken as one name.
func topicPart(topicKey string) string {
	if rest, ok := strings.CutPrefix(topicKey, TopicsPrefix); ok && strings.Count(rest, "/") == 3 {
		return rest
	}
	return rawPart + Escape(topicKey)
}

func join(prefix string, parts ...string) string {
	var b strings.Builder
	b.WriteString(prefix)
	for i, p := range parts {
		if i > 0 {
			b.WriteByte('/')
		}
		b.WriteString(Escape(p))
	}
	return b.String()
}
