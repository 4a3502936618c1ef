package kubernetes

import (
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

var selected = flag.String("steps", "", "the steps to run after the installation, separated by commas; empty: all")

type step struct {
	name    string
	prepare func(*cluster) // runs before the clients connect; may be nil
	run     func(*cluster, *load)
}

// If upgrade or rollback is selected, the older build is installed. The steps after those two begin with expose.
var steps = []step{
	{"upgrade", nil, upgrade},
	{"rollback", nil, rollBack},
	{"node-ports", nil, useNodePorts},
	{"zones", nil, useZones},
	{"spread", nil, spreadOverZones},
	{"pace", nil, paceARollout},
	{"grow", nil, growVolumes},
	{"scale-up", nil, scaleUp},
	{"scale-down", nil, scaleDown},
	{"evict", nil, evict},
	{"volume", nil, loseVolume},
	{"restart", nil, restartWithABookieDown},
	{"force", nil, forceAStop},
	{"cert-manager", nil, useCertManager},
	{"load-balancers", reinstallBehindLoadBalancers, useREST},
}

func TestKubernetes(t *testing.T) {
	if *kubeconfig == "" {
		t.Skip("needs a cluster (make campaign WHAT=kubernetes)")
	}
	chosen := chosenSteps(t)
	c, l := newCluster(t), newLoad()
	ofVersions := func(s step) bool { return s.name == "upgrade" || s.name == "rollback" }
	install := step{"install", expose, func(*cluster, *load) {}}
	if ofVersions(chosen[0]) {
		install.prepare = installOlderBuild
	}
	report := fmt.Sprintf("%-16s %8s %24s %8s", "step", "seconds", "longest pause: Pulsar", "Kafka")
	defer func() { t.Logf("\n%s", report) }()
	for i, s := range slices.Insert(chosen, 0, install) {
		passed := t.Run(s.name, func(t *testing.T) {
			began := time.Now()
			c.T = t
			if i > 0 && !ofVersions(s) && c.webAddress == "" {
				expose(c)
			}
			if s.prepare != nil {
				s.prepare(c)
			}
			l.during(c, func() { s.run(c, l) })
			report += fmt.Sprintf("\n%-16s %8.0f %24.1f %8.1f",
				s.name, time.Since(began).Seconds(), l.pulsar.takePause().Seconds(), l.kafka.takePause().Seconds())
		})
		if !passed {
			return
		}
	}
	report += fmt.Sprintf("\n%d messages were consumed, and are stored once and in order", l.pulsar.count()+l.kafka.count())
}

func chosenSteps(t *testing.T) (chosen []step) {
	names := strings.Split(*selected, ",")
	var known []string
	for _, s := range steps {
		known = append(known, s.name)
		if *selected == "" || slices.Contains(names, s.name) {
			chosen = append(chosen, s)
		}
	}
	if len(chosen) < len(names) {
		t.Fatalf("-steps %s: the steps are %s", *selected, strings.Join(known, ","))
	}
	return chosen
}

// newBuild also shortens the wait after each pod to the time for which the DNS of cluster.sh caches.
const newBuild = "image.tag=new,bookie.minReadySeconds=5,broker.minReadySeconds=5"

func (c *cluster) nodePort(port string) string { return net.JoinHostPort(c.node, port) }

func installOlderBuild(c *cluster) {
	c.kubectl("create", "--filename=testdata/own-services.yaml")
	c.run("helm", "install", "geminga", *oldChart, "--values=testdata/values.yaml,testdata/own-listeners.yaml", "--set=image.tag=old")
	c.settle()
	c.pulsarAddress, c.kafkaAddress = c.nodePort("30159"), c.nodePort("30359")
}

func (c *cluster) apply(values string) {
	c.run("helm", "upgrade", "--install", "geminga", chart, "--values=testdata/values.yaml", "--set="+newBuild, "--set="+values,
		"--set=networkPolicy.enabled=true,ingress.tlsSecretName=tls,ingress.host="+consoleHost)
	c.settle()
}

func expose(c *cluster) {
	c.apply("external.type=NodePort")
	c.pulsarAddress, c.webAddress, c.kafkaAddress = c.nodePort("30100"), c.nodePort("30200"), c.nodePort("30300")
}

func (c *cluster) runsImages(tag string) {
	if all := c.get("pods", ".items[*].spec.containers[0].image"); strings.Count(all, ":"+tag) != 5 {
		c.Fatalf("the pods run %s, not %s", all, tag)
	}
}

func upgrade(c *cluster, _ *load) {
	c.set(newBuild)
	c.runsImages("new")
	hasRacks(c)
}

// rollBack takes back first the images alone, then the chart.
func rollBack(c *cluster, l *load) {
	upgrade(c, l)
	c.set("image.tag=old")
	c.run("helm", "rollback", "geminga", "1")
	c.settle()
	c.runsImages("old")
}

func (c *cluster) shows(address, host, path, words string) {
	c.Helper()
	c.eventually(func() error {
		if page, err := c.fetch(address, host, path); err != nil || !strings.Contains(page, words) {
			return fmt.Errorf("%s%s lacks %q: %.500s %v", address, path, words, page, err)
		}
		return nil
	})
}

func useREST(c *cluster, _ *load) {
	for i := range partitions {
		c.shows(c.webAddress, "", fmt.Sprintf("/admin/v2/persistent/public/default/%s-partition-%d/stats", pulsarTopic, i), `"all"`)
	}
}

func useNodePorts(c *cluster, l *load) {
	useREST(c, l)
	c.shows(c.nodePort("30400"), "", "/config", "compatibilityLevel")
	c.shows(c.webAddress, "", "/admin/v2/brokers/configuration/runtime", `"managedLedgerCacheSizeMB":"204"`)
	if *ownCluster {
		c.shows(c.nodePort("443"), consoleHost, "/", "<title>")
		c.shows(c.nodePort("443"), consoleHost, "/admin/v2/tenants", "public")
	}
}

// holders returns the bookies that are members of a group, as a broker sees them.
func (c *cluster) holders() (ids []string, _ error) {
	page, err := c.fetch(c.webAddress, "", "/status")
	if err != nil {
		return nil, err
	}
	type group struct{ Replicas []string }
	var status struct {
		Metadata group
		Groups   []group
	}
	c.check(json.Unmarshal([]byte(page), &status))
	for _, g := range append(status.Groups, status.Metadata) {
		if len(g.Replicas) != 3 {
			return nil, fmt.Errorf("a group has the replicas %v: %s", g.Replicas, page)
		}
		ids = append(ids, g.Replicas...)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// heldBy waits until every group has three replicas, on n bookies in all, and the cluster calls itself healthy.
func (c *cluster) heldBy(n int) (ids []string) {
	c.Helper()
	c.eventually(func() (err error) {
		ids, err = c.holders()
		if err == nil && len(ids) != n {
			err = fmt.Errorf("the groups are on %v, not on %d bookies", ids, n)
		}
		return err
	})
	c.eventually(func() error {
		_, err := c.try("kubectl", "exec", "geminga-broker-0", "--", "/bin/geminga", "cluster", "status",
			"--url=https://geminga."+c.namespace+".svc.cluster.local:8443",
			"--ca-file=/secrets/tls/ca.crt", "--token-file=/secrets/tokens/token")
		return err
	})
	return ids
}

func scaleUp(c *cluster, _ *load) {
	c.set("bookie.replicas=5,broker.replicas=3")
	c.heldBy(5)
	c.shows(c.nodePort("30203"), "", "/readyz", "true")
}

// scaleDown takes two bookies away at once, which are the majority of a group. One then returns with its volume, and leaves again.
func scaleDown(c *cluster, l *load) {
	scaleUp(c, l)
	c.set("bookie.replicas=3,broker.replicas=2")
	if ids, err := c.holders(); len(ids) != 3 {
		c.Fatalf("the pods are gone, but the groups are on %v: %v", ids, err)
	}
	c.heldBy(3)
	for _, n := range []int{4, 3} {
		c.kubectl("scale", "statefulset/geminga-bookie", fmt.Sprint("--replicas=", n))
		c.settle()
		c.heldBy(n)
	}
}

func (c *cluster) eviction(pod string) []string {
	file := c.dir + "/eviction.json"
	c.check(os.WriteFile(file, fmt.Appendf(nil, `{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":%q}}`, pod), 0o600))
	return []string{"kubectl", "create", "--filename=" + file, "--raw=/api/v1/namespaces/" + c.namespace + "/pods/" + pod + "/eviction"}
}

func evict(c *cluster, _ *load) {
	for _, pod := range []string{"geminga-bookie-1", "geminga-broker-0"} {
		c.eventually(func() error {
			_, err := c.try(c.eviction(pod)...) // the budget follows the pods with a delay
			return err
		})
	}
	c.settle()
}

func loseVolume(c *cluster, _ *load) {
	c.kubectl("delete", "persistentvolumeclaim/data-geminga-bookie-0", "pod/geminga-bookie-0")
	c.prints("under a new id", "logs", "geminga-bookie-0")
	c.settle()
	if ids := c.heldBy(3); !strings.HasPrefix(ids[0], "geminga-bookie-0.") {
		c.Fatalf("the groups are on %v", ids)
	}
}

// breakPod takes a bookie down until its pod is deleted.
func (c *cluster) breakPod(pod string) {
	c.kubectl("set", "image", "pod/"+pod, "bookie=geminga/bookied:missing")
	c.prints("False", "get", "pod/"+pod, `--output=jsonpath={.status.conditions[?(@.type=="Ready")].status}`)
}

// waitsFor checks that a deleted pod goes on serving, for longer than a bookie waits in vain.
func (c *cluster) waitsFor(l *load, pod, down string) {
	c.prints("are well: "+down, "logs", pod)
	time.Sleep(20 * time.Second)
	l.flows(c)
	if c.get("pod/"+pod, ".metadata.deletionTimestamp") == "" {
		c.Fatalf("%s has stopped while %s is down", pod, down)
	}
}

// restartWithABookieDown restarts all pods. One bookie is down from the start, and one fails in the middle.
func restartWithABookieDown(c *cluster, l *load) {
	partition := func(n int) {
		patch := fmt.Sprintf(`{"spec":{"updateStrategy":{"rollingUpdate":{"partition":%d}}}}`, n)
		c.kubectl("patch", "statefulset/geminga-bookie", "--patch", patch)
	}
	c.breakPod("geminga-bookie-1")
	c.refused("are not ready: geminga-bookie-1", "helm", "upgrade", "geminga", chart, "--reuse-values", "--set=image.tag=other")
	c.refused("disruption budget", c.eviction("geminga-bookie-2")...)
	partition(2) // holds the rollout after its first pod, so that the second failure comes at a known moment
	c.kubectl("rollout", "restart", "statefulset")
	// Some versions of Kubernetes hold the rollout themselves.
	c.kubectl("delete", "pod/geminga-bookie-2", "--wait=false")
	c.waitsFor(l, "geminga-bookie-2", "geminga-bookie-1")
	c.kubectl("delete", "pod/geminga-bookie-1")
	c.prints("1 3", "get", "statefulset/geminga-bookie", "--output=jsonpath={.status.updatedReplicas} {.status.readyReplicas}")

	c.breakPod("geminga-bookie-0")
	partition(0)
	c.kubectl("delete", "pod/geminga-bookie-1", "--wait=false")
	c.waitsFor(l, "geminga-bookie-1", "geminga-bookie-0")
	c.kubectl("delete", "pod/geminga-bookie-0")
	c.settle()
}

// forceAStop overrides the wait, in both ways that an operator has. The cluster then has no majority until the pod is back.
func forceAStop(c *cluster, l *load) {
	c.breakPod("geminga-bookie-1")
	const pod = "pod/geminga-bookie-2"
	stopNow := []string{"kubectl", "exec", pod, "--", "/bookied", "stop-now", "--data", "/data/bookie"}
	c.refused("no bookie waits to stop", stopNow...)
	for _, override := range [][]string{stopNow, {"kubectl", "delete", pod, "--force"}} {
		c.kubectl("delete", pod, "--wait=false")
		c.prints("are well: geminga-bookie-1", "logs", pod)
		c.run(override...)
		c.prints("ready: true, deleted: .", "get", pod,
			"--output=jsonpath=ready: {.status.containerStatuses[0].ready}, deleted: {.metadata.deletionTimestamp}.")
		l.flows(c)
	}
	c.kubectl("delete", "pod/geminga-bookie-1")
	c.settle()
}

// reinstallBehindLoadBalancers also shows that bookies do not wait for each other when all are to stop, and that the volumes stay.
// In place of a cloud, the test gives the Services their addresses, which kube-proxy then routes.
func reinstallBehindLoadBalancers(c *cluster) {
	if !*ownCluster {
		c.Skip("needs the cluster of cluster.sh")
	}
	c.run("helm", "uninstall", "geminga")
	c.kubectl("wait", "--for=delete", "pods", "--selector=app.kubernetes.io/name=geminga", "--timeout="+patience.String())
	c.apply("external.type=LoadBalancer,external.hosts={" + strings.Join(balancerIPs[1:], ",") + "}")
	for i, service := range []string{"geminga-external", "geminga-broker-0", "geminga-broker-1"} {
		patch := fmt.Sprintf(`{"status":{"loadBalancer":{"ingress":[{"ip":%q}]}}}`, balancerIPs[i])
		c.kubectl("patch", "service", service, "--subresource=status", "--patch", patch)
	}
	c.pulsarAddress, c.webAddress, c.kafkaAddress = balancerIPs[0]+":6651", balancerIPs[0]+":8443", balancerIPs[0]+":9092"
}
