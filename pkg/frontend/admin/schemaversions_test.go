package admin

import (
	"fmt"
	"testing"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

func TestAForcedDeletionGivesNoVersionThatIsInUseToAnotherSchema(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		wantNext := func(local string, want int) {
			t.Helper()
			path := "/admin/v2/schemas/public/default/" + local + "/schema"
			c.must("POST", path, `{"type":"STRING"}`)
			c.must("DELETE", path+"?force=true", "")
			c.must("DELETE", path+"?force=true", "")
			c.must("POST", path, `{"type":"INT32"}`)
			if got := get[struct{ Version int }](c, path).Version; got != want {
				t.Errorf("the next schema of %s has the version %d, want %d", local, got, want)
			}
		}
		wantNext("missing", 0)
		c.must("PUT", "$T/empty", "")
		wantNext("empty", 0)
		c.must("PUT", "$T/unused/partitions", "8")
		wantNext("unused", 0)
		c.producer("connected")
		wantNext("connected", 2)

		c.must("PUT", "$T/parts/partitions", "8")
		c.publish("parts-partition-5", 1)
		c.must("PUT", "$T/parts/unload", "")
		wantNext("parts-partition-0", 2)

		for i := range 4 { // on both brokers
			local := fmt.Sprint("compacted", i)
			m, body := batchOf("a1")
			c.producer(local)(1, m, body)
			c.must("PUT", "$T/"+local+"/compaction", "")
			brokertest.Eventually(t, "compacted", func() bool {
				return get[struct{ Status string }](c, "$T/"+local+"/compaction").Status == "SUCCESS"
			})
			c.must("PUT", "$T/"+local+"/unload", "")
			c.must("POST", "$T/"+local+"/trim", "")
			wantNext(local, 2)
		}
	})
}
