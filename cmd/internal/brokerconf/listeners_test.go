package brokerconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestListeners(t *testing.T) {
	for value, want := range map[string]string{
		"": "map[]",
		"in:pulsar://a:1, out : pulsar://[::1]:2,":          "map[in:pulsar://a:1 out:pulsar://[::1]:2]",
		"in:pulsar+ssl://a:2,in:pulsar://a:1,in:http://a:3": "map[in:pulsar://a:1]",
		"pulsar://a:1":                    "is not name:",
		"in:a:1":                          "is not name:",
		"in:pulsar://a:1,in:pulsar://b:1": "has two",
	} {
		var parsed map[string]string
		err := listeners(&parsed, "pulsar")(value)
		if err == nil && fmt.Sprint(parsed) != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want %s", value, parsed, err, want)
		}
	}
}

func TestBindAddresses(t *testing.T) {
	for value, want := range map[string]string{
		"out:pulsar://0.0.0.0:1,out:http://[::1]:2":        "[{out 0.0.0.0:1}] [{out [::1]:2}]",
		"in:pulsar://10.0.0.1:6650,in:http://0.0.0.0:8080": "[{in 0.0.0.0:6650}] [{in 0.0.0.0:8080}]",
		"out:pulsar+ssl://0.0.0.0:1":                       "[] []",
		"out:pulsar://0.0.0.0":                             "needs a port",
		"out:pulsar://0.0.0.0:65536":                       "needs a port",
		"other:pulsar://0.0.0.0:1":                         `no pulsar:// address of the listener "other"`,
		"out:pulsar://0.0.0.0:1,in:http://0.0.0.0:1":       "named twice",
		"out:http://0.0.0.0:8080":                          "for the internal listener",
		"0.0.0.0:1":                                        "is not name:",
	} {
		c, _, _, _, err := Parse("test", []string{
			"--set", "advertisedListeners=out:pulsar://a:1,out:http://a:2", "--set", "internalListenerName=in", "--set",
			"bindAddresses=" + value,
		})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(c.PulsarOptions().BindAddresses, c.BindAddresses("http"))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", value, got, want)
		}
	}
}

func TestInternalListener(t *testing.T) {
	for name, want := range map[string]string{
		"": "pulsar://me:6650 http://me:8080", "unlisted": "pulsar://me:6650 http://me:8080",
		"a": "pulsar://a:1 http://a:2", "b": "pulsar://b:1 http://me:8080",
	} {
		c, _, _, _, err := Parse("test", []string{
			"--set", "advertisedListeners=a:pulsar://a:1,a:http://a:2,b:pulsar://b:1", "--set", "advertisedAddress=me", "--set",
			"internalListenerName=" + name,
		})
		if got := c.serviceURL() + " " + c.WebURL(); err != nil || got != want {
			t.Errorf("%q: %s, %v; want %s", name, got, err, want)
		}
	}
}

func TestListenersTakeVariables(t *testing.T) {
	for _, host := range []string{"192.0.2.7", ""} {
		t.Setenv("NODE_IP", host)
		var ofKafka []listenerEntry
		kafkaErr := kafkaAddresses(&ofKafka)("OUTSIDE://$(NODE_IP):30001")
		ofPulsar, pulsarErr := parseListeners("outside:pulsar://$(NODE_IP):30001")
		if (kafkaErr != nil) != (host == "") || (pulsarErr != nil) != (host == "") {
			t.Fatalf("with %q: %v, %v", host, kafkaErr, pulsarErr)
		}
		if host != "" && (ofKafka[0].Url.Hostname() != host || ofPulsar[0].Url.Hostname() != host) {
			t.Errorf("got %v and %v", ofKafka, ofPulsar)
		}
	}
}
