package peers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"geminga/integration/internal/harness"
)

const natsVersion = "2.15.3"

// JetStream is built with Go.
func JetStream() *Peer {
	return &Peer{Version: natsVersion, About: "Each server has sync_interval: always.", Fetch: buildNATS, start: startJetStream}
}

func buildNATS(ctx context.Context, cache string) (string, error) {
	dir, err := filepath.Abs(filepath.Join(cache, "nats-"+natsVersion))
	if err != nil {
		return "", err
	}
	program := filepath.Join(dir, "nats-server")
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	install := exec.CommandContext(ctx, "go", "install", "-trimpath", "github.com/nats-io/nats-server/v2@v"+natsVersion)
	install.Env = append(os.Environ(), "GOBIN="+dir, "CGO_ENABLED=0")
	if out, err := install.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build nats-server: %w\n%s", err, out)
	}
	return program, nil
}

func startJetStream(ctx context.Context, r *Running) error {
	program, err := buildNATS(ctx, r.options.Cache)
	if err != nil {
		return err
	}
	outer, inner, err := r.addresses()
	if err != nil {
		return err
	}
	var servers []*harness.Proc
	ready := "Server is ready"
	for i := range outer {
		name := fmt.Sprint("nats-", i)
		data := filepath.Join(r.dir, name)
		settings := fmt.Sprintf("server_name: %s\nlisten: %q\nmax_payload: 5MB\njetstream { store_dir: %q, sync_interval: always }\n",
			name, outer[i], data)
		if len(outer) > 1 {
			settings += fmt.Sprintf("cluster { name: perf, listen: %q, routes: [\"nats://%s\"] }\n", inner[i],
				strings.Join(inner, `", "nats://`))
			ready = "metadata leader"
		}
		if err := os.WriteFile(data+".conf", []byte(settings), 0o644); err != nil {
			return err
		}
		servers = append(servers, &harness.Proc{Name: name, Log: data + ".log", Args: []string{program, "--config", data + ".conf"}})
	}
	r.Address.URL = "nats://" + strings.Join(outer, ",")
	return r.run(ctx, servers, ready)
}
