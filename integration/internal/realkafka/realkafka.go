// Package realkafka runs Apache Kafka from Maven's jars. It needs mvn and Java 17.
package realkafka

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
)

//go:embed pom.xml
var pom []byte

// Classpath returns the jars of the broker and of MirrorMaker 2. It keeps their list in cache.
func Classpath(ctx context.Context, cache, version string) (string, error) {
	return maven.Classpath(ctx, filepath.Join(cache, "kafka-mirror-"+version), pom, "-Dkafka.version="+version)
}

const clusterID = "Z2VtaW5nYS1taWdyYXRlcw" // any 16 bytes

// Options describe a node.
type Options struct {
	Classpath, Dir string
	Listeners      []string // such as SASL_SSL://127.0.0.1:9094; one must be PLAINTEXT
	Settings       []string // further lines of server.properties
	Users          []string // such as SCRAM-SHA-512=[name=ann,password=secret]
}

// Start returns when the node serves. The caller kills it.
func Start(ctx context.Context, o Options) (*harness.Proc, error) {
	controller, err := harness.FreeAddr()
	file, lines := filepath.Join(o.Dir, "server.properties"), append([]string{
		"process.roles=broker,controller", "node.id=1", "log.dirs=" + filepath.Join(o.Dir, "kafka"),
		"controller.quorum.voters=1@" + controller, "controller.listener.names=CONTROLLER",
		"listeners=" + strings.Join(o.Listeners, ",") + ",CONTROLLER://" + controller,
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
		"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=3",
	}, o.Settings...)
	if err := cmp.Or(err, os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600)); err != nil {
		return nil, err
	}
	format := []string{
		"-XX:TieredStopAtLevel=1", "-cp", o.Classpath, "kafka.tools.StorageTool", "format", "-t", clusterID, "-c", file,
	}
	for _, user := range o.Users {
		format = append(format, "--add-scram", user)
	}
	if out, err := exec.CommandContext(ctx, maven.Java21(), format...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("format Kafka's storage: %w\n%s", err, out)
	}
	p := &harness.Proc{
		Name: "kafka", Log: filepath.Join(o.Dir, "kafka.log"), Env: []string{"CLASSPATH=" + o.Classpath},
		Args: []string{maven.Java21(), "-Xmx1g", "-Djava.net.preferIPv4Stack=true", "-Dlog4j2.level=INFO", "kafka.Kafka", file},
	}
	if err := p.Start(); err != nil {
		return nil, err
	}
	if err := p.WaitLogged(ctx, "Kafka Server started"); err != nil {
		p.Kill()
		return nil, fmt.Errorf("%w\n%s", err, p.Tail(20))
	}
	return p, nil
}
