package kafka

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
	"geminga/integration/internal/realkafka"
	"geminga/integration/internal/testkit"
	"geminga/pkg/security/certs"
)

// tool runs a program of the JDK to its end.
func (m *move) tool(name string, args ...string) {
	out, err := exec.CommandContext(m.t.Context(), filepath.Join(filepath.Dir(maven.Java21()), name), args...).CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

func (m *move) java(name, classpath string, args ...string) *harness.Proc {
	p := &harness.Proc{
		Name: name, Log: filepath.Join(m.dir, name+".log"), Env: []string{"CLASSPATH=" + classpath},
		Args: append([]string{maven.Java21(), "-Xmx1g", "-Djava.net.preferIPv4Stack=true", "-Djava.io.tmpdir=" + m.dir}, args...),
	}
	testkit.AllSucceed(m.t, p.Start())
	m.t.Cleanup(func() {
		p.Kill()
		if m.t.Failed() {
			m.t.Log(p.Tail(15))
		}
	})
	return p
}

// startKafka gives the services a listener on which they are superusers. The move has TLS and SCRAM, and may only read.
func (m *move) startKafka() {
	const scram = "org.apache.kafka.common.security.scram.ScramLoginModule required"
	t := m.t
	plain, secure := freeAddr(t), freeAddr(t)
	ca := testkit.Must[*certs.CA](t)(certs.NewCA("kafka", 0))
	own := testkit.Must[certs.Pair](t)(ca.Issue(certs.Request{Name: "kafka", Hosts: []string{strings.Split(secure, ":")[0]}}))
	m.kafka = testkit.Must[*harness.Proc](t)(realkafka.Start(testkit.Deadline(t, 5*time.Minute), realkafka.Options{
		Classpath: kafkaJars, Dir: m.dir, Listeners: []string{"PLAINTEXT://" + plain, "SASL_SSL://" + secure},
		Users: []string{"SCRAM-SHA-512=[name=mover,password=secret]"},
		Settings: []string{
			"ssl.keystore.type=PEM", "ssl.keystore.location=" + save(t, m.dir, "kafka.pem", string(own.Key), string(own.Cert)),
			"sasl.enabled.mechanisms=SCRAM-SHA-512", "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=" + scram + ";",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
			"log.retention.hours=720", "log.cleaner.backoff.ms=500",
		},
	}))
	t.Cleanup(m.kafka.Kill)
	m.tool("keytool", "-importcert", "-noprompt", "-storetype", "JKS", "-storepass", "changeit",
		"-keystore", filepath.Join(m.dir, "trust.jks"), "-file", save(t, m.dir, "ca.pem", string(ca.Cert)))
	save(t, m.dir, "kafka.properties", "bootstrap.servers="+secure, "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512",
		"sasl.jaas.config="+scram+` \`, `  username="mover" password="secret";`,
		"ssl.truststore.location=trust.jks", "ssl.truststore.password=changeit")
	m.old = newSide(t, plain)
	mover := func() *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:mover").ResourcePatternType(kadm.ACLPatternLiteral)
	}
	m.old.grant(mover().Topics("*").Operations(kadm.OpRead, kadm.OpDescribeConfigs), mover().Groups("*").Operations(kadm.OpDescribe),
		mover().Clusters().Operations(kadm.OpDescribe, kadm.OpDescribeConfigs))
}

// startFlink returns when the job has counted something, and has a checkpoint of that.
func (m *move) startFlink(on *side, name string, checkpoint ...string) *harness.Proc {
	args := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "Tally", on.brokers, "payments", filepath.Join(m.dir, name)}
	p := m.java(name, flinkJars+":"+m.dir, append(args, checkpoint...)...)
	m.await("Flink counts", func() bool { return len(regexp.MustCompile(`tally count=[1-9]`).FindAllString(p.Tail(50), -1)) > 2 })
	return p
}

func (m *move) lastCheckpoint(job string) string {
	whole, _ := filepath.Glob(filepath.Join(m.dir, job, "*", "chk-*", "_metadata"))
	return filepath.Dir(slices.MaxFunc(whole, func(a, b string) int {
		return testkit.Must[os.FileInfo](m.t)(os.Stat(a)).ModTime().Compare(testkit.Must[os.FileInfo](m.t)(os.Stat(b)).ModTime())
	}))
}

// bulkOn returns how many of the bulk's records a Geminga has.
func bulkOn(s *side) (n int) {
	ends, _ := s.ListEndOffsets(s.ctx())
	ends.Each(func(o kadm.ListedOffset) {
		if strings.HasPrefix(o.Topic, "bulk-") {
			n += int(max(0, o.Offset))
		}
	})
	return n
}

// compareRates copies the bulk into a new standalone with each tool. MirrorMaker's time leaves out its start and the creation of
// topics, and ours does not.
func (m *move) compareRates() {
	target, broker := startGeminga(m.t)
	cmd := shell(m.t, m.dir, fmt.Sprintf("geminga migrate copy --from kafka://%s --to kafka://%s --skip acls,quotas 'bulk-*'",
		m.old.brokers, target.brokers))
	began := time.Now()
	out, err := cmd.CombinedOutput()
	took := time.Since(began)
	if n := bulkOn(target); err != nil || n != *records {
		m.t.Fatalf("%d records: %v\n%s", n, err, out)
	}
	ours := m.rate("geminga migrate copy", *records, took, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), broker)

	target, broker = startGeminga(m.t)
	lines := []string{
		"clusters=old,new", "old.bootstrap.servers=" + m.old.brokers, "new.bootstrap.servers=" + target.brokers,
		"old->new.enabled=true", "old->new.topics=bulk-.*",
		"replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
		"emit.heartbeats.enabled=false", "emit.checkpoints.enabled=false", "emit.offset-syncs.enabled=false",
		"sync.topic.acls.enabled=false", "tasks.max=" + strconv.Itoa(*mirrorTasks), "new.plugin.discovery=service_load",
		"old.plugin.discovery=service_load", "offset.storage.partitions=1", "status.storage.partitions=1", "replication.factor=1",
		"new.producer.compression.type=lz4", "new.producer.batch.size=262144", "new.producer.linger.ms=20",
		"old.consumer.max.poll.records=10000", "new.offset.flush.interval.ms=5000",
	}
	mirror := m.java("mirror", kafkaJars, "-XX:+UseParallelGC", "-Xms4g", "-Xmx4g", "org.apache.kafka.connect.mirror.MirrorMaker",
		save(m.t, m.dir, "mm2.properties", lines...), "--clusters", "new")
	m.await("MirrorMaker begins", func() bool { return bulkOn(target) > 0 })
	began, copied := time.Now(), 0
	for copied < *records && time.Since(began) < mirrorTime {
		testkit.Wait(m.t.Context(), time.Second)
		copied = bulkOn(target)
	}
	cpu := testkit.Must[harness.Usage](m.t)(harness.UsageOf(mirror.PID())).CPU
	theirs := m.rate("MirrorMaker 2", copied, time.Since(began), cpu, broker)
	mirror.Kill()
	m.say("the copy is %.1f times as fast", ours/theirs)
}

// mirrorTime bounds the run of MirrorMaker. Its rate is that of what it has copied by then.
const mirrorTime = 90 * time.Second

// rate also stops the broker.
func (m *move) rate(tool string, copied int, took, cpu time.Duration, broker *harness.Proc) float64 {
	m.t.Helper()
	rate := float64(copied) / took.Seconds()
	m.say("%s: %d records in %.1f s, %.0f a second; %.1f s of CPU, and %.1f s in Geminga", tool, copied, took.Seconds(), rate,
		cpu.Seconds(), testkit.Must[harness.Usage](m.t)(harness.UsageOf(broker.PID())).CPU.Seconds())
	broker.Kill()
	return rate
}
