package brokerconf

import (
	"cmp"
	"fmt"
	"strconv"

	"geminga/cmd/internal/settings"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/schemas/schemabridge"
)

// registrySettings are those of the port for Confluent's Schema Registry API.
type registrySettings struct {
	port   int
	closed bool
	secure *bool // nil: as the admin API
}

func (r *registrySettings) register(s *settings.Set) {
	s.Func("schemaRegistryPort", "", "port of the schema registry for Kafka's clients, usually 8081; set it on all brokers or none",
		optionalPort(&r.port, &r.closed, 0))
	s.Func("schemaRegistryTlsEnabled", "", "that port speaks https; empty: if webServicePortTls is set", func(v string) error {
		r.secure = nil
		if v == "" {
			return nil
		}
		on, err := strconv.ParseBool(v)
		if err != nil {
			return fmt.Errorf("%q is neither true, false nor empty", v)
		}
		r.secure = &on
		return nil
	})
}

// SchemaRegistryAddress is empty if the port is closed.
func (c *Config) SchemaRegistryAddress() (address string, secure bool) {
	if c.registry.closed {
		return "", false
	}
	return c.Address(c.registry.port), *cmp.Or(c.registry.secure, new(!c.TLS.noWebPort))
}

func (c *Config) checkSchemaRegistry() error {
	if _, secure := c.SchemaRegistryAddress(); secure && !c.ServesTLS() {
		return fmt.Errorf("%w: schemaRegistryTlsEnabled=true needs the broker's certificate: set brokerServicePortTls or "+
			"webServicePortTls with their files", settings.ErrBadSetting)
	}
	return nil
}

func (c *Config) bridgeOptions() schemabridge.Options {
	namespace, _ := naming.ParseNamespaceName(c.Kafka.tenant + "/" + c.Kafka.namespace) // KafkaOptions checks it
	return schemabridge.Options{Enabled: !c.registry.closed, Namespace: namespace}
}
