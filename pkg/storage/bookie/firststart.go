package bookie

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"geminga/pkg/security/mtls"
	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
)

// firstStartFile holds the instance of a directory that waits for its first start. Other members may have recorded that
// instance, so it has to survive a restart.
const firstStartFile = "first-start"

// ErrNotFirstStart says that a data directory is empty although the cluster has a bookie of its id.
var ErrNotFirstStart = errors.New("the data directory is empty, but this is not the bookie's first start")

// FirstStartOptions configures FirstStart, which always uses the real disk.
type FirstStartOptions struct {
	DataDir, BookieID, ClusterID string
	Metadata                     []Member
	ListenAddress                string         // the bookie's own: other members ask there
	TLS                          *mtls.Endpoint // nil: plain TCP
	Waiting                      func(error)    // called with the error of each failed attempt

	// Witnesses are the addresses of other bookies that a member must ask too. A lone member has nobody else to ask.
	Witnesses []string
	// ReplaceAt is the bookie's advertised address. If it is set, a directory that replaces a lost one gets a new id.
	ReplaceAt string
}

func (o FirstStartOptions) witnesses() (all []Member) {
	for _, address := range o.Witnesses {
		all = append(all, Member{ID: address, Address: address})
	}
	return all
}

// FirstStart initializes an empty directory once the other bookies confirm that it does not replace a lost one, or with
// ReplaceAt that it safely can. It waits for them until ctx ends, and does nothing if the directory is initialized.
func FirstStart(ctx context.Context, o FirstStartOptions) error {
	disk := vfs.Disk{}
	if _, err := datadir.ReadCluster(disk, o.DataDir); !errors.Is(err, fault.ErrNotInitialized) {
		return err
	}
	c, err := newClusterFile(o.ClusterID, o.BookieID, o.Metadata)
	if err != nil {
		return err
	}
	if err := disk.MkdirAll(o.DataDir); err != nil {
		return err
	}
	lock, err := disk.Lock(filepath.Join(o.DataDir, datadir.LockFile))
	if err != nil {
		return fmt.Errorf("cannot lock %s: %w", o.DataDir, err)
	}
	defer lock.Close()
	dirs := InitOptions{FS: disk, DataDir: o.DataDir, MetadataDir: filepath.Join(o.DataDir, "metadata")}
	c.Instance, err = beginFirstStart(dirs, c.Instance)
	if err != nil {
		return err
	}
	members, err := awaitFirstStart(ctx, o, c)
	if err != nil {
		return err
	}
	if err := checkEmpty(dirs); err != nil { // init may have run meanwhile
		return err
	}
	if err := datadir.WriteJSON(disk, filepath.Join(o.DataDir, peers.File), members); err != nil {
		return err
	}
	return writeDirectory(dirs, c)
}

// beginFirstStart returns the instance of an earlier attempt, whose other files it removes, or else stores the one given.
func beginFirstStart(o InitOptions, instance string) (string, error) {
	path := filepath.Join(o.DataDir, firstStartFile)
	earlier, err := datadir.ReadFile(o.FS, path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		if err := checkEmpty(o); err != nil {
			return "", err
		}
		return instance, datadir.WriteFile(o.FS, path, []byte(instance))
	case err != nil:
		return "", err
	case !datadir.IDPattern.Match(earlier):
		return "", fmt.Errorf("%s is damaged", path)
	}
	names, err := o.FS.List(o.DataDir)
	if err != nil {
		return "", err
	}
	unfinished := []string{peers.File, peers.File + ".tmp", "metadata", datadir.ClusterFile + ".tmp"}
	for _, name := range names {
		if !holdsNoState(name) && !slices.Contains(unfinished, name) {
			return "", fmt.Errorf("%w: %s holds %q", fault.ErrExistingState, o.DataDir, name)
		}
	}
	for _, name := range unfinished {
		err = errors.Join(err, os.RemoveAll(filepath.Join(o.DataDir, name)))
	}
	return string(earlier), err
}

// awaitFirstStart retries until the cluster answers, and returns the members to record in peers.File. It changes the id in c if
// the directory replaces a lost one.
func awaitFirstStart(ctx context.Context, o FirstStartOptions, c *datadir.Cluster) (map[string]metadata.BookieInfo, error) {
	listener, err := net.Listen("tcp", o.ListenAddress)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s: %w", o.ListenAddress, err)
	}
	defer answerAsEmpty(o.TLS.Listener(listener), c)()
	for {
		conns := peers.NewConns(o.TLS.Dialer()) // new ones, which do not wait for gRPC's backoff
		members, err := askCluster(ctx, conns, o, c)
		conns.Close()
		if err == nil || errors.Is(err, ErrNotFirstStart) {
			return members, err
		}
		o.Waiting(err)
		if err := jobs.Pause(ctx, 200*time.Millisecond); err != nil {
			return nil, err
		}
	}
}
