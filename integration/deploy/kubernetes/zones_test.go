package kubernetes

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"time"
)

const zoneLabel = "topology.kubernetes.io/zone"

func (c *cluster) create(objects string) {
	c.Helper()
	file := c.dir + "/objects.yaml"
	c.check(os.WriteFile(file, []byte(objects), 0o600))
	c.kubectl("apply", "--filename="+file)
}

// hasRacks checks that all daemons have the zone of their node, and that the account default has got no right for that.
func hasRacks(c *cluster) {
	for pod := range strings.FieldsSeq(c.get("pods", ".items[*].metadata.name")) {
		node := c.get("pod/"+pod, ".spec.nodeName")
		if zone := c.get("node/"+node, ".metadata.labels."+strings.ReplaceAll(zoneLabel, ".", `\.`)); zone != "" {
			c.prints("rack="+zone, "logs", pod)
		} else {
			c.prints("node lacks the label", "logs", pod)
		}
	}
	accounts := c.get("rolebindings", ".items[*].subjects[*].name") + " " +
		c.get("clusterrolebinding/geminga:"+c.namespace+":geminga:nodes", ".subjects[*].name")
	if accounts != "geminga-bookie geminga-bookie geminga-broker" {
		c.Fatalf("the accounts with rights are %s", accounts)
	}
}

// useZones checks the racks, and then restarts a bookie and a broker on a node without a zone.
func useZones(c *cluster, _ *load) {
	hasRacks(c)
	if !*ownCluster {
		return
	}
	c.shows(c.webAddress, "", "/admin/v2/bookies/racks-info", "zone-a")
	c.shows(c.webAddress, "", "/admin/v2/brokers/configuration/runtime", `"rack":"zone-a"`)
	c.kubectl("label", "node/node", zoneLabel+"-")
	defer c.kubectl("label", "node/node", zoneLabel+"=zone-a")
	c.kubectl("delete", "pod/geminga-bookie-1", "pod/geminga-broker-1")
	c.prints("node lacks the label", "logs", "geminga-bookie-1")
	c.prints("node lacks the label", "logs", "geminga-broker-1")
	c.settle()
	c.heldBy(3)
}

// spreadOverZones lets the scheduler place a second release on nodes that have no kubelet. Most of them are in one zone.
func spreadOverZones(c *cluster, _ *load) {
	if !*ownCluster {
		c.Skip("needs the cluster of cluster.sh")
	}
	other := *c
	other.namespace += "-spread"
	other.create("---\n{apiVersion: v1, kind: Namespace, metadata: {name: " + other.namespace + "}}")
	var nodes strings.Builder
	for _, name := range strings.Fields("a-1 a-2 a-3 a-4 a-5 a-6 b-1 b-2 c-1 c-2") {
		fmt.Fprintf(&nodes, `---
{apiVersion: v1, kind: Node, metadata: {name: %[1]s, labels: {unreal: "yes", kubernetes.io/hostname: %[1]s, %s: %s}},
 spec: {taints: [{key: unreal, effect: NoSchedule}]}, status: {capacity: {cpu: 8, memory: 32Gi, pods: 20}}}
`, name, zoneLabel, name[:1])
	}
	other.create(nodes.String())
	defer c.kubectl("delete", "nodes", "--selector=unreal")
	const values = `{"nodeSelector": {"unreal": "yes"}, "tolerations": [{"operator": "Exists"}]}`
	other.run("helm", "install", "geminga", chart, "--set=bookie.replicas=6,broker.replicas=3",
		"--set-json=bookie.podSpec="+values, "--set-json=broker.podSpec="+values)
	defer other.run("helm", "uninstall", "geminga")
	for role, each := range map[string]int{"bookie": 2, "broker": 1} {
		c.eventually(func() error {
			placed, zones := other.kubectl("get", "pods", "--selector=app.kubernetes.io/component="+role,
				"--output=jsonpath={.items[*].spec.nodeName}"), map[string]int{}
			for node := range strings.FieldsSeq(placed) {
				zones[node[:1]]++
			}
			if !maps.Equal(zones, map[string]int{"a": each, "b": each, "c": each}) {
				return fmt.Errorf("the %ss are on %s", role, placed)
			}
			return nil
		})
	}
}

// shortestWait returns the least time that the last rollout has left between starting one pod and replacing the next.
func (c *cluster) shortestWait() time.Duration {
	at := func(pod, path string) time.Time {
		when, err := time.Parse(time.RFC3339, c.get("pod/geminga-"+pod, path))
		c.check(err)
		return when
	}
	shortest := time.Hour
	for first, next := range map[string]string{"bookie-2": "bookie-1", "bookie-1": "bookie-0", "broker-1": "broker-0"} {
		started := at(first, ".status.containerStatuses[0].state.running.startedAt")
		shortest = min(shortest, at(next, ".metadata.creationTimestamp").Sub(started))
	}
	return shortest
}

// paceARollout shows that minReadySeconds takes effect, also before Kubernetes 1.34.
func paceARollout(c *cluster, _ *load) {
	c.set("bookie.minReadySeconds=20,broker.minReadySeconds=20,bookie.podLabels.paced=a,broker.podLabels.paced=a")
	wait := c.shortestWait()
	c.Logf("the rollout waited at least %v after each pod", wait)
	if wait < 20*time.Second {
		c.Fatal("that is less than minReadySeconds")
	}
	c.set(newBuild)
}
