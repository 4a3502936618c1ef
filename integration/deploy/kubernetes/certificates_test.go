package kubernetes

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"net"
	"time"
)

var certificateCRD = flag.String("certificate-crd", "", "the file of cert-manager's CustomResourceDefinition for Certificates")

// useCertManager moves the running cluster to certificates that are signed by its existing CAs, as the manual describes. The API
// server checks the Certificates against cert-manager's schema. In place of cert-manager's controller, the test writes the Secrets.
func useCertManager(c *cluster, _ *load) {
	if !*ownCluster || *certificateCRD == "" {
		c.Skip("needs the cluster of cluster.sh, and -certificate-crd")
	}
	c.kubectl("create", "--filename="+*certificateCRD)
	c.kubectl("wait", "--for=condition=Established", "crd/certificates.cert-manager.io")
	c.kubectl("create", "secret", "generic", "gossip", "--from-file="+c.dir+"/cluster/bookie/gossip.keys")
	c.run("helm", "upgrade", "geminga", chart, "--reuse-values",
		"--set=tls.secretName=issued-tls,tls.issuerRef.name=clients,tls.hosts={"+c.node+"},clusterTls.issuerRef.name=cluster",
		"--set=clusterTls.bookieSecretName=issued-bookie,clusterTls.brokerSecretName=issued-broker,clusterTls.gossipSecretName=gossip")
	var list struct {
		Items []struct{ Spec certificateSpec }
	}
	c.check(json.Unmarshal([]byte(c.kubectl("get", "certificates", "--output=json")), &list))
	for _, certificate := range list.Items {
		c.issue(&certificate.Spec)
	}
	c.settle()
	c.heldBy(3)
}

type certificateSpec struct {
	SecretName, CommonName string
	IssuerRef              struct{ Name string }
	DNSNames, Usages       []string
	IPAddresses            []net.IP
}

func (c *cluster) issue(spec *certificateSpec) {
	files := map[string][2]string{
		"clients": {"/clients/ca.pem", "/clients/ca.key"}, "cluster": {"/cluster/ca/1/ca.crt", "/cluster/ca/1/ca.key"},
	}[spec.IssuerRef.Name]
	ca, err := tls.LoadX509KeyPair(c.dir+files[0], c.dir+files[1])
	c.check(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: spec.CommonName}, DNSNames: spec.DNSNames, IPAddresses: spec.IPAddresses,
		NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 0, 90), KeyUsage: x509.KeyUsageDigitalSignature,
	}
	extended := map[string]x509.ExtKeyUsage{"server auth": x509.ExtKeyUsageServerAuth, "client auth": x509.ExtKeyUsageClientAuth}
	for _, name := range spec.Usages {
		if usage, ok := extended[name]; ok {
			template.ExtKeyUsage = append(template.ExtKeyUsage, usage)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c.check(err)
	signed, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	c.check(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	c.check(err)
	text := func(kind string, der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}) }
	data, err := json.Marshal(map[string][]byte{
		"tls.crt": text("CERTIFICATE", signed), "tls.key": text("PRIVATE KEY", private), "ca.crt": text("CERTIFICATE", ca.Leaf.Raw),
	})
	c.check(err)
	c.create(fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, type: kubernetes.io/tls, metadata: {name: %s}, data: %s}",
		spec.SecretName, data))
}
