package install

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var withChart = flag.Bool("chart", false, "run the tests that need Helm, Docker and the images")

const plainURL = "-url=pulsar://geminga" + domain + ":6650"

func needChart(t *testing.T) {
	if !*withChart {
		t.Skip("needs -chart (make campaign WHAT=chart)")
	}
}

func TestChartRefusesBadValues(t *testing.T) {
	needChart(t)
	for values, reason := range map[string]string{
		"tls.secretname=x":                                                           "secretname",
		"bookie.replicas=2":                                                          "below bookie.initialMembers",
		"bookie.initialMembers=2":                                                    "initialMembers",
		"fullnameOverride=a.b":                                                       "cannot name pods",
		"clusterTls.bookieSecretName=x":                                              "needs both",
		"backup.intervalSeconds=60":                                                  "needs objectStore.url",
		"objectStore.url=s3://key:secret@bucket":                                     "url",
		"external.type=LoadBalancer":                                                 "a host of its own",
		"external.type=NodePort,external.hosts={a}":                                  "no host for geminga-broker-1",
		"external.type=NodePort,external.host=a:1":                                   "host",
		"external.type=NodePort,external.nodePorts.web=30102":                        "overlap at 30102",
		"external.type=NodePort,broker.settings.bindAddresses=x":                     "take it out of broker.settings",
		"broker.resources.limits.memory=512m":                                        "at least 32Mi",
		"tls.secretName=x,broker.settings.tlsRequireTrustedClientCertOnConnect=true": "probes have no client certificate",
	} {
		refused(t, reason, helmTemplate("--set", values)...)
	}
}

func TestChartNamesAStore(t *testing.T) {
	needChart(t)
	const url = "s3://bucket/prefix?region=north&endpoint=http://store:8333"
	objects := render(t, "--set=objectStore.url="+url, "--set=objectStore.secretName=s3,backup.intervalSeconds=2592000",
		"--set=backup.retentionHours=0")
	got := map[string]string{}
	for _, v := range objects["StatefulSet/geminga-broker"].Spec.Template.Spec.Containers[0].Env {
		got[v.Name] = v.Value
		if ref := v.From["secretKeyRef"]; ref != nil {
			got[v.Name] = ref["key"] + " of " + ref["name"]
		}
	}
	for name, want := range map[string]string{
		"objectStores": "main=" + url, "backupIntervalSeconds": "2592000", "backupRetentionHours": "0",
		"s3ManagedLedgerOffloadCredentialId": "accessKeyId of s3", "s3ManagedLedgerOffloadCredentialSecret": "secretAccessKey of s3",
		"objectStoreCloudRoleEnabled": "",
	} {
		if got["GEMINGA_"+name] != want {
			t.Errorf("%s is %q, want %q", name, got["GEMINGA_"+name], want)
		}
	}
}

func TestChartSurvivesNewAddresses(t *testing.T) {
	needChart(t)
	p := newPods(t, t.TempDir())
	p.up(p.all()...)
	p.client(plainURL, "-publish=1")

	t.Log("a full stop, after which the pods have each other's addresses")
	p.kill(p.all()...)
	p.started = 0
	p.up(slices.Concat(p.all()[1:], p.all()[:1])...)
	p.client(plainURL, "-consume=1", "-publish=2")

	t.Log("a rolling update")
	for _, pod := range slices.Backward(p.all()) {
		p.stop(pod)
		p.up(pod)
	}
	p.client(plainURL, "-consume=2", "-publish=3")

	t.Log("a full stop, after which only a majority returns")
	p.kill(p.all()...)
	p.up("broker-1", "bookie-1", "bookie-2")
	p.client(plainURL, "-consume=3")
}

func TestChartPassesSettingsAndGrows(t *testing.T) {
	needChart(t)
	secrets := t.TempDir()
	check(t, os.Mkdir(secrets+"/gossip", 0o755))
	check(t, os.WriteFile(secrets+"/gossip/key", []byte("0123456789abcdef"), 0o644))
	const values, url = "--values=integration/deploy/install/testdata/values.yaml", "-url=pulsar://geminga" + domain + ":7650"
	p := newPods(t, secrets, values)
	p.up(p.all()...)
	p.client(url, "-publish=1")
	config := p.exec("broker-0", "/brokerd", "config") + p.exec("bookie-0", "/bookied", "config")
	for _, line := range []string{
		"backlogQuotaDefaultLimitBytes=10737418240", "delayedDeliveryEnabled=false", `rack=node-bookie-0: "a" #b`,
	} {
		if !strings.Contains(config, "\n"+line+"\n") {
			t.Errorf("the daemons lack %s", line)
		}
	}
	p.objects = render(t, values, "--set=bookie.replicas=3")
	p.up("bookie-1", "bookie-2")
	p.client(url, "-consume=1")
}

func TestChartWithSecurityReplacesAVolumeByHand(t *testing.T) {
	needChart(t)
	secrets := t.TempDir()
	token := run(t, "bash", "integration/deploy/install/testdata/secrets.sh", secrets)
	const values = "--set=tls.secretName=tls,tokens.secretName=tokens,bookie.replaceLostVolumes=false," +
		"clusterTls.bookieSecretName=bookie,clusterTls.brokerSecretName=broker"
	client := []string{"-url=pulsar+ssl://geminga" + domain + ":6651", "-trust=/secrets/tls/ca.crt", "-token=" + token}
	p := newPods(t, secrets, values)
	p.up(p.all()...)
	p.client(append(client, "-publish=1")...)
	for want, err := range map[string]error{
		"401":                p.get("broker-0", "https", "https", "/admin/v2/tenants"),
		"403":                p.get("bookie-0", "http", "http", "/status"),
		"connection refused": p.get("broker-0", "http", "6650", "/"),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("without credentials: got %v, want %s", err, want)
		}
	}

	p.kill("bookie-0")
	run(t, "docker", "volume", "rm", containerOf("bookie-0"))
	p.start("bookie-0")
	eventually(t, func() error {
		if log := p.log("bookie-0"); !strings.Contains(log, "not the bookie's first start") {
			return fmt.Errorf("an empty volume is not refused: %s", log)
		}
		return nil
	})
	p.kill("bookie-0")
	p.objects = render(t, values, "--set=bookie.idSuffix=b")
	p.up("bookie-0")
	p.exec("bookie-0", "/bookied", "decommission", "--bookies=geminga-bookie-1.geminga-bookie"+domain+":3181",
		"--id=geminga-bookie-0")

	t.Log("a full stop, after which the new bookie is needed for a majority")
	p.objects = render(t, values)
	p.kill(p.all()...)
	p.up("broker-0", "broker-1", "bookie-0", "bookie-1")
	p.client(append(client, "-consume=1")...)
}
