package admin

import (
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/frontend/admin/scalableapi"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

var scalablePaths = strings.NewReplacer("$SEG", pathAdmin+"/segment/public/default", "$S", pathAdmin+"/scalable/public/default")

func ofScalable(script string) string {
	return scalablePaths.Replace(script)
}

func TestScalableRoutes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		startTwoBrokers(t).answers(ofScalable(`
		GET $S/x => 404
		PUT $S/x?numInitialSegments=0 => 412
		PUT $S/x-partition-1 => 412
		PUT $S/x?numInitialSegments=3 {"kind":"orders"} => 204
		PUT $S/x => 409
		PUT $T/x => 409 {"reason":"topic://public/default/x: it is a scalable topic
		PUT $T/x/partitions 2 => 409
		DELETE $T/x => 405
		PUT $T/old => 204
		PUT $S/old => 409
		PUT $S/a+b%25 => 204
		GET $S => 200 ["topic://public/default/a b%","topic://public/default/x"]
		GET $S?property=kind=orders => 200 ["topic://public/default/x"]
		GET $S-none => 404
		GET $T => 200 ["persistent://public/default/old"]
		PUT $S/a+b%25/subscriptions/s%252F?type=QUEUE => 204
		POST $S/a+b%25/split/0 => 204
		POST $S/a+b%25/subscriptions/s%252F/skip-all => 204
		POST $S/x/merge/0/2 => 412
		POST $S/x/split/9 => 404
		POST $S/x/split/zero => 400
		POST $S/x/merge/2/1 => 204
		POST $S/x/split/1 => 409
		POST $S/x/rebucket/0?bucketCount=2000 => 412
		POST $S/x/rebucket/0?bucketCount=2 => 204
		GET $S/x => 200 {"epoch":2,"nextSegmentId":5,
		GET $S/x/segments/7/stats => 404
		POST $S/x/subscriptions/s/seek?timestamp=1 => 404
		PUT $S/x/subscriptions/pulsar.repl.west => 405
		PUT $S/x/subscriptions/s => 204
		GET $SEG/x%2F5555-ffff-3/subscriptions => 200 ["s"]
		DELETE $SEG/x%2F5555-ffff-3/subscription/s => 405
		PUT $SEG/x%2F5555-ffff-3/subscription/t => 405
		POST $N/unsubscribe/s => 405
		POST $SEG/x%2F5555-ffff-3/terminate => 405
		DELETE $SEG/x%2F5555-ffff-3?force=true => 405
		PUT $SEG/y%2F0000-ffff-0 => 405
		POST $SEG/x%2F5555-ffff-3/messageTTL?messageTTL=5 => 412
		POST /admin/v2/topic/public/default/x/messageTTL?messageTTL=5 => 204
		GET $SEG/x%2F5555-ffff-3/messageTTL => 200 5
		DELETE $S/x/subscriptions/s => 204
		DELETE $S/x/subscriptions/s => 404
		GET $SEG/x%2F5555-ffff-3/subscriptions => 200 []
		POST $N/scalableTopicAutoScalePolicy {"minSegments":3,"enabled":null} => 204
		POST $S/x/autoScalePolicy {"maxSegments":2} => 412
		POST $S/x/autoScalePolicy {"maxSegments":5} => 204
		GET $S/x/autoScalePolicy => 200 {"maxSegments":5}
		POST $S/old/autoScalePolicy {} => 404
		POST $S/none/migrate => 404
		POST $S/old/migrate => 204
		POST $S/old/migrate => 409
		DELETE $S/x => 204
		DELETE $S/x => 404
		PUT $T/x => 204`))
	})
}

func TestScalableTopicsAreNotReplicated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		startTwoBrokers(t).answers(ofScalable(`
		PUT /admin/v2/clusters/west {"serviceUrl":"http://127.0.0.1:1","brokerServiceUrl":"pulsar://127.0.0.1:1"} => 200
		POST /admin/v2/tenants/public {"allowedClusters":["standalone","west"]} => 204
		PUT $S/x => 204
		POST $N/replication ["standalone","west"] => 405 {"reason":"topic://public/default/x: scalable topics cannot be geo-replicated
		POST $T/x/replication ["standalone","west"] => 405
		DELETE $S/x => 204
		POST $N/replication ["standalone","west"] => 200
		PUT $S/x => 405`))
	})
}

// fillSegments publishes a message to each active segment of a topic.
func (c *twoBrokers) fillSegments(local string) {
	for _, s := range get[scalableapi.Stats](c, ofScalable("$S/")+local+"/stats").Layout.Segments {
		if s.Terminated {
			continue
		}
		for _, b := range c.brokers {
			if b.Self().Name() == s.OwnerBroker {
				p := brokertest.Connect(c.t, b)
				p.Producer(s.Name, 1, "")
				p.Publish(1, 0, "m")
				p.CloseProducer()
			}
		}
	}
}

func (c *twoBrokers) wantBacklog(local, want string) {
	c.t.Helper()
	stats := get[scalableapi.Stats](c, ofScalable("$S/")+local+"/stats")
	s := stats.Subscriptions["s"]
	if got := fmt.Sprint(len(stats.Layout.Segments), s.MsgBacklog, s.UncoveredSegmentIDs); got != want {
		c.t.Errorf("%s has the segments, backlog and readable segments %s, want %s", local, got, want)
	}
}

func TestAScalableTopicIsListedOffloadedAndRestoredAsOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, _, _ := startWithStores(t)
		c.answers(ofScalable(`
		PUT $S/x?numInitialSegments=2 => 204
		PUT $S/x/subscriptions/s => 204`))
		c.fillSegments("x")
		c.must("POST", ofScalable("$S/x/split/0"), "")
		c.fillSegments("x")
		c.wantBacklog("x", "4 5 [0 1]")
		rows := get[inventory.TopicPage](c, "$G/topics?fresh=true").Topics
		if len(rows) != 1 || rows[0].Name != "topic://public/default/x" || rows[0].Segments != 3 || rows[0].Backlog != 5 {
			t.Errorf("the list of topics is %+v", rows)
		}

		sealed := ofScalable("$SEG/x%2F0000-7fff-0")
		c.must("PUT", sealed+"/unload", "")
		c.must("PUT", sealed+"/offload", `{"ledgerId":1000000,"entryId":0}`)
		brokertest.Eventually(t, "the sealed segment is offloaded", func() bool {
			return get[scalableapi.SegmentStats](c, ofScalable("$S/x/segments/0/stats")).OffloadedStorageSize > 0
		})

		taken := c.runJob(`{"kind":"backup"}`)
		restore := func(as string) string {
			const request = `{"kind":"restore","backup":%q,"only":"topic://public/default/x","as":"topic://public/default/%s"}`
			return c.runJob(fmt.Sprintf(request, taken.Backup.ID, as)).Error
		}
		c.must("PUT", ofScalable("$S/unused"), "")
		for _, used := range []string{"x", "unused"} {
			if failure := restore(used); !strings.Contains(failure, "would overwrite") {
				t.Errorf("a restore over %s: %q", used, failure)
			}
		}
		if failure := taken.Error + restore("y") + restore("y"); failure != "" {
			t.Fatal(failure)
		}
		c.wantBacklog("y", "4 5 [0 1]")
		c.fillSegments("y")
		c.wantBacklog("y", "4 8 [0 1]")
	})
}

func TestScalableTopicsGoWithTheirTenant(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t, func(o *brokertest.Options) { o.Rules.ForceDeleteNamespaces, o.Rules.ForceDeleteTenants = true, true })
		c.answers(ofScalable(`
		PUT $S/x?numInitialSegments=4 => 204
		DELETE $N => 409
		PUT $S/x/subscriptions/s => 204
		POST $S/x/permissions/clerk ["produce"] => 204
		PUT $T/old/partitions 2 => 204
		POST $S/old/migrate => 204`))
		c.fillSegments("x")
		c.must("DELETE", pathAdmin+"/tenants/public?force=true", "")
		for _, prefix := range []string{
			metadata.ScalablePrefix, metadata.TopicsPrefix, metadata.CursorsPrefix, metadata.PartitionedPrefix, metadata.TopicPoliciesPrefix,
		} {
			if left, err := c.brokers[0].Metadata.List(t.Context(), prefix); len(left) > 0 || err != nil {
				t.Errorf("%v is left: %v", left, err)
			}
		}
	})
}

func TestGrantsAndACLsOfAScalableTopicReachItsSegments(t *testing.T) {
	const topic, segment = "$A/scalable/acme/n/x", "$A/" + naming.Segment + "/acme/n/x%2F0000-ffff-0"
	deny := `[{"principal":"User:%s","permission":"deny","operation":"all","resourceType":"topic","name":"acme/n/x"}]`
	newGuardedPort(t).run(strings.NewReplacer("@T", topic, "@S", segment).Replace(`
		403 producer PUT @T
		204 admin PUT @T
		403 one GET @T/stats
		403 one GET @S/stats
		204 admin POST @T/permissions/one ["consume"]
		200 one GET @S/stats
		204 one PUT @T/subscriptions/s
		403 one POST @T/split/0
		200 root POST ` + pathACLs + " " + fmt.Sprintf(deny, "one") + `
		403 one GET @S/stats
		403 one DELETE @T/subscriptions/s
		200 root POST ` + pathACLs + " " + fmt.Sprintf(deny, "admin") + `
		403 admin POST @T/split/0
		403 admin DELETE @T`))
}
