package admin

import (
	"strings"
	"testing"

	"geminga/pkg/storage/metadata"
)

// belowAdmin lets the paths of a session begin with a slash for /admin/v2/.
func belowAdmin(script string) string { return strings.ReplaceAll(script, " /", " /admin/v2/") }

func TestTenantsAndNamespacesComeAndGo(t *testing.T) {
	session(t, memoryBookies(t), belowAdmin(`
		PUT /tenants/a%2Fb => 412
		PUT /tenants/a {"adminRoles":7} => 400
		POST /tenants/a {} => 404
		GET /namespaces/a/n/retention => 404 {"reason":"Tenant does not exist"}
		GET /persistent/a/n/t/stats => 404
		GET /tenants => 200 ["public","pulsar"]
		PUT /persistent/a/n/t/partitions 1 => 204
		GET /namespaces/a => 200 ["a/n"]
		GET /namespaces/a/m/retention => 404 {"reason":"Namespace does not exist"}
		POST /tenants/a {"adminRoles":["r"]} => 204
		GET /tenants/a => 200 {"adminRoles":["r"],"allowedClusters":["standalone"]}
		POST /namespaces/a/n/maxTopicsPerNamespace 5 => 204
		DELETE /tenants/a => 409
		DELETE /tenants/a?force=true => 405
		DELETE /namespaces/a/n?force=true => 405
		DELETE /persistent/a/n/t/partitions => 204
		DELETE /namespaces/a/n?force=true => 204
		DELETE /tenants/a => 204
		DELETE /tenants/a => 404
		PUT /persistent/a/n/t => 204
		GET /tenants/a => 200 {"adminRoles":[]
		GET /namespaces/a/n/maxTopicsPerNamespace => 200 0
		DELETE $N => 204
		GET $N => 404
		DELETE /tenants/public => 204
		GET /tenants => 200 ["a","pulsar"]
		PUT /tenants/public => 204
		GET /namespaces/public => 200 []`))
}

func TestRecordsOfEarlierBuilds(t *testing.T) {
	cluster := memoryBookies(t)
	cluster.Transact(metadata.Txn{}.Then(
		metadata.Put(metadata.TenantKey("a/b"), []byte(`{"adminRoles":7}`)),
		metadata.Put(metadata.NamespaceKey("t", "n"), []byte(`{"bundles":3,"deleted":true}`)),
		metadata.Put(metadata.TopicKey("t", "n", "persistent", "late"), []byte(`{"epoch":0,"ledgers":[]}`))))
	session(t, cluster, belowAdmin(`
		GET /tenants/a%2Fb => 200
		DELETE /tenants/a%2Fb => 204
		GET /tenants => 200 ["public","pulsar","t"]
		GET /namespaces/t/n/bundles => 200 {"boundaries":["0x00000000","0x55555555","0xaaaaaaaa","0xffffffff"]
		GET /namespaces/t => 200 ["t/n"]`))
}

func TestFieldsThatNewerToolsSendUnasked(t *testing.T) {
	session(t, memoryBookies(t), belowAdmin(`
		PUT /namespaces/public/a {"is_allow_auto_update_schema_with_replicator":true,"message_ttl_in_seconds":9007} => 204
		GET /namespaces/public/a/messageTTL => 200 9007
		PUT /namespaces/public/b {"new_switch":true,"new_limit":-1,"new_mode":"None","new_group":{"on":false,"size":0}} => 204
		PUT /namespaces/public/c {"is_allow_auto_update_schema_with_replicator":false} => 412
		PUT /namespaces/public/c {"signature_required":true} => 412
		PUT /namespaces/public/c {"deduplication":true} => 412
		PUT /namespaces/public/c {"new_limit":5} => 412
		PUT /namespaces/public/c {"new_group":{"on":true}} => 412
		PUT /namespaces/public/c {"resource_group_name":"g"} => 412
		PUT /namespaces/public/c {"migrated":true} => 412
		GET /namespaces/public => 200 ["public/a","public/b","public/default"]
		PUT /persistent/public/a/t/partitions 3 => 204
		PUT /persistent/public/a/t-partition-7 => 412
		PUT /persistent/public/a/t-partition-3 => 412`))
}

func TestClusterRoutes(t *testing.T) {
	session(t, memoryBookies(t), belowAdmin(`
		PUT /clusters/standalone {} => 409
		DELETE /clusters/standalone => 412
		PUT /clusters/a%20b {} => 412
		PUT /clusters/b => 400
		PUT /clusters/b {"serviceUrl":"x"} => 400
		POST /clusters/b {} => 404
		POST /clusters/standalone/peers ["b"] => 412
		PUT /clusters/b {"serviceUrlTls":""} => 200
		POST /clusters/standalone/peers ["b"] => 204
		GET /clusters/standalone/peers => 200 ["b"]
		GET /clusters => 200 ["b","standalone"]
		GET /brokers/b => 404
		GET /brokers/standalone/x/ownedNamespaces => 404
		DELETE /clusters/b => 204
		GET /clusters/b => 404`))
}

func TestBundleRoutes(t *testing.T) {
	session(t, memoryBookies(t), `
		PUT $N {"bundles":{"boundaries":["0x00000000","0x00000001","0xffffffff"]}} => 204
		PUT $N/0x00000000_0x00000001/split => 412
		PUT $N/0x00000000_0xffffffff/unload => 412
		PUT $N/0x00000001_0xffffffffx/unload => 412
		PUT $N/0x00000001_0xffffffff/unload?destinationBroker=x => 409
		PUT $T/a => 204
		PUT $T/b => 204
		GET $T?bundle=0x00000000_0x00000001 => 200 []
		GET $T?bundle=LARGEST => 200 ["a","b"]
		PUT $N/HOT/split?splitAlgorithmName=flow_or_qps_equally_divide => 204
		GET $T?bundle=HOT => 200 ["a","b"]
		GET $N/LARGEST/topicHashPositions?topics=b => 200 {"bundle":"LARGEST","namespace":"public/default","topicHashPositions":{"b":
		PUT $N/LARGEST/split?splitAlgorithmName=x => 412
		PUT $N/LARGEST/split?splitAlgorithmName=specified_positions_divide => 412
		PUT $N/LARGEST/split?splitAlgorithmName=specified_positions_divide [-1] => 400
		PUT $N/LARGEST/split?splitAlgorithmName=specified_positions_divide&splitBoundaries=2 [3,3] => 204
		GET $N/bundles => 200 {"boundaries":["0x00000000","0x00000001","0x00000002","0x00000003","0xffffffff"]
		PUT $N/LARGEST/split?splitAlgorithmName=topic_count_equally_divide => 204
		GET $T?bundle=LARGEST => 200 ["a"]
		PUT $T/a/subscription/s => 204
		PUT $T/a/subscription/t => 204
		PUT $T/b/subscription/s => 204
		POST $N/LARGEST/unsubscribe/s => 204
		GET $T/a/subscriptions => 200 ["t"]
		GET $T/b/subscriptions => 200 ["s"]
		DELETE $T/a => 204
		DELETE $T/b => 204
		DELETE $N => 204
		PUT $N {"bundles":{"numBundles":1}} => 204
		PUT $T/a => 204
		GET /lookup/v2/topic/persistent/public/default/a/bundle => 200 0x00000000_0xffffffff`)
}

func TestTenantMayNameUnknownClustersByDefault(t *testing.T) {
	session(t, memoryBookies(t), `PUT /admin/v2/tenants/a {"allowedClusters":["west"]} => 204`)
}

func TestTheListOfClustersIsPulsarsByteForByte(t *testing.T) {
	if got := newGuardedPort(t).call("root", "GET", pathAdmin+"/clusters", "").Body.String(); got != `["standalone"]` {
		t.Errorf("%q", got)
	}
}
