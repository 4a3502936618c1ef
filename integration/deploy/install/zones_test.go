package install

import (
	"fmt"
	"strings"
	"testing"
)

func TestChartGivesRacksAndRights(t *testing.T) {
	needChart(t)
	const cloud = "objectStore.url=s3://b,objectStore.cloudRole=true"
	for _, c := range []struct{ values, readers, brokerAccount, brokerRack string }{
		{"image.tag=v2", "geminga-bookie geminga-broker", "geminga-broker", "node"},
		{"zones.rackFrom=podLabel", "", "geminga-broker", "metadata.labels['topology.kubernetes.io/zone']"},
		{"zones.rackFrom=none", "", "geminga-broker", ""},
		{"broker.settings.rack=a", "geminga-bookie", "geminga-broker", ""},
		{"broker.podSpec.serviceAccountName=mine", "geminga-bookie mine", "mine", "node"},
		{cloud, "geminga-bookie", "default", ""},
		{cloud + ",broker.serviceAccountAnnotations.role=r", "geminga-bookie geminga-broker", "geminga-broker", "node"},
	} {
		objects := render(t, "--set", c.values)
		var readers []string
		for _, s := range objects["ClusterRoleBinding/geminga:ns:geminga:nodes"].Subjects {
			readers = append(readers, s.Name)
		}
		pod, rack := objects["StatefulSet/geminga-broker"].Spec.Template.Spec, ""
		for _, v := range pod.Containers[0].Env {
			switch v.Name {
			case "PULSAR_PREFIX_kubernetesNodeName":
				rack = "node"
			case "PULSAR_PREFIX_rack":
				rack = v.From["fieldRef"]["fieldPath"]
			}
		}
		if strings.Join(readers, " ") != c.readers || pod.Account != c.brokerAccount || rack != c.brokerRack || pod.Token != (rack == "node") {
			t.Errorf("%+v: %v may read nodes; a broker runs as %s (token: %t) with the rack %q", c, readers, pod.Account, pod.Token, rack)
		}
		if got := fmt.Sprint(objects["RoleBinding/geminga-bookie"].Subjects); got != "[{geminga-bookie}]" {
			t.Errorf("with %s, %s may read the scale", c.values, got)
		}
	}
}

func TestChartPacesRolloutsOnEveryVersion(t *testing.T) {
	needChart(t)
	for version, want := range map[string]int{"1.27.0": 30, "v1.33.4-eks-1": 30, "v1.34.1-gke.2": 0, "1.36.0": 0} {
		set := render(t, "--kube-version", version)["StatefulSet/geminga-bookie"]
		if got := set.Spec.Template.Spec.Containers[0].Readiness.Delay; got != want {
			t.Errorf("on %s, a pod is ready after %d s at the earliest", version, got)
		}
	}
}

func TestChartRefusesIncompleteIssuers(t *testing.T) {
	needChart(t)
	const (
		clients = "tls.secretName=t,tls.issuerRef.name=ca"
		cluster = "clusterTls.issuerRef.name=ca,clusterTls.bookieSecretName=a,clusterTls.brokerSecretName=b"
	)
	for values, reason := range map[string]string{
		"tls.issuerRef.name=ca":                               "needs tls.secretName",
		clients + ",external.type=NodePort":                   "list those names or addresses in tls.hosts",
		"clusterTls.gossipSecretName=g":                       "needs bookieSecretName",
		cluster:                                               "each with a Secret of its own",
		cluster + ",clusterTls.gossipSecretName=a":            "each with a Secret of its own",
		cluster + ",clusterTls.gossipSecretName=g," + clients: "must differ from tls.issuerRef",
	} {
		refused(t, reason, helmTemplate("--set", values)...)
	}
}
