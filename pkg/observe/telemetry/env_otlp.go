package telemetry

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/url"
	"os"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"geminga/pkg/sys/textfile"
)

// readOTLP returns the protocol.
func (e *environment) readOTLP(s signal) string {
	// The exporters parse the general variables even where they are overridden. What is decided here is hidden from them.
	for _, prefix := range []string{otlpPrefix, s.prefix()} {
		for _, suffix := range []string{"ENDPOINT", "INSECURE", "PROTOCOL", "CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"} {
			e.respelled[prefix+suffix] = ""
		}
		e.checkHeaders(prefix + "HEADERS")
		e.checkNumber(prefix + "TIMEOUT")
		e.choice(prefix+"COMPRESSION", "none", "gzip")
	}
	if s == metrics {
		e.choice(s.prefix()+"TEMPORALITY_PREFERENCE", "cumulative", "delta", "lowmemory")
	}
	name := s.variable("PROTOCOL")
	protocol := e.choice(name, byHTTP, byGRPC, byJSON)
	if protocol == byJSON && s != traces {
		e.warn("%s: only traces are sent as %s; metrics and logs are sent as %s", name, byJSON, byHTTP)
		protocol = byHTTP
	}
	e.respelled[name] = protocol
	plain := e.readEndpoint(s, protocol)
	e.respelled[s.prefix()+"INSECURE"] = strconv.FormatBool(plain)
	config := e.readCertificates(s)
	if !plain || protocol == byGRPC { // the HTTP exporters refuse certificates that they do not need
		e.tls[s] = config
	}
	return protocol
}

// readEndpoint reports whether s is sent without TLS. The scheme decides that, and INSECURE only where there is none.
// No fault repeats the value, which may hold a password.
func (e *environment) readEndpoint(s signal, protocol string) (plain bool) {
	name, insecureName := s.variable("ENDPOINT"), s.variable("INSECURE")
	endpoint, insecure := getenv(name), e.boolean(insecureName)
	switch {
	case endpoint == "":
		return insecure
	case protocol != byGRPC || strings.Contains(endpoint, "/"):
	case insecure:
		endpoint = "http://" + endpoint
	default:
		endpoint = "https://" + endpoint
	}
	switch u, err := url.Parse(endpoint); {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "":
		e.fail("%s is not a URL such as http://collector:4318 or https://collector:4318; only grpc also takes host:port", name)
	case u.User != nil, u.RawQuery != "":
		e.fail("%s has a user or a query, which would not be sent: put credentials into %sHEADERS", name, otlpPrefix)
	default:
		e.respelled[name], plain = u.String(), u.Scheme == "http"
		if plain != insecure && getenv(insecureName) != "" {
			e.warn("%s has no effect: the scheme of %s decides, which is %s", insecureName, name, u.Scheme)
		}
	}
	return plain
}

func (e *environment) checkHeaders(name string) {
	var pairs []string
	for i, pair := range strings.Split(getenv(name), ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		key, encoded, found := strings.Cut(pair, "=")
		value, err := url.PathUnescape(encoded)
		if !found || err != nil || !httpguts.ValidHeaderFieldName(strings.TrimSpace(key)) || !httpguts.ValidHeaderFieldValue(value) {
			e.fail("%s: item %d is not name=value with a percent-encoded value", name, i+1)
		}
		pairs = append(pairs, strings.TrimSpace(key)+"="+strings.TrimSpace(encoded))
		e.secrets = append(e.secrets, strings.Fields(value)...) // a token may be echoed without its "Bearer"
	}
	e.respelled[name] = strings.Join(pairs, ",")
}

// readCertificates returns nil if the variables name none for s.
func (e *environment) readCertificates(s signal) *tls.Config {
	trust, cert, key := s.variable("CERTIFICATE"), s.variable("CLIENT_CERTIFICATE"), s.variable("CLIENT_KEY")
	if getenv(trust)+getenv(cert)+getenv(key) == "" {
		return nil
	}
	config := &tls.Config{}
	if getenv(trust) != "" {
		config.RootCAs = x509.NewCertPool()
		if pem, err := os.ReadFile(getenv(trust)); err != nil {
			e.fail("%s: %v", trust, err)
		} else if !config.RootCAs.AppendCertsFromPEM(textfile.Clean(pem)) {
			e.fail("%s: %s holds no certificate in PEM", trust, getenv(trust))
		}
	}
	if getenv(cert)+getenv(key) != "" {
		pair, err := readPair(getenv(cert), getenv(key))
		if err != nil {
			e.fail("%s and %s must name the PEM files of a pair: %v", cert, key, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

func readPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, certErr := os.ReadFile(certFile)
	key, keyErr := os.ReadFile(keyFile)
	if path, ok := errors.AsType[*os.PathError](errors.Join(certErr, keyErr)); ok {
		return tls.Certificate{}, path.Err // the "path" may be the key itself
	}
	return tls.X509KeyPair(textfile.Clean(cert), textfile.Clean(key))
}
