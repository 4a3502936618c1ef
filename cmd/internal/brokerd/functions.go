package brokerd

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"geminga/pkg/security/auth"
)

// openWorker makes the client that calls the worker of functions. A standalone needs the brokerClient settings only for that.
func (s *server) openWorker() (err error) {
	worker := &s.conf.Worker
	if worker.URL == "" {
		return nil
	}
	scheme, _, _ := strings.Cut(worker.URL, "://")
	credentials, err := auth.NewClient(s.conf.Authentication.ClientPlugin, s.conf.Authentication.ClientParameters)
	if err != nil {
		return err
	}
	if s.peerCerts == nil && scheme == "https" {
		s.peerCerts, err = s.openCerts("broker-client", s.filesWith(credentials))
		if err != nil {
			return fmt.Errorf("files of the brokerClient settings: %w", err)
		}
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.Proxy = nil
	if scheme == "https" {
		transport.DialTLSContext = s.peerCerts.Dialer(s.conf.TLS.Peer.Config())
	}
	worker.Client = &http.Client{
		Transport: credentials.WorkerTransport(transport),
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if len(via) > 5 || scheme == "https" && next.URL.Scheme != scheme {
				return errors.New("the workers redirect in a circle, or to an address without TLS")
			}
			return nil
		},
	}
	return nil
}
