package daemon

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"time"

	"geminga/cmd/internal/version"
	"geminga/pkg/observe/telemetry"
	"geminga/pkg/security/mtls"
	"geminga/pkg/sys/selfreport"
)

// NewReport fills in what is the same for both daemons. settings have their secrets masked.
func NewReport(tele *telemetry.Telemetry, settings map[string]string, details bool) *selfreport.Daemon {
	d := &selfreport.Daemon{
		Version: version.ThisBuild().Version, Clock: time.Now(), Settings: map[string]string{},
		Platform: fmt.Sprintf("%s %s/%s, %d CPUs", runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU()),
	}
	d.Machine, _ = os.Hostname() // it may stay unknown
	for name, value := range settings {
		// A report goes to strangers, so it also leaves out what only may be secret: a key given inline, or a URL with a user.
		if strings.HasPrefix(value, "data:") || strings.Contains(value, "://") && strings.Contains(value, "@") {
			value = "*****"
		}
		d.Settings[name] = value
	}
	if details {
		var stacks strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // this form has no values of arguments
		page := &pageInMemory{header: http.Header{}}
		tele.Handler().ServeHTTP(page, &http.Request{Method: http.MethodGet, URL: &url.URL{Path: "/metrics"}, Header: http.Header{}})
		d.Goroutines, d.Metrics = stacks.String(), page.String()
	}
	return d
}

type pageInMemory struct {
	strings.Builder
	header http.Header
}

func (p *pageInMemory) Header() http.Header { return p.header }
func (p *pageInMemory) WriteHeader(int)     {}

// Describe adds the security of the links to a report. endpoint is the result of Open, and secretKey is gossipSecretKey.
func (l *Links) Describe(d *selfreport.Daemon, endpoint *mtls.Endpoint, secretKey string) {
	d.ClusterTLS = l.TLS() && l.phase == phaseRequire
	d.GossipEncrypted = secretKey != "" || l.Keyring().File != "" && l.phase == phaseRequire
	d.Certificates = append(d.Certificates, endpoint.Source().Describe()...)
}
