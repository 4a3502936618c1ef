//go:build synctests

package simulation

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/security/auth"
	"geminga/pkg/storage/bookie"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/simnet"
	"geminga/pkg/testkit/storetest"
)

const (
	clusterName = "simulated"
	superuser   = "admin"
)

// zone has a host for each of its daemons, and one for its clients.
type zone struct {
	name           string
	broker, bookie *daemon
	clients        *simnet.Host
}

// cluster is three zones, an object store, and the faults that are in force.
type cluster struct {
	*actor
	conditions
	net   *simnet.Net
	zones []*zone
	// office is where administrators work. No fault cuts it off.
	office  *simnet.Host
	objects storetest.Store
	key     auth.Key

	jitter   int           // in multiples of the delay between zones
	syncTime time.Duration // of a journal without a fault

	brokerSettings, bookieSettings []string
	generation                     int // of the bookies' disks
}

// newCluster gives its hosts loopback addresses, so that even a call which misses the simulated network stays on this machine.
func newCluster(s *run) *cluster {
	c := &cluster{actor: s.newActor("cluster"), net: simnet.New()}
	c.office = c.net.AddHost("127.77.0.1")
	for i, name := range []string{"a", "b", "c"} {
		z := &zone{name: name, clients: c.net.AddHost(fmt.Sprintf("127.77.%d.3", i+1))}
		z.broker = &daemon{cluster: c, zone: z, name: "broker-" + name, host: c.net.AddHost(fmt.Sprintf("127.77.%d.1", i+1))}
		z.bookie = &daemon{cluster: c, zone: z, name: "bookie-" + name, host: c.net.AddHost(fmt.Sprintf("127.77.%d.2", i+1))}
		c.zones = append(c.zones, z)
	}
	c.jitter, c.syncTime = pick(c.actor, 0, 1, 5), pick(c.actor, 0, time.Millisecond, 5*time.Millisecond)
	c.note("jitter of %d times the delay between zones, syncs of %v", c.jitter, c.syncTime)
	c.setDelays(c.between(300*time.Microsecond, 2*time.Millisecond))
	c.chooseSettings()
	if c.oneIn(4) {
		c.secure()
	}
	c.newDisks()
	return c
}

func (z *zone) hosts() []*simnet.Host { return []*simnet.Host{z.broker.host, z.bookie.host, z.clients} }

// maxJitter keeps round trips below metadataElectionTimeoutMillis. Beyond it, no leader lasts, and so no majority is healthy.
const maxJitter = 100 * time.Millisecond

func (c *cluster) setDelays(betweenZones time.Duration) {
	jitter := min(betweenZones*time.Duration(c.jitter), maxJitter)
	for _, here := range c.zones {
		for _, there := range c.zones {
			for _, from := range here.hosts() {
				for _, to := range there.hosts() {
					if here != there {
						c.net.SetDelay(from, to, betweenZones, jitter)
					}
				}
			}
		}
	}
}

func (c *cluster) brokers() (all []*daemon) {
	for _, z := range c.zones {
		all = append(all, z.broker)
	}
	return all
}

func (c *cluster) bookies() (all []*daemon) {
	for _, z := range c.zones {
		all = append(all, z.bookie)
	}
	return all
}

func (c *cluster) daemons() []*daemon { return slices.Concat(c.bookies(), c.brokers()) }

func addresses(daemons []*daemon, port int) (all []string) {
	for _, d := range daemons {
		all = append(all, d.address(port))
	}
	return all
}

// chooseSettings keeps every timeout at its default. Sizes are small, so that ledgers, segments and snapshots come and go.
func (c *cluster) chooseSettings() {
	secret := "data:;base64," + base64.StdEncoding.EncodeToString([]byte("the secret key of the simulation"))
	c.key = sure(auth.ReadSecretKey(secret))
	common := []string{"gossipJoin=" + strings.Join(addresses(c.bookies(), gossipPort), ",")}
	if *verboseFlag {
		common = append(common, "logLevel=debug")
	}
	c.bookieSettings = append(slices.Clone(common),
		"journalMaxSizeMB=1", "ledgerGroupSnapshotLogSizeMB=1", "ledgerGroupTrailingLogSizeMB=1", "minFreeSpaceMB=2", "reservedSpaceMB=1")
	chosen := []string{
		fmt.Sprint("managedLedgerMaxEntriesPerLedger=", pick(c.actor, 3, 10, 50)),
		fmt.Sprint("managedLedgerCursorMaxEntriesPerLedger=", pick(c.actor, 20, 50_000)),
		fmt.Sprint("managedLedgerOffloadAutoTriggerSizeThresholdBytes=", pick(c.actor, -1, 0, 20_000)),
		fmt.Sprint("managedLedgerOffloadDeletionLagMs=", pick(c.actor, 0, 2*c.unit.Milliseconds())),
		fmt.Sprint("defaultNumberOfNamespaceBundles=", pick(c.actor, 4, 32)),
	}
	c.note("%s", strings.Join(chosen, " "))
	c.brokerSettings = slices.Concat(common, chosen, []string{
		"clusterName=" + clusterName, "metadataStoreUrl=bookied:" + strings.Join(addresses(c.bookies(), bookiePort), ","),
		"kafkaListeners=SASL_PLAINTEXT://:9092", "transactionCoordinatorEnabled=true", "webSocketServiceEnabled=true",
		"objectStores=main=s3://simulated", "objectStoreCollectIntervalSeconds=60", "backlogCacheSizeMB=0", "consoleEnabled=false",
		"authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=broker," + superuser, "tokenSecretKey=" + secret,
		"authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
		"brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
		"brokerClientAuthenticationParameters=token:" + c.token("broker"),
		"schemaRegistryPort=8081", "tableStore=s3://tables",
		"managedLedgerMinLedgerRolloverTimeMinutes=0", "messageExpiryCheckIntervalInMinutes=1",
		fmt.Sprint("kafkaOffsetsRetentionMinutes=", int(c.offsetsRetention().Minutes())),
		fmt.Sprint("kafkaFetchedRetentionMinutes=", int(c.fetchHold().Minutes())),
	})
}

func (s *run) offsetsRetention() time.Duration { return 12 * s.unit }
func (s *run) fetchHold() time.Duration        { return 5 * s.unit }

func (c *cluster) token(role string) string {
	return sure(c.key.Sign("", auth.Claims{"sub": role}, nil))
}

// newDisks makes the bookies those of a new cluster.
func (c *cluster) newDisks() {
	c.generation++
	var members []bookie.Member
	for _, d := range c.bookies() {
		members = append(members, bookie.Member{ID: d.name, Address: d.address(bookiePort)})
	}
	for _, d := range c.bookies() {
		d.data, d.disk = filepath.Join(c.dir, fmt.Sprint(d.name, "-", c.generation)), simdisk.NewMem()
		d.disk.SetCapacity(diskSize)
		sure(bookie.Init(bookie.InitOptions{DataDir: d.data, FS: d.disk, BookieID: d.name, ClusterID: clusterName, Metadata: members}))
	}
}

func (c *cluster) startAll() {
	for _, d := range c.daemons() {
		d.start()
	}
}

// stopAll is a clean shutdown, brokers first.
func (c *cluster) stopAll() {
	for _, daemons := range [][]*daemon{c.brokers(), c.bookies()} {
		var wg sync.WaitGroup
		for _, d := range daemons {
			wg.Go(d.stop)
		}
		wg.Wait()
	}
}

// awaitReady asks each daemon's readiness probe.
func (c *cluster) awaitReady(a *actor) {
	defer a.begin("wait until all daemons are ready")()
	transport := transportOf(c.office.Start())
	for _, d := range c.daemons() {
		a.retry(func(ctx context.Context) error {
			response, err := transport.RoundTrip(sure(http.NewRequestWithContext(ctx, http.MethodGet, d.webURL()+"/readyz", nil)))
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("%s: %s", d.name, response.Status)
			}
			return nil
		})
	}
}
