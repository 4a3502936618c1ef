package scalable

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
	"geminga/integration/internal/realpulsar"
	"geminga/integration/internal/testkit"
)

const pulsarVersion = "5.0.1"

var (
	loadFor   = flag.Duration("scalable.for", 0, "how long TestLoad goes on; 0 skips it")
	killEvery = flag.Duration("scalable.kills", 20*time.Second, "time between two kills of a broker")
	pausesFor = flag.Duration("scalable.pauses", 0, "how long TestPauses loads each server; 0 skips it")
)

func startCluster(t *testing.T, brokers int, sets ...string) *harness.Cluster {
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: brokers, BrokerSets: append(sets,
		"scalableTopicAutoScaleEnabled=false", "scalableTopicAutoScaleIntervalSeconds=5",
		"scalableTopicConsumerSessionGracePeriodSeconds=5")})
	testkit.AwaitBrokers(t, c)
	return c
}

// load runs Load.java against some brokers, and calls running when its clients are connected.
func load(ctx context.Context, t *testing.T, url string, brokers []*harness.Proc, d time.Duration, churn bool, running func()) {
	pom := testkit.Must[[]byte](t)(os.ReadFile("../clients/java-v5/pom.xml"))
	classpath := testkit.Must[string](t)(
		maven.Classpath(ctx, filepath.Join(*testkit.BinDir, "pulsar-v5-"+pulsarVersion), pom, "-Dclient.version="+pulsarVersion))
	var web []string
	for _, p := range brokers {
		web = append(web, "http://"+p.HTTP)
	}
	java := exec.CommandContext(ctx, "java", "-Xmx1g", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classpath,
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Djava.net.preferIPv4Stack=true", "Load.java", url, strings.Join(web, ","),
		"load", fmt.Sprint(int(d.Seconds())), strconv.FormatBool(churn))
	log := testkit.Must[*os.File](t)(os.Create(filepath.Join(testkit.WorkDir(t), "client.log")))
	defer log.Close()
	java.Stderr = log
	out, err := java.StdoutPipe()
	testkit.AllSucceed(t, err, java.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		fmt.Fprintln(log, lines.Text())
		if lines.Text() == "running" {
			running()
		} else if result, ok := strings.CutPrefix(lines.Text(), "result: "); ok {
			t.Log(result)
		}
	}
	if err := java.Wait(); err != nil {
		t.Errorf("%v: see %s, which -keep keeps", err, log.Name())
	}
}

// TestLoad is keyed load under splits and merges, consumers that come and go, and killed brokers.
func TestLoad(t *testing.T) {
	if *loadFor == 0 {
		t.Skip("make campaign WHAT=scalable runs it")
	}
	ctx, c := testkit.Deadline(t, *loadFor+10*time.Minute), startCluster(t, 3)
	began, kills := make(chan struct{}), make(chan int, 1)
	killing, stop := context.WithCancel(ctx)
	go func() {
		n := 0
		defer func() { kills <- n }()
		select {
		case <-began:
		case <-killing.Done():
		}
		for end := time.Now().Add(*loadFor - *killEvery); time.Now().Before(end); n++ {
			testkit.Wait(killing, *killEvery/2+rand.N(*killEvery))
			if killing.Err() != nil {
				return
			}
			victim := c.Brokers[rand.IntN(len(c.Brokers))]
			victim.Kill()
			testkit.Wait(ctx, rand.N(5*time.Second))
			if err := errors.Join(victim.Start(), victim.WaitReady(ctx)); err != nil {
				t.Error(err)
			}
		}
	}()
	load(ctx, t, c.ServiceURL(), c.Brokers, *loadFor, true, func() { close(began) })
	stop()
	t.Logf("%d kills", <-kills)
}

// TestPauses prints how long messages wait at a split or merge, in Geminga and in Pulsar, each a standalone.
func TestPauses(t *testing.T) {
	if *pausesFor == 0 {
		t.Skip("make campaign WHAT=scalable runs it")
	}
	const byHand = "scalableTopicAutoScaleEnabled=false"
	ctx := testkit.Deadline(t, 2**pausesFor+15*time.Minute)
	t.Run("Geminga", func(t *testing.T) {
		p, url := testkit.StartStandalone(t, byHand)
		load(ctx, t, url, []*harness.Proc{p}, *pausesFor, false, func() {})
	})
	t.Run("Pulsar", func(t *testing.T) {
		p, url, err := realpulsar.Start(ctx, realpulsar.Options{
			Version: pulsarVersion, Cache: *testkit.BinDir, Dir: testkit.WorkDir(t), Sets: []string{byHand},
		})
		testkit.AllSucceed(t, err)
		defer p.Kill()
		load(ctx, t, url, []*harness.Proc{p}, *pausesFor, false, func() {})
	})
}
