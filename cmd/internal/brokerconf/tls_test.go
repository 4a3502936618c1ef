package brokerconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestTLSSettings(t *testing.T) {
	const on = "tlsCertificateFilePath=c tlsKeyFilePath=k brokerServicePortTls=1 "
	for settings, want := range map[string]string{
		"brokerServicePort= webServicePort= tlsCiphers=x": "localhost:6650|pulsar://localhost:6650||http://localhost:8080||",
		on +
			"webServicePort=": "localhost:6650|pulsar://localhost:6650|pulsar+ssl://localhost:1|http://localhost:8080||",
		on +
			"webServicePortTls=2 brokerServicePort= webServicePort=": "localhost:1||pulsar+ssl://localhost:1||https://localhost:2|",
		on + "advertisedListeners=a:pulsar+ssl://a:3 internalListenerName=a": "|pulsar+ssl://a:3|",
		on + "bindAddresses=a:https://0.0.0.0:3":                             "no https:// address",
		"webServicePortTls=1":                                                "needs tlsCertificateFilePath",
		"webServicePortTls=65536":                                            "0..65535",
		"tlsEnabled=true":                                                    "needs brokerServicePortTls",
		"tlsRequireTrustedClientCertOnConnect=true":                          "needs brokerServicePortTls",
		on + "tlsRequireTrustedClientCertOnConnect=true":                     "needs tlsTrustCertsFilePath",
		on + "brokerClientTlsEnabled=true":                                   "has no effect",
		on + "tlsProtocols=TLSv1.3":                                          "versions 304..0 []",
		on + "tlsProtocols=TLSv1.1,TLSv1.2":                                  "versions 303..303 [] [tlsProtocols: TLSv1.1 is insecure",
		on + "webServiceTlsProtocols=TLSv1":                                  "allow neither",
		on + "tlsProtocols=1.3":                                              `"1.3" is neither`,
		on + "tlsCiphers=TLS_RSA_WITH_RC4_128_SHA":                           "none of",
		on + "tlsCiphers=TLS_AES_256_GCM_SHA384":                             "versions 304..0 [] [tlsCiphers cannot restrict",
		on + "tlsCiphers=x,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384":            "versions 303..0 [c030] [tlsCiphers: [x] are not",
	} {
		c, _, err := parseFile(t, strings.ReplaceAll(settings, " ", "\n"))
		got := fmt.Sprint(err)
		a := c.TLS.Binary.Config()
		if err == nil {
			got = fmt.Sprintf("%s|%s|%s|%s|%s|versions %x..%x %x %v", c.BrokerID(), c.serviceURL(), c.InternalURL("pulsar+ssl"),
				c.WebURL(), c.InternalURL("https"), a.MinVersion, a.MaxVersion, a.CipherSuites, c.TLSWarnings())
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", settings, got, want)
		}
	}
}
