// Package realpulsar runs a standalone Apache Pulsar, which Maven fetches. It needs mvn, and Java 17; for Pulsar 5, Java 21.
package realpulsar

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
)

//go:embed pom4.xml pom5.xml standalone.conf
var files embed.FS

// AllowUnsafe does what Pulsar's own scripts do from Java 23 on, in a form that older Javas ignore. Without it Netty falls back to
// buffers that threads cannot share. The caches of a bookie share them, and then corrupt entries under load.
const AllowUnsafe = "-Dsun.misc.unsafe.memory.access=allow"

// Options say what to start.
type Options struct {
	Version string   // such as 4.2.4 or 5.0.1
	Cache   string   // directory for the classpaths
	Dir     string   // data and log go here
	Sets    []string // name=value, as in broker.conf

	Bookies   int      // in the same JVM; 0: one
	MemoryGiB int      // of heap, and as much of direct memory; 0: one
	Prefix    []string // goes before the command line
}

// Start returns a Pulsar that serves on free ports of 127.0.0.1, and its service URL. The caller kills it.
func Start(ctx context.Context, o Options) (*harness.Proc, string, error) {
	classpath, err := Fetch(ctx, o.Version, o.Cache)
	service, noService := harness.FreeAddr()
	web, noWeb := harness.FreeAddr()
	conf, noConf := files.ReadFile("standalone.conf")
	if err := errors.Join(err, noService, noWeb, noConf, os.MkdirAll(o.Dir, 0o755)); err != nil {
		return nil, "", err
	}
	port := func(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
	sets := append([]string{string(conf), "brokerServicePort=" + port(service), "webServicePort=" + port(web)}, o.Sets...)
	if err := os.WriteFile(filepath.Join(o.Dir, "standalone.conf"), []byte(strings.Join(sets, "\n")), 0o644); err != nil {
		return nil, "", err
	}
	memory := fmt.Sprint(max(o.MemoryGiB, 1), "g")
	args := []string{java(o.Version), "-Xms" + memory, "-Xmx" + memory, "-XX:MaxDirectMemorySize=" + memory, "-XX:+UseG1GC",
		"-Djava.net.preferIPv4Stack=true", AllowUnsafe,
		"-Dio.netty.tryReflectionSetAccessible=true", "-Dio.netty.leakDetectionLevel=disabled", "-Dlog4j2.level=INFO"}
	for _, opened := range []string{"java.base/java.io", "java.base/java.util.zip", "java.base/java.nio", "java.base/sun.net",
		"java.base/jdk.internal.misc",
		"java.base/jdk.internal.platform", "java.management/sun.management", "jdk.management/com.sun.management.internal"} {
		args = append(args, "--add-opens", opened+"=ALL-UNNAMED")
	}
	p := &harness.Proc{Name: "pulsar-" + o.Version, HTTP: web, Log: filepath.Join(o.Dir, "pulsar.log"),
		Env: []string{"CLASSPATH=" + classpath}, Args: append(slices.Concat(o.Prefix, args),
			"org.apache.pulsar.PulsarStandaloneStarter", "--config", filepath.Join(o.Dir, "standalone.conf"), "-a", "127.0.0.1", "-nfw",
			"-nss", "--num-bookies", strconv.Itoa(max(o.Bookies, 1)),
			"--metadata-dir", filepath.Join(o.Dir, "metadata"), "--bookkeeper-dir", filepath.Join(o.Dir, "bookkeeper"))}
	if err := p.Start(); err != nil {
		return nil, "", err
	}
	if err := WaitReady(ctx, p); err != nil {
		p.Kill()
		return nil, "", err
	}
	return p, "pulsar://" + service, nil
}

// WaitReady waits for the namespace public/default, which a standalone creates last.
func WaitReady(ctx context.Context, p *harness.Proc) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.HTTP+"/admin/v2/namespaces/public", nil)
	for err == nil {
		if answer, err := http.DefaultClient.Do(request); err == nil {
			text, _ := io.ReadAll(answer.Body)
			answer.Body.Close()
			if strings.Contains(string(text), "public/default") {
				return nil
			}
		}
		pause, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		if _, running := p.Exited(pause); running == nil || ctx.Err() != nil {
			err = fmt.Errorf("%s has ended, or is not ready in time:\n%s", p.Name, p.Tail(20))
		}
		cancel()
	}
	return err
}

// Fetch returns the classpath of a version.
func Fetch(ctx context.Context, version, cache string) (string, error) {
	major, _, _ := strings.Cut(version, ".")
	pom, err := files.ReadFile("pom" + major + ".xml")
	if err != nil {
		return "", fmt.Errorf("the version %q of Pulsar is neither 4.x nor 5.x", version)
	}
	return maven.Classpath(ctx, filepath.Join(cache, "pulsar-"+version), pom, "-Dpulsar.version="+version)
}

func java(version string) string {
	if strings.HasPrefix(version, "4.") {
		return "java"
	}
	return maven.Java21()
}
