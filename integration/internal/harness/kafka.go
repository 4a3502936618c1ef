package harness

import (
	"fmt"
	"strings"
)

// kafkaPort is that of a broker's listener with a security protocol. The first broker has Kafka's usual one.
func kafkaPort(broker int, protocol string) int {
	return map[string]int{"PLAINTEXT": 9092, "SSL": 9093, "SASL_SSL": 9094, "SASL_PLAINTEXT": 9095}[protocol] + 10*broker
}

func (c *Cluster) openKafkaPorts(secure bool) {
	protocols := []string{"PLAINTEXT"}
	if secure {
		protocols = append(protocols, "SSL", "SASL_SSL", "SASL_PLAINTEXT")
	}
	for i, p := range c.Brokers {
		var listeners []string
		for _, protocol := range protocols {
			listeners = append(listeners, fmt.Sprintf("%s://:%d", protocol, kafkaPort(i, protocol)))
		}
		p.Args = withSets(p.Args, []string{"kafkaListeners=" + strings.Join(listeners, ",")})
	}
}

// KafkaBrokers names all brokers for Kafka's clients, given Options.KafkaPorts. All but PLAINTEXT are open only with credentials.
func (c *Cluster) KafkaBrokers(protocol string) string {
	var all []string
	for i := range c.Brokers {
		all = append(all, fmt.Sprintf("localhost:%d", kafkaPort(i, protocol)))
	}
	return strings.Join(all, ",")
}
