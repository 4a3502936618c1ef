package brokerd

import (
	"fmt"

	"geminga/cmd/internal/version"
	"geminga/pkg/frontend/schemaregistry"
	"geminga/pkg/observe/health"
)

func (s *server) newSchemaRegistry() (*schemaregistry.Handler, error) {
	return schemaregistry.New(schemaregistry.Options{
		Bridge: s.broker.Catalog.Schemas.Bridge, Authenticator: s.authenticator, Authorizer: s.broker.Catalog.Authorizer,
		Origins: s.origins, Logger: s.log, Audit: s.broker.Audit, MeterProvider: s.tele.MeterProvider(),
		ClusterID: s.kafkaClusterID, Version: version.ThisBuild().Version, Commit: version.ThisBuild().Commit,
	})
}

// openSchemaRegistry opens schemaRegistryPort, if that is set.
func (s *server) openSchemaRegistry(h *schemaregistry.Handler) error {
	address, secure := s.conf.SchemaRegistryAddress()
	if address == "" {
		return nil
	}
	o := health.Options{Address: address, Network: s.host.Network, Logger: s.log}
	if secure {
		o.TLS, o.VerifyClient = s.portTLS(&s.conf.TLS.Web), s.serverCerts.VerifyClient
	}
	port, err := health.Serve(o, h, nil)
	if err != nil {
		return fmt.Errorf("schemaRegistryPort: %w", err)
	}
	s.webPorts = append(s.webPorts, port)
	s.log.Info("the schema registry listens", "address", port.Addr().String(), "tls", secure)
	return nil
}
