package brokerd

import (
	"fmt"
	"net/http"

	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/console"
	"geminga/pkg/frontend/schemaregistry"
	"geminga/pkg/observe/health"
)

// openWebPorts opens the HTTP ports; the broker has opened those of the binary protocol.
func (s *server) openWebPorts(registry *schemaregistry.Handler) (err error) {
	for _, e := range s.conf.Binds {
		if !s.conf.ServesScheme(e.Url.Scheme) {
			s.log.Warn("a port of bindAddresses stays closed: its scheme is unknown or needs tlsCertificateFilePath", "entry", e.String())
		}
	}
	o := s.adminOptions()
	o.Mounts, o.WebSocket = append(o.Mounts, s.gateways.mounts()...), s.gateways.webSocket != nil
	o.Mounts = append(o.Mounts, admin.Mount{
		Path: schemaregistry.WebPath + "/", Handler: http.StripPrefix(schemaregistry.WebPath, registry),
	})
	if s.conf.Console {
		pages, err := console.New()
		if err != nil {
			return err
		}
		o.Mounts = append(o.Mounts, admin.Mount{Path: "/", Handler: pages}, admin.Mount{Path: console.FilesPath, Handler: pages})
	}
	s.http, err = s.openWebScheme(o, "http", "webServicePort")
	if err != nil || s.serverCerts == nil {
		return err
	}
	o.TLS, o.VerifyClient = s.portTLS(&s.conf.TLS.Web), s.serverCerts.VerifyClient
	s.https, err = s.openWebScheme(o, "https", "webServicePortTls")
	return err
}

// openWebScheme returns the main port of a scheme, or nil if that is closed.
func (s *server) openWebScheme(o admin.Options, scheme, setting string) (main *health.Server, err error) {
	o.Address = s.conf.MainAddress(scheme)
	if o.Address != "" {
		if main, err = admin.Open(o, s.guardWebPort); err != nil {
			return nil, fmt.Errorf("%s: %w", setting, err)
		}
		s.webPorts = append(s.webPorts, main)
	}
	for _, b := range s.conf.BindAddresses(scheme) {
		if b.Address == s.conf.MainAddress(scheme) {
			continue
		}
		o.Address, o.Listener = b.Address, b.Listener
		port, err := admin.Open(o, s.guardWebPort)
		if err != nil {
			return nil, fmt.Errorf("bindAddresses: %w", err)
		}
		s.webPorts = append(s.webPorts, port)
	}
	return main, nil
}

// portsForLog returns the main ports that are open, as attributes of a log line.
func (s *server) portsForLog() (args []any) {
	if url := s.broker.Self().ServiceURL; url != "" {
		args = append(args, "pulsar", url)
	}
	if s.http != nil {
		args = append(args, "http", s.http.Addr().String())
	}
	if url := s.broker.Self().TLSURL; url != "" {
		args = append(args, "pulsarTls", url)
	}
	if s.https != nil {
		args = append(args, "https", s.https.Addr().String())
	}
	for _, l := range s.conf.Kafka.Listeners {
		args = append(args, "kafka."+l.Name, s.kafka.Advertised(l.Name))
	}
	return args
}
