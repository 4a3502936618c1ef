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
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"geminga/integration/internal/harness"
)

//go:embed pom4.xml pom5.xml standalone.conf
var files embed.FS

// Options say what to start.
type Options struct {
	Version string   // such as 4.2.4 or 5.0.1
	Cache   string   // directory for the classpaths
	Dir     string   // data and log go here
	Sets    []string // name=value, as in broker.conf
}

// Start returns a Pulsar that serves on free ports of 127.0.0.1, and its service URL. The caller kills it.
func Start(ctx context.Context, o Options) (*harness.Proc, string, error) {
	classpath, err := fetch(ctx, o.Version, o.Cache)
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
	args := []string{java(o.Version), "-Xms1g", "-Xmx1g", "-XX:MaxDirectMemorySize=1g", "-XX:+UseG1GC", "-Djava.net.preferIPv4Stack=true",
		"-Dio.netty.tryReflectionSetAccessible=true", "-Dio.netty.leakDetectionLevel=disabled", "-Dlog4j2.level=INFO"}
	for _, opened := range []string{"java.base/java.io", "java.base/java.util.zip", "java.base/java.nio", "java.base/sun.net", "java.base/jdk.internal.misc",
		"java.base/jdk.internal.platform", "java.management/sun.management", "jdk.management/com.sun.management.internal"} {
		args = append(args, "--add-opens", opened+"=ALL-UNNAMED")
	}
	p := &harness.Proc{Name: "pulsar-" + o.Version, HTTP: web, Log: filepath.Join(o.Dir, "pulsar.log"), Env: []string{"CLASSPATH=" + classpath}, Args: append(args,
		"org.apache.pulsar.PulsarStandaloneStarter", "--config", filepath.Join(o.Dir, "standalone.conf"), "-a", "127.0.0.1", "-nfw", "-nss",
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
			if answer.Body.Close(); strings.Contains(string(text), "public/default") {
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

func fetch(ctx context.Context, version, cache string) (string, error) {
	major, _, _ := strings.Cut(version, ".")
	pom, err := files.ReadFile("pom" + major + ".xml")
	if err != nil {
		return "", fmt.Errorf("the version %q of Pulsar is neither 4.x nor 5.x", version)
	}
	dir, err := filepath.Abs(filepath.Join(cache, "pulsar-"+version))
	if err != nil {
		return "", err
	}
	listed := filepath.Join(dir, "classpath")
	if _, err := os.Stat(listed); err != nil {
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "pom.xml"), pom, 0o644)); err != nil {
			return "", err
		}
		mvn := exec.CommandContext(ctx, "mvn", "--batch-mode", "--quiet", "--file", filepath.Join(dir, "pom.xml"), "-Dpulsar.version="+version,
			"-Dmdep.outputFile="+listed, "dependency:build-classpath")
		if out, err := mvn.CombinedOutput(); err != nil {
			return "", fmt.Errorf("fetch Pulsar %s with Maven: %w\n%s", version, err, out)
		}
	}
	classpath, err := os.ReadFile(listed)
	return string(classpath), err
}

// java returns the one on the PATH. For Pulsar 5 it prefers one of 21 or later where Linux distributions install theirs.
func java(version string) string {
	releases, _ := filepath.Glob("/usr/lib/jvm/*/release")
	for _, release := range releases {
		text, _ := os.ReadFile(release)
		if m := regexp.MustCompile(`JAVA_VERSION="(\d+)`).FindSubmatch(text); m != nil && !strings.HasPrefix(version, "4.") {
			if major, _ := strconv.Atoi(string(m[1])); major >= 21 {
				return filepath.Join(filepath.Dir(release), "bin", "java")
			}
		}
	}
	return "java"
}
