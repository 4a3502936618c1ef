package admin

import (
	"strings"
	"testing"
)

func TestNearestPolicyWinsAndIsKept(t *testing.T) {
	cluster := memoryBookies(t)
	session(t, cluster, `
		PUT $T/t/partitions 2 => 204
		GET $T/t/maxUnackedMessagesOnConsumer?applied=true => 200 50000
		POST $N/maxUnackedMessagesPerConsumer "7" => 204
		GET $T/t/maxUnackedMessagesOnConsumer?applied=true => 200 7
		POST $T/t/maxUnackedMessagesOnConsumer 0 => 204
		POST $N/backlogQuota {"limit":"100","policy":"producer_exception"} => 204
		POST $T/t/backlogQuota?backlogQuotaType=message_age {"limitTime":5,"policy":"producer_exception"} => 204
		POST $N/subscriptionDispatchRate {"dispatchThrottlingRateInMsg":5} => 204
		POST $T/t/s/dispatchRate {"dispatchThrottlingRateInMsg":6} => 204
		PUT $T/t/properties {"a":"b"} => 204`)
	session(t, cluster, `
		GET $T/t-partition-1/maxUnackedMessagesOnConsumer?applied=true => 200 0
		GET $T/t/backlogQuotaMap?applied=true => 200 {"destination_storage":{"limit":100,"limitSize":100,"limitTime":0,"policy":"producer_exception"},"message_age":{"limit":0,"limitSize":0,"limitTime":5,
		GET $T/t/s/dispatchRate?applied=true => 200 {"dispatchThrottlingRateInMsg":6
		GET $T/t/other/dispatchRate?applied=true => 200 {"dispatchThrottlingRateInMsg":5
		DELETE $T/t/policies => 204
		GET $T/t/maxUnackedMessagesOnConsumer?applied=true => 200 7
		GET $T/t/properties => 200 {"a":"b"}`)
}

func TestGlobalPoliciesLieBetweenTopicAndNamespace(t *testing.T) {
	cluster := memoryBookies(t)
	session(t, cluster, `
		PUT $T/t => 204
		POST $N/maxProducersPerTopic?isGlobal=true 3 => 204
		POST $T/t/maxProducers 7 => 204
		DELETE $T/t/maxProducers?isGlobal=true => 204
		POST $T/t/maxProducers?isGlobal=true 5 => 204
		POST $T/t/maxProducers?isGlobal=true -1 => 412
		PUT $N-new {"global":{"max_producers_per_topic":1}} => 400
		PUT $T/t/schemaCompatibilityStrategy?isGlobal=true "FORWARD" => 204`)
	session(t, cluster, `
		GET $T/t/schemaCompatibilityStrategy => 200 "FORWARD"
		GET $T/t/maxProducers?applied=true => 200 7
		GET $T/t/maxProducers?isGlobal=true => 200 5
		DELETE $T/t/maxProducers => 204
		GET $T/t/maxProducers?applied=true => 200 5
		DELETE $T/t/policies => 204
		GET $T/t/maxProducers?applied=true => 200 3`)
}

func TestBadPoliciesChangeNothing(t *testing.T) {
	session(t, memoryBookies(t), `
		PUT $T/t => 204
		POST $N/retention {"retentionTimeInMinutes":5,"retentionSizeInMB":1} => 204
		POST $N/retention {"retentionTimeInMinutes":5} => 400
		POST $N/retention {"retentionTimeInMinuts":5,"retentionSizeMB":1} => 400
		POST $N/retention {} {} => 400
		POST $N/retention {"x":"`+strings.Repeat("x", maxBody)+`"} => 400
		POST $T/t/backlogQuota {"limitSize":2000000,"policy":"producer_exception"} => 412 {"reason":"retention (1 MiB) must exceed
		POST $T/t/backlogQuota {"limitSize":20} => 400
		POST $T/t/backlogQuota?backlogQuotaType=size {"limitSize":20,"policy":"producer_exception"} => 400
		POST $T/t/messageTTL 5 => 400
		POST $N/messageTTL 99999999999 => 400
		POST $T/t/maxMessageSize 99999999 => 412
		POST $N/subscriptionTypesEnabled ["shared"] => 400
		POST $N/replication ["west"] => 412 {"reason":"the replication clusters
		POST $N/permissions/me ["eat"] => 400
		GET $N/retention => 200 {"retentionTimeInMinutes":5,"retentionSizeInMB":1}
		GET $T/t/backlogQuotaMap => 200 {}`)
}

func TestPermissionsAreKept(t *testing.T) {
	session(t, memoryBookies(t), `
		PUT $T/t => 204
		POST $N/permissions/a ["produce"] => 204
		POST /admin/v2/namespaces/grantPermissionsOnTopics [{"topic":"t","role":"a","actions":["consume"]}] => 204
		GET $T/t/permissions => 200 {"a":["consume","produce"]}
		POST /admin/v2/namespaces/revokePermissionsOnTopics [{"topic":"t","role":"a"}] => 204
		GET $T/t/permissions => 200 {"a":["produce"]}
		POST $N/permissions/subscription/s ["a","b"] => 204
		DELETE $N/permissions/s/a => 204
		GET $N/permissions/subscription => 200 {"s":["b"]}`)
}
