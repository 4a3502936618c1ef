package bookied

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/observe/health"
	"geminga/pkg/storage/bookie"
	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/vfs"
)

// firstStartFlags are the flags of init. Given to run, they let it prepare an empty directory.
type firstStartFlags struct{ id, clusterID, members string }

func (f *firstStartFlags) register(fs *flag.FlagSet) {
	fs.StringVar(&f.id, "id", "",
		"with --cluster-id and --members, as for init: prepare an empty directory at the first start. A prepared one keeps its id")
	fs.StringVar(&f.clusterID, "cluster-id", "", "see --id")
	fs.StringVar(&f.members, "members", "", "see --id")
}

// firstStart prepares an empty data directory if the flags ask for it. While it waits, /readyz and the log give the reason.
func (s *server) firstStart(ctx context.Context, data string) error {
	f := s.conf.first
	if f == (firstStartFlags{}) {
		return nil
	}
	if f.id == "" || f.clusterID == "" || f.members == "" {
		return errors.New("run needs all of --id, --cluster-id and --members, or none")
	}
	members, err := parseMembers(f.members)
	if err != nil {
		return err
	}
	switch self, err := datadir.ReadCluster(vfs.Disk{}, data); {
	case err == nil && self.ClusterID != f.clusterID:
		return fmt.Errorf("%w: %s belongs to cluster %q, --cluster-id is %q", fault.ErrWrongCluster, data, self.ClusterID, f.clusterID)
	case !errors.Is(err, fault.ErrNotInitialized):
		return err
	}
	var reason atomic.Value
	reason.Store("asking the other bookies")
	port, err := health.Open(health.Options{Address: s.conf.address(s.conf.httpPort), Logger: s.log, Ready: []health.Check{{
		Name: "first start", Func: func(context.Context) error { return fmt.Errorf("%s is empty: %s", data, reason.Load()) },
	}}}, nil)
	if err != nil {
		return fmt.Errorf("httpServerPort: %w", err)
	}
	defer func() { _ = port.Close(ctx) }() // at worst it cuts a probe off
	s.log.Info("the data directory is not prepared: asking the other bookies whether this is a first start", "data",
		data, "bookie", f.id)
	complained, replaceAt := time.Now(), ""
	if s.conf.lifecycle.replaceLost {
		replaceAt = s.conf.bookieAdvertise()
	}
	err = bookie.FirstStart(ctx, bookie.FirstStartOptions{
		DataDir: data, BookieID: f.id, ClusterID: f.clusterID, Metadata: members, ListenAddress: s.conf.address(s.conf.port),
		TLS: s.tls, Witnesses: s.conf.lifecycle.witnesses, ReplaceAt: replaceAt,
		Waiting: func(err error) {
			reason.Store(err.Error())
			if time.Since(complained) >= notReadyLogInterval {
				complained = time.Now()
				s.log.Warn("bookied is not ready yet", "bookie", f.id, "reason", errors.Join(err, s.tls.Diagnose(ctx, addressesOf(members))))
			}
		},
	})
	if errors.Is(err, bookie.ErrNotFirstStart) {
		return fmt.Errorf("%w.\n%s", err, f.howToReplace(data, members))
	}
	return err
}

func addressesOf(members []bookie.Member) (addresses []string) {
	for _, m := range members {
		addresses = append(addresses, m.Address)
	}
	return addresses
}

func (f *firstStartFlags) howToReplace(data string, members []bookie.Member) string {
	return fmt.Sprintf(
		`If the volume of %[1]s is only not mounted, mount it. If it is lost, stop this bookie and give it an id that was never used:
  bookied init --data %[2]s --id NEW-ID --cluster-id %[3]s --members %[4]s
Start it as before, and move the replicas of the id that the lost volume had:
  bookied decommission --bookies %[5]s --id %[1]s
With Compose, write "docker compose run --rm SERVICE" for the first "bookied" and "docker compose exec SERVICE /bookied" for the second`,
		f.id, shellWord(data), f.clusterID, shellWord(f.members), shellWord(strings.Join(addressesOf(members), ",")))
}

// shellWord quotes a word if a shell needs that.
func shellWord(s string) string {
	if !strings.ContainsAny(s, " \t\n'\"\\$`!&|;<>()[]{}*?~#") {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
