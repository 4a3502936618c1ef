package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"geminga/pkg/sys/jobs"
	"geminga/pkg/sys/selfreport"
)

const dialTimeout = 5 * time.Second

// dialAll returns why addresses do not work. It sends no request to any of them.
func dialAll(ctx context.Context, brokers []selfreport.Answer, config *tls.Config) map[selfreport.Address]error {
	var all []selfreport.Address
	for _, b := range brokers {
		all = append(all, b.Clients.Advertised...)
	}
	errs := make([]error, len(all))
	jobs.All(len(all), func(i int) { errs[i] = dial(ctx, all[i], config) })
	byAddress := map[selfreport.Address]error{}
	for i, a := range all {
		byAddress[a] = errs[i]
	}
	return byAddress
}

// dial passes a handshake that fails for lack of a CA or of a client's certificate, since clients may have other files.
func dial(ctx context.Context, a selfreport.Address, config *tls.Config) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", a.HostPort)
	if err != nil {
		return cmp.Or(errors.Unwrap(err), err) // without the address
	}
	defer conn.Close()
	if !a.TLS {
		return nil
	}
	config = cmp.Or(config, &tls.Config{}).Clone()
	config.ServerName, _, _ = net.SplitHostPort(a.HostPort)
	err = tls.Client(conn, config).HandshakeContext(ctx)
	_, unknownCA := errors.AsType[x509.UnknownAuthorityError](err)
	if op, ok := errors.AsType[*net.OpError](err); unknownCA || ok && op.Op == "remote error" {
		return nil
	}
	return err
}

// listener is the addresses of all brokers for one kind of client, by the broker's name.
type listener map[string]selfreport.Address

func listenersOf(brokers []selfreport.Answer, protocol string) map[string]listener {
	all := map[string]listener{}
	for _, b := range brokers {
		for _, a := range b.Clients.Advertised {
			if a.Protocol != protocol {
				continue
			}
			title := protocol + "'s default listener"
			if a.Listener != "" {
				title = protocol + "'s listener " + a.Listener
			}
			if a.TLS {
				title += " with TLS"
			}
			if all[title] == nil {
				all[title] = listener{}
			}
			all[title][b.Name] = a
		}
	}
	return all
}

var addressSettingsTable = map[string]string{
	selfreport.Pulsar: "advertisedAddress or advertisedListeners", selfreport.Kafka: "kafkaAdvertisedListeners",
}

// checkAddresses takes a listener of which nothing can be reached for that of another network, if another one works.
func checkAddresses(f *facts, found *findings) {
	for _, protocol := range []string{selfreport.Pulsar, selfreport.Kafka} {
		all := listenersOf(f.brokers(), protocol)
		titles := slices.Sorted(maps.Keys(all))
		oneWorks := slices.ContainsFunc(titles, func(title string) bool { return len(all[title].failures(f)) < len(all[title]) })
		for _, title := range titles {
			l := all[title]
			l.checkComplete(f, title, found)
			if failures := l.failures(f); len(failures) > 0 && (!oneWorks || len(failures) < len(l) || l.hasBadCertificate(f)) {
				found.add(title+" sends clients to addresses that do not work from this machine.",
					"Correct "+addressSettingsTable[protocol]+", the firewall or the certificate: docs/operating/listeners.md.", failures...)
			}
		}
	}
}

func (l listener) failures(f *facts) (all []string) {
	for _, broker := range slices.Sorted(maps.Keys(l)) {
		if err := f.unreachable[l[broker]]; err != nil {
			all = append(all, fmt.Sprintf("%s (%v)", l[broker].HostPort, err))
		}
	}
	return all
}

func (l listener) hasBadCertificate(f *facts) bool {
	for _, a := range l {
		if _, bad := errors.AsType[*tls.CertificateVerificationError](f.unreachable[a]); bad {
			return true
		}
	}
	return false
}

func (l listener) checkComplete(f *facts, title string, found *findings) {
	taken := map[string]bool{}
	for _, b := range f.brokers() {
		a, has := l[b.Name]
		if !has {
			found.add(title+" is missing on some brokers.", "Give all brokers the same listeners.", b.Name)
		} else if taken[a.HostPort] {
			found.add(title+" has one address for several brokers, so clients cannot choose a topic's owner.",
				"Give each broker an address of its own in "+addressSettingsTable[a.Protocol]+".", a.HostPort)
		}
		taken[a.HostPort] = true
	}
}
