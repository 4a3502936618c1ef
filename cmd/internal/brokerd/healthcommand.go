package brokerd

import (
	"context"
	"crypto/tls"

	"geminga/cmd/internal/brokerconf"
	"geminga/cmd/internal/daemon"
	"geminga/pkg/security/certs"
)

// healthCommand reads the same settings as run, to find the HTTP port.
func healthCommand(ctx context.Context, args []string) error {
	conf, _, _, _, err := brokerconf.Parse("brokerd health", args)
	if err != nil {
		return err
	}
	if port, open := conf.MainPort("http"); open {
		return daemon.AskReady(ctx, conf.Bind, port)
	}
	// The certificate need not name a local address, and neither question nor answer is secret.
	config := &tls.Config{InsecureSkipVerify: true}
	if conf.TLS.RequireCert {
		files := conf.TLS.Client.Options()
		if files.CertFile == "" {
			files = conf.TLS.Server.Options()
		}
		source, err := certs.Open(files)
		if err != nil {
			return err
		}
		defer source.Close()
		config.Certificates = []tls.Certificate{*source.Certificate()}
	}
	return daemon.AskReadyTLS(ctx, conf.Bind, conf.TLS.WebPort, config)
}
