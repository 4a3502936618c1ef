package bookied

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"testing"
)

// Every setting changes what it is for: the options of the bookie, or, for those listed, what the command reads itself.
func TestSettingsArrive(t *testing.T) {
	ofCommand := []string{
		"gossipJoin", "gossipPort", "gossipSecretKey", "httpServerPort", "logFormat", "logLevel", "pprofEnabled",
		"shutdownTimeoutSeconds",
		"clusterSecretsDirectory", "clusterSecurityPhase", "gossipKeyringFile", "authenticateMetricsEndpoint",
		"tlsCertificatePath", "tlsKeyStore",
		"tlsTrustStore", "tlsCertFilesRefreshDurationSeconds", "tlsClientAuthentication", "tlsProviderFactoryClass",
		"adaptiveProcessorsEnabled",
		"shutdownQuorumWaitSeconds", "lostDirectoryReplacementEnabled", "firstStartWitnesses", "kubernetesPodName",
		"kubernetesNodeName", "kubernetesRackLabel",
	}
	t.Setenv("GEMINGA_advertisedAddress", "127.0.0.8")
	t.Setenv("GEMINGA_shutdownQuorumWaitSeconds", "60")
	t.Setenv("GEMINGA_clusterSecretsDirectory", "secrets") // one file alone is refused
	before, set, _, _, err := parseConfig("test", nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, def := range set.Values() {
		value := another(def)
		switch name {
		case "advertisedAddress":
			value = "127.0.0.9"
		case "clusterSecurityPhase":
			value = "send"
		case "kubernetesPodName":
			value = "bookie-1"
		case "logFormat":
			value = "json"
		}
		c, _, _, _, err := parseConfig("test", []string{"--set", name + "=" + value})
		if err != nil {
			t.Error(err)
			continue
		}
		arrived := !reflect.DeepEqual(before.bookieOptions("d"), c.bookieOptions("d"))
		if slices.Contains(ofCommand, name) {
			arrived = !reflect.DeepEqual(before, c)
		}
		if !arrived {
			t.Errorf("%s=%s changes nothing (default %q)", name, value, def)
		}
	}
}

// another is a value that most settings with this default take.
func another(def string) string {
	if n, err := strconv.ParseInt(def, 10, 64); err == nil {
		if half := max(n, 0)/2 + 3; half != n {
			return fmt.Sprint(half)
		}
		return fmt.Sprint(n + 1)
	}
	switch def {
	case "true":
		return "false"
	case "false":
		return "true"
	case "info":
		return "debug"
	}
	return "127.0.0.9:1"
}
