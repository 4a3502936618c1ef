package brokerconf

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"slices"

	"geminga/cmd/internal/settings"
)

// TLSAlgorithms are a pair of settings that list TLS versions and cipher suites by Java's names.
type TLSAlgorithms struct {
	prefix             string
	protocols, ciphers []string

	// What parse makes of them.
	no12, no13 bool
	suites     []uint16
	warnings   []string
}

func (a *TLSAlgorithms) register(s *settings.Set, prefix, use string) {
	a.prefix = prefix
	s.List(&a.protocols, prefix+"Protocols", "", "TLS versions of "+use+"; empty: TLSv1.3,TLSv1.2")
	s.List(&a.ciphers, prefix+"Ciphers", "",
		"TLS 1.2 cipher suites of "+use+", such as TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384; empty: Go's defaults")
}

func (a *TLSAlgorithms) parse() error {
	a.suites, a.warnings = nil, nil
	if err := cmp.Or(a.parseProtocols(), a.parseCiphers()); err != nil {
		return err
	}
	if a.no12 && a.no13 {
		return fmt.Errorf("%[1]sProtocols and %[1]sCiphers allow neither TLSv1.2 nor TLSv1.3", a.prefix)
	}
	return nil
}

func (a *TLSAlgorithms) parseProtocols() error {
	a.no12, a.no13 = len(a.protocols) > 0, len(a.protocols) > 0
	for _, name := range a.protocols {
		switch name {
		case "TLSv1.2":
			a.no12 = false
		case "TLSv1.3":
			a.no13 = false
		case "TLSv1", "TLSv1.1", "SSLv3", "SSLv2Hello":
			a.warnings = append(a.warnings, fmt.Sprintf("%sProtocols: %s is insecure and stays off", a.prefix, name))
		default:
			return fmt.Errorf("%sProtocols: %q is neither TLSv1.2 nor TLSv1.3", a.prefix, name)
		}
	}
	return nil
}

func (a *TLSAlgorithms) parseCiphers() error {
	if len(a.ciphers) == 0 {
		return nil
	}
	unknown := slices.Clone(a.ciphers)
	var unlisted13 []string
	for _, suite := range tls.CipherSuites() {
		unknown = slices.DeleteFunc(unknown, func(name string) bool { return name == suite.Name })
		switch listed, of13 := slices.Contains(a.ciphers, suite.Name), slices.Contains(suite.SupportedVersions, tls.VersionTLS13); {
		case listed && !of13:
			a.suites = append(a.suites, suite.ID)
		case !listed && of13:
			unlisted13 = append(unlisted13, suite.Name)
		}
	}
	if len(unknown) == len(a.ciphers) {
		return fmt.Errorf("%sCiphers: none of %q is supported; TLS_ECDHE_ suites with AES-GCM or ChaCha20 are", a.prefix, unknown)
	}
	if len(unknown) > 0 {
		a.warnings = append(a.warnings, fmt.Sprintf("%sCiphers: %v are not supported and stay off", a.prefix, unknown))
	}
	if len(unlisted13) > 0 && !a.no13 {
		a.warnings = append(a.warnings, fmt.Sprintf(
			"%[1]sCiphers cannot restrict TLS 1.3, which may use %[2]v; %[1]sProtocols=TLSv1.2 rules them out", a.prefix, unlisted13))
	}
	a.no12 = a.no12 || len(a.suites) == 0
	return nil
}

// Config returns a TLS configuration that has only these versions and cipher suites.
func (a *TLSAlgorithms) Config() *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12, CipherSuites: a.suites}
	if a.no12 {
		c.MinVersion = tls.VersionTLS13
	}
	if a.no13 {
		c.MaxVersion = tls.VersionTLS12
	}
	return c
}
