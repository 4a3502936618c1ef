package harness

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"geminga/pkg/security/certs"
)

// Secret returns the path of a file that deploy/secrets.sh makes. All bookies share cluster/bookie.
func (c *Cluster) Secret(name string) string { return filepath.Join(c.opts.Dir, "secrets", name) }

// MakeSecrets runs deploy/secrets.sh, which it looks for above the working directory.
func (c *Cluster) MakeSecrets() error {
	dir, err := os.Getwd()
	bin, binErr := filepath.Abs(c.opts.Bin)
	if err := errors.Join(err, binErr); err != nil {
		return err
	}
	const script = "deploy/secrets.sh"
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, script)); err == nil {
			break
		}
	}
	cmd := exec.Command(filepath.Join(dir, script), c.Secret(""), "localhost,127.0.0.1", "bookie=127.0.0.1")
	cmd.Env = environ([]string{"BIN=" + bin})
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return nil
}

func (c *Cluster) secureBookie(p *Proc) *Proc {
	if c.opts.Secure {
		dir := c.Secret("cluster/operator")
		p.Args = withSets(p.Args, []string{"clusterSecretsDirectory=" + c.Secret("cluster/bookie")})
		p.Client.Transport = operator{
			files: certs.Options{CertFile: dir + "/tls.crt", KeyFile: dir + "/tls.key", TrustFile: dir + "/ca.crt"},
		}
	}
	return p
}

// secureBroker turns the ports of the newest broker into TLS ports or, for anonymous clients, adds two.
func (c *Cluster) secureBroker(p *Proc) (_ *Proc, err error) {
	if !c.opts.Secure {
		return p, nil
	}
	url := &c.URLs[len(c.URLs)-1]
	addrs, sets := []string{*url, p.HTTP}, []string{"brokerServicePort=", "webServicePort="}
	if c.opts.anonymous {
		sets = []string{"anonymousUserRole=anonymous"}
		if addrs, err = freeAddrs(2); err != nil {
			return nil, err
		}
	} else {
		*url = strings.Replace(*url, "pulsar:", "pulsar+ssl:", 1)
	}
	p.Args = withSets(append(p.Args, "--conf", c.Secret("broker/broker.conf")),
		append(sets, "brokerServicePortTls="+port(addrs[0]), "webServicePortTls="+port(addrs[1])))
	token, err := os.ReadFile(c.Secret("clients/admin.token"))
	p.HTTP, p.Client.Transport = addrs[1], operator{
		certs.Options{TrustFile: c.Secret("clients/ca.pem")}, strings.TrimSpace(string(token)),
	}
	return p, err
}

// admitAnonymous makes clients without credentials admins of the tenant public, and of no other.
func (c *Cluster) admitAnonymous(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+c.Brokers[0].HTTP+"/admin/v2/tenants/public",
		strings.NewReader(`{"adminRoles":["anonymous"],"allowedClusters":["standalone"]}`))
	if err != nil {
		return err
	}
	resp, err := c.Brokers[0].Client.Do(req)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		return fmt.Errorf("POST %s: %s", req.URL, resp.Status)
	}
	return nil
}

// operator sends each request by https, with the credentials that are in the files at that moment.
type operator struct {
	files certs.Options
	token string
}

func (o operator) RoundTrip(r *http.Request) (*http.Response, error) {
	source, err := certs.Open(o.files)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	r = r.Clone(r.Context())
	r.URL.Scheme = "https"
	if o.token != "" {
		r.Header.Set("Authorization", "Bearer "+o.token)
	}
	return (&http.Transport{DialTLSContext: source.Dialer(nil), DisableKeepAlives: true}).RoundTrip(r)
}

// SecureClient calls a broker's HTTP port by https, with a token.
func SecureClient(trustFile, token string) http.Client {
	return http.Client{Transport: operator{certs.Options{TrustFile: trustFile}, token}}
}
