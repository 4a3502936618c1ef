package realkafka

import (
	"context"
	_ "embed"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
)

//go:embed zookeeper.xml
var zooKeeperPOM []byte

// ZooKeeperClasspath is Classpath for a version before 4.0. It has ZooKeeper, and no MirrorMaker.
func ZooKeeperClasspath(ctx context.Context, cache, version string) (string, error) {
	return maven.Classpath(ctx, filepath.Join(cache, "kafka-zookeeper-"+version), zooKeeperPOM, "-Dkafka.version="+version)
}

// ClusterOptions describe brokers with one plain listener each.
type ClusterOptions struct {
	Classpath, Dir string
	Brokers        int
	ZooKeeper      bool     // otherwise each broker is a KRaft controller too
	Settings       []string // further lines of server.properties
}

// Cluster is a running Kafka.
type Cluster struct {
	Addresses []string
	Brokers   []*harness.Proc
	zooKeeper *harness.Proc
}

// Kill ends all processes.
func (c *Cluster) Kill() {
	for _, p := range c.Brokers {
		p.Kill()
	}
	if c.zooKeeper != nil {
		c.zooKeeper.Kill()
	}
}

// StartCluster returns when all brokers serve. The caller kills the cluster, also after an error. It runs the java on the PATH,
// since old versions of Kafka do not run on the newest.
func StartCluster(ctx context.Context, o ClusterOptions) (c *Cluster, err error) {
	c = &Cluster{Addresses: make([]string, o.Brokers)}
	controllers, voters := make([]string, o.Brokers), make([]string, o.Brokers)
	for i := range o.Brokers {
		if c.Addresses[i], err = harness.FreeAddr(); err != nil {
			return c, err
		}
		if controllers[i], err = harness.FreeAddr(); err != nil {
			return c, err
		}
		voters[i] = fmt.Sprintf("%d@%s", i, controllers[i])
	}
	if o.ZooKeeper {
		host, port, _ := net.SplitHostPort(controllers[0])
		c.zooKeeper, err = o.start(ctx, "zookeeper", "org.apache.zookeeper.server.ZooKeeperServerMain", false, []string{
			"dataDir=" + filepath.Join(o.Dir, "zookeeper"), "clientPortAddress=" + host, "clientPort=" + port, "admin.enableServer=false",
		})
		if err != nil {
			return c, err
		}
	}
	for i := range o.Brokers {
		name := fmt.Sprint("kafka-", i)
		role := []string{
			"process.roles=broker,controller", fmt.Sprint("node.id=", i), "controller.quorum.voters=" + strings.Join(voters, ","),
			"controller.listener.names=CONTROLLER", "listeners=PLAINTEXT://" + c.Addresses[i] + ",CONTROLLER://" + controllers[i],
		}
		if o.ZooKeeper {
			role = []string{
				fmt.Sprint("broker.id=", i), "zookeeper.connect=" + controllers[0], "zookeeper.connection.timeout.ms=120000",
				"listeners=PLAINTEXT://" + c.Addresses[i],
			}
		}
		p, err := o.start(ctx, name, "kafka.Kafka", !o.ZooKeeper, slices.Concat(role, []string{
			"log.dirs=" + filepath.Join(o.Dir, name), "group.initial.rebalance.delay.ms=0", "transaction.state.log.min.isr=1",
			fmt.Sprint("offsets.topic.replication.factor=", o.Brokers), "offsets.topic.num.partitions=3",
			fmt.Sprint("transaction.state.log.replication.factor=", o.Brokers), "transaction.state.log.num.partitions=3",
		}, o.Settings))
		if err != nil {
			return c, err
		}
		c.Brokers = append(c.Brokers, p)
	}
	started := map[bool]string{false: "Kafka Server started", true: "] started"}[o.ZooKeeper]
	for _, p := range c.Brokers {
		if err := p.WaitLogged(ctx, started); err != nil {
			return c, fmt.Errorf("%w\n%s", err, p.Tail(20))
		}
	}
	return c, nil
}

func (o *ClusterOptions) start(ctx context.Context, name, class string, format bool, settings []string) (*harness.Proc, error) {
	file := filepath.Join(o.Dir, name+".properties")
	if err := os.WriteFile(file, []byte(strings.Join(settings, "\n")), 0o600); err != nil {
		return nil, err
	}
	java, err := exec.LookPath("java")
	if err != nil {
		return nil, err
	}
	if format {
		cmd := exec.CommandContext(ctx, java, "-XX:TieredStopAtLevel=1", "-cp", o.Classpath, "kafka.tools.StorageTool", "format",
			"-t", clusterID, "-c", file)
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("format Kafka's storage: %w\n%s", err, out)
		}
	}
	p := &harness.Proc{
		Name: name, Log: filepath.Join(o.Dir, name+".log"), Env: []string{"CLASSPATH=" + o.Classpath},
		Args: []string{
			java, "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.net.preferIPv4Stack=true", "-Dlog4j2.level=INFO",
			class, file,
		},
	}
	return p, p.Start()
}
