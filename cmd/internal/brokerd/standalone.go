package brokerd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"geminga/cmd/internal/brokerconf"
	"geminga/cmd/internal/daemon"
	"geminga/pkg/storage/bookie"
	"geminga/pkg/storage/bookieclient"
)

// standaloneCommand runs bookies and a broker in one process. The data directories are prepared at the first start;
// afterwards their number is fixed.
func standaloneCommand(ctx context.Context, args []string) error {
	conf, _, data, report, err := brokerconf.Parse(brokerconf.Standalone, args)
	if err != nil {
		return err
	}
	if given := conf.MetadataURL; given != "" {
		return fmt.Errorf("metadataStoreUrl is %q, but standalone has its own bookies: use brokerd run", given)
	}
	s, err := newServer(Host{}, conf, report)
	if err != nil {
		return err
	}
	if err := s.openStandalone(ctx, data); err != nil {
		return daemon.Finish(s.tele, "brokerd", err, s.close)
	}
	return daemon.Finish(s.tele, "brokerd", s.wait(ctx), s.close)
}

func (s *server) openStandalone(ctx context.Context, data string) error {
	_, err := os.Stat(filepath.Join(data, "bookie-1"))
	o, err := s.conf.EmbeddedOptions(s.log, data, errors.Is(err, os.ErrNotExist))
	if err != nil {
		return err
	}
	members, err := initBookies(data, s.conf)
	if err != nil {
		return err
	}
	listeners := s.privateListeners(members)
	o.Dial, o.Logger, o.MeterProvider, o.Tracer = s.dialBookie, s.log, s.tele.MeterProvider(), s.tele.Tracer()
	for _, m := range members {
		o.DataDir, o.Journal.Dir = filepath.Join(data, m.ID), s.conf.JournalOf(m.ID).Dir
		o.ListenAddress, o.Listener = m.Address, listeners[m.Address]
		b, err := bookie.Open(ctx, o)
		if errors.Is(err, syscall.EADDRINUSE) {
			err = fmt.Errorf("bookiePort: %w", err)
		}
		if err != nil {
			return fmt.Errorf("embedded %s: %w", m.ID, err)
		}
		s.bookies = append(s.bookies, b)
	}
	return s.openBroker(ctx, addresses(members))
}

func (s *server) embedded() map[string]bookieclient.Embedded {
	byAddress := map[string]bookieclient.Embedded{}
	for _, b := range s.bookies {
		byAddress[b.Address()] = b
	}
	return byAddress
}

// initBookies makes the data directories of the embedded bookies unless they are there.
func initBookies(data string, conf *brokerconf.Config) ([]bookie.Member, error) {
	var members []bookie.Member
	for i := range conf.StandaloneCount {
		members = append(members, bookie.Member{
			ID: fmt.Sprintf("bookie-%d", i+1), Address: fmt.Sprintf("127.0.0.1:%d", conf.StandalonePort+i),
		})
	}
	present, err := filepath.Glob(filepath.Join(data, "bookie-*"))
	if err != nil {
		return nil, err
	}
	if len(present) > 0 {
		if len(present) != len(members) {
			return nil,
				fmt.Errorf("%s holds %d bookies (%s), the setting standaloneBookies says %d: their number is decided at the first start",
					data, len(present), strings.Join(present, ", "), len(members))
		}
		return members, nil
	}
	if err := os.MkdirAll(data, 0o755); err != nil {
		return nil, err
	}
	for _, m := range members {
		_, err := bookie.Init(bookie.InitOptions{
			DataDir: filepath.Join(data, m.ID), BookieID: m.ID, ClusterID: "standalone", Metadata: members,
		})
		if err != nil {
			return nil, err
		}
	}
	return members, nil
}

func addresses(members []bookie.Member) []string {
	var out []string
	for _, m := range members {
		out = append(out, m.Address)
	}
	return out
}
