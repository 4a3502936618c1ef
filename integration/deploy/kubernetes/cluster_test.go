package kubernetes

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var (
	kubeconfig = flag.String("kubeconfig", "", "the cluster to run on; without one the test is skipped")
	ownCluster = flag.Bool("own-cluster", false, "it is that of cluster.sh, which has an ingress controller and routes its Services")
	loadImage  = flag.String("load", "", "the command that puts an image's archive on the nodes")
	images     = flag.String("images", "", "the directory of those archives")
	programs   = flag.String("programs", "", "the directory of brokerd and bookied")
	oldChart   = flag.String("old-chart", "", "the chart of the build to upgrade from")
)

const (
	chart = "../../../deploy/helm"
	// patience bounds every wait. It is long enough for a machine that is busy with other work.
	patience    = 5 * time.Minute
	consoleHost = "console.geminga.test"
)

// balancerIPs are given to the Services of type LoadBalancer: the first to that of all brokers.
var balancerIPs = []string{"10.77.0.100", "10.77.0.101", "10.77.0.102"}

// cluster is a release named geminga, in a namespace of its own that admits only restricted pods.
type cluster struct {
	*testing.T // of the running step
	namespace  string
	node       string // the address of one
	dir        string // holds the secrets
	token      string
	tls        *tls.Config

	pulsarAddress, kafkaAddress, webAddress string // where clients begin
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{T: t, namespace: "geminga-" + strings.ToLower(rand.Text()[:6]), dir: t.TempDir()}
	archives, _ := filepath.Glob(filepath.Join(*images, "*.tar"))
	if *loadImage == "" || len(archives) == 0 {
		t.Fatal("the test needs -load and -images: see campaign.sh")
	}
	for _, archive := range archives {
		c.run(append(strings.Fields(*loadImage), archive)...)
	}
	c.node = strings.Fields(c.get("nodes", `.items[0].status.addresses[?(@.type=="InternalIP")].address`))[0]
	c.kubectl("create", "namespace", c.namespace)
	t.Cleanup(func() {
		if t.Failed() {
			pods, _ := c.try("kubectl", "get", "pods", "--output=wide")
			logs, _ := c.try("kubectl", "logs", "--selector=app.kubernetes.io/name=geminga", "--prefix", "--tail=12", "--ignore-errors")
			t.Logf("\n%s\n%s", pods, logs)
		}
		if !*ownCluster { // that ends as a whole, and keeps the pods' logs
			c.try("kubectl", "delete", "namespace", c.namespace)
		}
	})
	c.kubectl("label", "namespace", c.namespace, "pod-security.kubernetes.io/enforce=restricted")
	c.createSecrets()
	return c
}

func (c *cluster) createSecrets() {
	domain := c.namespace + ".svc.cluster.local"
	brokerd, bookied := filepath.Join(*programs, "brokerd"), filepath.Join(*programs, "bookied")
	hosts := append([]string{"geminga." + domain, "*.geminga-broker." + domain, consoleHost}, balancerIPs...)
	hosts = append(hosts, strings.Fields(c.get("nodes", `.items[*].status.addresses[?(@.type=="InternalIP")].address`))...)
	c.run(brokerd, "certs", "--dir", c.dir+"/clients", "--hosts", strings.Join(hosts, ","))
	c.run(brokerd, "tokens", "create-secret-key", "--output", c.dir+"/key")
	c.token = c.run(brokerd, "tokens", "create", "--secret-key", "file://"+c.dir+"/key", "--subject", "admin")
	c.check(os.WriteFile(c.dir+"/token", []byte(c.token), 0o600))
	c.run(bookied, "certs", "create", "--dir", c.dir+"/cluster", "bookie=*.geminga-bookie."+domain, "broker")
	for name, files := range map[string]string{
		"tls":    "tls.crt=DIR/clients/broker.pem,tls.key=DIR/clients/broker.key,ca.crt=DIR/clients/ca.pem",
		"tokens": "DIR/key,DIR/token", "bookie": "DIR/cluster/bookie", "broker": "DIR/cluster/broker",
	} {
		c.kubectl("create", "secret", "generic", name, "--from-file="+strings.ReplaceAll(files, "DIR", c.dir))
	}
	ca, err := os.ReadFile(c.dir + "/clients/ca.pem")
	c.check(err)
	c.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	c.tls.RootCAs.AppendCertsFromPEM(ca)
}

// try runs a command. kubectl and helm get the cluster and the namespace.
func (c *cluster) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0])
	if args[0] == "kubectl" || args[0] == "helm" {
		cmd.Args = append(cmd.Args, "--kubeconfig="+*kubeconfig, "--namespace="+c.namespace)
	}
	var stderr strings.Builder
	cmd.Args, cmd.Stderr, cmd.WaitDelay = append(cmd.Args, args[1:]...), &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%v: %w\n%s%s", args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (c *cluster) run(args ...string) string {
	c.Helper()
	out, err := c.try(args...)
	c.check(err)
	return out
}

func (c *cluster) refused(reason string, args ...string) {
	c.Helper()
	if _, err := c.try(args...); !strings.Contains(fmt.Sprint(err), reason) {
		c.Fatalf("%v should fail with %q: %v", args, reason, err)
	}
}

func (c *cluster) kubectl(args ...string) string {
	c.Helper()
	return c.run(append([]string{"kubectl"}, args...)...)
}

func (c *cluster) get(object, path string) string {
	c.Helper()
	return c.kubectl("get", object, "--ignore-not-found", "--output=jsonpath={"+path+"}")
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) eventually(f func() error) {
	c.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		if err := f(); err == nil || time.Since(began) > patience {
			c.check(err)
			return
		}
	}
}

// prints waits until a command of kubectl prints some words.
func (c *cluster) prints(words string, args ...string) {
	c.Helper()
	c.eventually(func() error {
		if out, err := c.try(append([]string{"kubectl"}, args...)...); !strings.Contains(out, words) {
			return fmt.Errorf("%v does not print %q: %s %v", args, words, out, err)
		}
		return nil
	})
}

// set upgrades the release, and waits for its pods.
func (c *cluster) set(values string) {
	c.Helper()
	c.run("helm", "upgrade", "geminga", chart, "--reuse-values", "--set="+values)
	c.settle()
}

// settle waits until both StatefulSets have exactly their pods, all ready and of the newest template.
func (c *cluster) settle() {
	c.Helper()
	c.eventually(func() error {
		var list struct {
			Items []struct {
				Kind     string
				Metadata struct {
					Name, DeletionTimestamp string
					Generation              int
				}
				Spec   struct{ Replicas int }
				Status struct{ ObservedGeneration, Replicas, ReadyReplicas, UpdatedReplicas int }
			}
		}
		c.check(json.Unmarshal([]byte(c.kubectl("get", "pods,statefulsets", "--output=json")), &list))
		for _, o := range list.Items {
			has, want := o.Status, o.Spec.Replicas
			done := has.ObservedGeneration == o.Metadata.Generation &&
				has.Replicas == want && has.ReadyReplicas == want && has.UpdatedReplicas == want
			if o.Metadata.DeletionTimestamp != "" || o.Kind == "StatefulSet" && !done {
				return fmt.Errorf("not settled: %+v", o)
			}
		}
		return nil
	})
}

// fetch gets a page as a superuser, and follows redirects to other brokers. host is the name to ask for, if not the address.
func (c *cluster) fetch(address, host, path string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "https://"+address+path, nil)
	c.check(err)
	request.Host = host
	request.Header.Set("Authorization", "Bearer "+c.token)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: c.tls.RootCAs, ServerName: host}, DisableKeepAlives: true}
	client := http.Client{Transport: transport, Timeout: 20 * time.Second, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
		r.Header = request.Header
		return nil
	}}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, response.Status, body)
	}
	return string(body), err
}
