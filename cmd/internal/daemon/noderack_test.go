package daemon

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

	"geminga/cmd/internal/settings"
)

func TestRackComesFromTheNode(t *testing.T) {
	var refusals atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case refusals.Add(-1) >= 0 || r.Header.Get("Authorization") != "Bearer t":
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/api/v1/nodes/n1":
			fmt.Fprint(w, `{"metadata":{"labels":{"topology.kubernetes.io/zone":"east","row":"7"}}}`)
		default:
			fmt.Fprint(w, `{"metadata":{}}`)
		}
	}))
	defer server.Close()
	api := Kubernetes{Server: server.Listener.Addr().String(), Account: t.TempDir()}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string]string{"token": "t\n", "namespace": "ns", "ca.crt": string(ca)} {
		os.WriteFile(filepath.Join(api.Account, name), []byte(content), 0o600)
	}
	for _, c := range []struct {
		sets     string
		refusals int32
		want     string
	}{
		{"", 0, ""},
		{"kubernetesNodeName=n1", 0, "east"},
		{"kubernetesNodeName=n1", KubernetesAttempts - 1, "east"},
		{"kubernetesNodeName=n1", KubernetesAttempts, ""},
		{"kubernetesNodeName=n1 kubernetesRackLabel=row", 0, "7"},
		{"kubernetesNodeName=n1 rack=mine", 0, "mine"},
		{"kubernetesNodeName=unlabelled", 0, ""},
	} {
		var n NodeRack
		var rack string
		s := settings.New()
		n.Register(s)
		s.String(&rack, "rack", "", "")
		if _, err := s.Load(settings.Sources{Sets: strings.Fields(c.sets)}); err != nil {
			t.Fatal(err)
		}
		refusals.Store(c.refusals)
		n.Fill(t.Context(), api, s, slog.New(slog.DiscardHandler))
		if rack != c.want || s.Values()["rack"] != c.want {
			t.Errorf("%+v: the rack is %q", c, rack)
		}
	}
}
