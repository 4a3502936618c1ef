package bookied

import (
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"geminga/cmd/internal/daemon"
)

func TestAPodTellsScalingFromARestart(t *testing.T) {
	type answer struct {
		status, replicas int
		away             bool
	}
	var next atomic.Pointer[answer]
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/apis/apps/v1/namespaces/ns/statefulsets/my-bookie/scale" || r.Header.Get("Authorization") != "Bearer t" {
			t.Errorf("asked for %s with %v", r.URL, r.Header)
		}
		w.WriteHeader(next.Load().status)
		fmt.Fprintf(w, `{"spec":{"replicas":%d},"status":{"replicas":9}}`, next.Load().replicas)
	}))
	defer server.Close()
	api := daemon.Kubernetes{Server: server.Listener.Addr().String(), Account: t.TempDir()}
	c := scaleCheck{api: api, log: slog.New(slog.DiscardHandler)}
	c.pod.parse("my-bookie-3")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string]string{"token": "t\n", "namespace": "ns", "ca.crt": string(ca)} {
		os.WriteFile(filepath.Join(api.Account, name), []byte(content), 0o600)
	}
	for i, a := range []answer{
		{500, 3, false}, {200, 4, false}, {200, 3, true}, {500, 4, true}, {401, 4, true}, {200, 0, false},
		{200, 1, true}, {404, 3, false}, {200, 3, true}, {403, 3, false},
	} {
		next.Store(&a)
		if got := c.scaledAway(t.Context()); got != a.away {
			t.Errorf("answer %d, %+v: got %t", i, a, got)
		}
	}
}

func TestLifecycleSettingsAreChecked(t *testing.T) {
	for setting, reason := range map[string]string{
		"kubernetesPodName=bookie":             "a hyphen and a number",
		"kubernetesPodName=7":                  "a hyphen and a number",
		"kubernetesPodName=bookie-0":           "needs shutdownQuorumWaitSeconds",
		"firstStartWitnesses=host":             "not host:port",
		"lostDirectoryReplacementEnabled=true": "needs advertisedAddress",
	} {
		if _, _, _, _, err := parseConfig("test", []string{"--set", setting}); !strings.Contains(fmt.Sprint(err), reason) {
			t.Errorf("%s: %v", setting, err)
		}
	}
}
