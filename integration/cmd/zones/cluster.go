//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/netns"
	"geminga/pkg/remote/adminclient"
)

// cluster is three zones, and a host outside them. That host runs this program, and is never lost.
type cluster struct {
	harness.Cluster
	opts    *options
	network *netns.Network
	outside netip.Addr
	zones   []*zone
	spare   *machine // for the restore

	tls                  *tls.Config
	adminToken, appToken string
}

// zone has a host for each of a bookie, a broker and clients.
type zone struct {
	name           string
	bookie, broker *machine
	clients        netip.Addr
}

func (z *zone) machines() []*machine { return []*machine{z.bookie, z.broker} }

func (z *zone) hosts() []netip.Addr { return []netip.Addr{z.bookie.addr, z.broker.addr, z.clients} }

// machine is a daemon on a host of its own. Its command line is made at each start, because it depends on the build.
type machine struct {
	*harness.Proc
	addr        netip.Addr
	enter       []string // the command that runs a program on its host
	daemon, bin string
	args, sets  []string
	newSets     []string // settings that an older build may lack
	running     bool
}

func (m *machine) start() error {
	program := filepath.Join(m.bin, m.daemon)
	m.Args = slices.Concat(m.enter, []string{program}, m.args)
	known, err := exec.Command(program, "config").Output()
	if err != nil {
		return fmt.Errorf("%s config: %w", program, err)
	}
	for _, s := range m.newSets {
		if name, _, _ := strings.Cut(s, "="); bytes.Contains(known, []byte("\n"+name+"=")) {
			m.Args = append(m.Args, "--set", s)
		}
	}
	for _, s := range m.sets {
		m.Args = append(m.Args, "--set", s)
	}
	err = m.Start()
	m.running = err == nil
	return err
}

func newCluster(o *options) (c *cluster, err error) {
	c = &cluster{opts: o}
	c.network, c.outside, err = netns.NewNetwork(0)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"a", "b", "c"} {
		bookie, err1 := c.newMachine("bookie-"+name, "bookied")
		broker, err2 := c.newMachine("broker-"+name, "brokerd")
		clients, _, err3 := c.network.AddHost()
		if err := errors.Join(err1, err2, err3); err != nil {
			return nil, err
		}
		c.zones = append(c.zones, &zone{"zone-" + name, bookie, broker, clients})
		c.Bookies, c.Brokers = append(c.Bookies, bookie.Proc), append(c.Brokers, broker.Proc)
	}
	c.spare, err = c.newMachine("restored", "brokerd")
	if err = errors.Join(err, os.Mkdir(c.path("data"), 0o755)); err != nil {
		return nil, err
	}
	// On a disk that others keep busy, a bookie would exit because its writes hang.
	if err := unix.Mount("tmpfs", c.path("data"), "tmpfs", 0, "size=8g"); err != nil {
		return nil, fmt.Errorf("mount: %w", err)
	}
	if err := errors.Join(os.Mkdir(c.path("data/objects"), 0o755), c.makeSecrets(), c.startBalancer()); err != nil {
		return nil, err
	}
	c.prepareSpare()
	for _, z := range c.zones {
		c.prepareBroker(z)
		if err := c.prepareBookie(z); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *cluster) path(name string) string { return filepath.Join(c.opts.dir, name) }

func (c *cluster) newMachine(name, daemon string) (*machine, error) {
	addr, enter, err := c.network.AddHost()
	return &machine{
		Proc: &harness.Proc{Name: name, Log: c.path(name + ".log")}, addr: addr, enter: enter, daemon: daemon, bin: c.opts.from,
		sets: []string{"advertisedAddress=" + addr.String()},
	}, err
}

func (c *cluster) bookies() (all []*machine) {
	for _, z := range c.zones {
		all = append(all, z.bookie)
	}
	return all
}

func (c *cluster) brokers() (all []*machine) {
	for _, z := range c.zones {
		all = append(all, z.broker)
	}
	return all
}

func addresses(machines []*machine, port uint16) (all []string) {
	for _, m := range machines {
		all = append(all, netip.AddrPortFrom(m.addr, port).String())
	}
	return all
}

func joined(machines []*machine, port uint16) string {
	return strings.Join(addresses(machines, port), ",")
}

func (c *cluster) makeSecrets() error {
	hosts, args := c.outside.String()+","+c.spare.addr.String(), []string{}
	for _, z := range c.zones {
		hosts += "," + z.broker.addr.String()
		args = append(args, z.bookie.Name+"="+z.bookie.addr.String())
	}
	bin, err := filepath.Abs(c.opts.bin)
	if err != nil {
		return err
	}
	args = append([]string{c.path("data/secrets"), hosts}, args...)
	script := exec.Command(filepath.Join(c.opts.source, "deploy/secrets.sh"), args...)
	script.Env = append(os.Environ(), "BIN="+bin)
	if err := harness.Execute(script); err != nil {
		return err
	}
	admin, err1 := os.ReadFile(c.path("data/secrets/clients/admin.token"))
	app, err2 := exec.Command(filepath.Join(bin, "brokerd"), "tokens", "create", "--subject", role,
		"--private-key", c.path("data/secrets/clients/token.key")).Output()
	c.adminToken, c.appToken = string(bytes.TrimSpace(admin)), string(bytes.TrimSpace(app))
	pem, err3 := os.ReadFile(c.path("data/secrets/clients/ca.pem"))
	c.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	c.tls.RootCAs.AppendCertsFromPEM(pem)
	return errors.Join(err1, err2, err3)
}

// serveClients adds what the brokers have in common with the restored cluster.
func (c *cluster) serveClients(m *machine) {
	m.HTTP, m.Client = m.addr.String()+":8443", harness.SecureClient(c.path("data/secrets/clients/ca.pem"), c.adminToken)
	m.args = append(m.args, "--conf", c.path("data/secrets/broker/broker.conf"))
	m.sets = append(m.sets, "kafkaListeners=SASL_SSL://:9094", "transactionCoordinatorEnabled=true",
		"brokerDeduplicationEnabled=true",
		"objectStores=main=file://"+c.path("data/objects"), "scalableTopicAutoScaleEnabled=false")
}

func (c *cluster) prepareSpare() {
	m := c.spare
	m.bin, m.args = c.opts.bin, []string{"standalone", "--data", c.path("data/restored")}
	c.serveClients(m)
	m.sets = append(m.sets, "bindAddress=0.0.0.0", "clusterSecretsDirectory=",
		"defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")
}

// prepareBroker shrinks ledgers, caches and intervals, so that a light load meets all of them. Timeouts keep their defaults.
func (c *cluster) prepareBroker(z *zone) {
	m, retention := z.broker, c.opts.retention()
	m.args = []string{"run"}
	c.serveClients(m)
	m.newSets = []string{"rack=" + z.name, "kafkaFetchedRetentionMinutes=1"}
	m.sets = append(m.sets, "metadataStoreUrl=bookied:"+joined(c.bookies(), 3181), "gossipJoin="+joined(c.bookies(), 7946),
		fmt.Sprint("defaultRetentionTimeInMinutes=", retention.Minutes()), "defaultRetentionSizeInMB=-1",
		"retentionCheckIntervalInSeconds=5", "brokerServiceCompactionMonitorIntervalInSeconds=5",
		"managedLedgerMaxEntriesPerLedger=200", "managedLedgerMinLedgerRolloverTimeMinutes=0",
		"managedLedgerCursorMaxEntriesPerLedger=200", "brokerDeduplicationEntriesInterval=70",
		"managedLedgerCacheSizeMB=4", "objectStoreCacheSizeMB=16",
		"managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "managedLedgerOffloadDeletionLagMs=5000",
		fmt.Sprint("backupIntervalSeconds=", retention.Seconds()/4),
		fmt.Sprint("objectStoreCollectIntervalSeconds=", retention.Seconds()))
	m.sets = append(m.sets, c.opts.brokerSets...)
}

func (c *cluster) prepareBookie(z *zone) error {
	m, dir := z.bookie, c.path("data/"+z.bookie.Name)
	m.HTTP, m.args = m.addr.String()+":8000", []string{"run", "--data", dir}
	m.sets = append(m.sets, "rack="+z.name, "gossipJoin="+joined(c.bookies(), 7946),
		"clusterSecretsDirectory="+c.path("data/secrets/cluster/"+m.Name),
		"journalMaxSizeMB=4", "ledgerGroupSnapshotLogSizeMB=1", "ledgerGroupTrailingLogSizeMB=1", "gcWaitTime=10000")
	m.sets = append(m.sets, c.opts.bookieSets...)
	var members []string
	for _, b := range c.bookies() {
		members = append(members, fmt.Sprintf("%s=%s:3181", b.Name, b.addr))
	}
	return harness.Execute(exec.Command(filepath.Join(m.bin, m.daemon), "init", "--data", dir, "--id", m.Name,
		"--cluster-id", "zones", "--members", strings.Join(members, ",")))
}

// start starts the daemons that are stopped, and waits until all are ready.
func (c *cluster) start() error {
	for _, m := range append(c.bookies(), c.brokers()...) {
		if !m.running {
			if err := m.start(); err != nil {
				return err
			}
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.opts.patience)
	defer cancel()
	return c.WaitReady(ctx)
}

// kill ends the daemons of a zone. Their hosts go on, and refuse connections.
func (z *zone) kill() {
	for _, m := range z.machines() {
		_ = m.Signal(unix.SIGKILL) // all at once, before any is waited for
	}
	for _, m := range z.machines() {
		m.Kill()
		m.running = false
	}
}

// cutOff drops every packet that enters or leaves a zone. Its clients still reach its broker.
func (c *cluster) cutOff(lost *zone) {
	others := []netip.Addr{c.outside}
	for _, z := range c.zones {
		if z != lost {
			others = append(others, z.hosts()...)
		}
	}
	for _, a := range lost.hosts() {
		for _, b := range others {
			c.network.Set(a, b, netns.Link{Loss: 1})
			c.network.Set(b, a, netns.Link{Loss: 1})
		}
	}
}

func (c *cluster) admin(timeout time.Duration, brokers ...*machine) *adminclient.Client {
	o := adminclient.Options{
		Transport: brokers[0].Client.Transport, Timeout: timeout, // the transport adds the token
	}
	for _, address := range addresses(brokers, 8443) {
		o.URLs = append(o.URLs, "https://"+address)
	}
	return adminclient.New(o)
}

// retry calls try until it succeeds or the time is over.
func retry(limit time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for {
		if err := try(ctx); err == nil || !pause(ctx, 200*time.Millisecond) {
			return err
		}
	}
}

// pause reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}
