package kubernetes

import (
	"encoding/json"
	"fmt"
	"slices"
)

// growVolumes follows the manual. In place of a storage driver, the test enlarges the file systems of cluster.sh.
func growVolumes(c *cluster, _ *load) {
	rooms := func() (all []int64) {
		var status struct{ Bookies []struct{ RoomBytes int64 } }
		page, _ := c.fetch(c.webAddress, "", "/status")
		_ = json.Unmarshal([]byte(page), &status)
		for _, b := range status.Bookies {
			all = append(all, b.RoomBytes)
		}
		return all
	}
	pods, before := c.get("pods", ".items[*].metadata.uid"), slices.Max(append(rooms(), 0))
	const size = "bookie.storage.size=30Gi"
	c.refused("--cascade=orphan", "helm", "upgrade", "geminga", chart, "--reuse-values", "--set="+size)

	for i := range 3 {
		claim := fmt.Sprint("pvc/data-geminga-bookie-", i)
		c.kubectl("patch", claim, "--patch", `{"spec":{"resources":{"requests":{"storage":"30Gi"}}}}`)
		if *ownCluster {
			c.run("mount", "-o", "remount,size=30g", c.get("pv/"+c.get(claim, ".spec.volumeName"), ".spec.local.path"))
		}
	}
	c.eventually(func() error {
		if now := rooms(); len(now) < 3 || slices.Min(now) < before+9<<30 {
			return fmt.Errorf("the bookies had room for %d bytes, and now for %v", before, now)
		}
		return nil
	})
	c.kubectl("delete", "statefulset", "geminga-bookie", "--cascade=orphan")
	c.set(size)
	if now := c.get("pods", ".items[*].metadata.uid"); now != pods {
		c.Fatalf("pods were restarted: %s, then %s", pods, now)
	}
	if got := c.get("statefulset/geminga-bookie", ".spec.volumeClaimTemplates[0].spec.resources.requests.storage"); got != "30Gi" {
		c.Fatalf("a new bookie would get %s", got)
	}
	// The later steps install with the default size.
	c.kubectl("delete", "statefulset", "geminga-bookie", "--cascade=orphan")
	c.set("bookie.storage.size=20Gi")
}
