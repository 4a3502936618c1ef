package bookie

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/metagroup"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/vfs"
)

// InitOptions configures Init.
type InitOptions struct {
	DataDir     string
	MetadataDir string // default DataDir/metadata
	FS          vfs.FS // default the real disk

	BookieID  string   // never reused: a bookie that lost its disk needs a new id
	ClusterID string   // the same for all bookies; generated if empty, for a cluster of one only
	Metadata  []Member // of the metadata group, the same list for all bookies: 1, 3 or 5
}

// Init creates a data directory. It refuses one that is not empty: bootstrapping over lost state could elect an empty
// leader. cluster.json is written last, so after a crash an operator has to clear the directory.
func Init(o InitOptions) (clusterID string, err error) {
	settings.SetDefault[vfs.FS](&o.FS, vfs.Disk{})
	settings.SetDefault(&o.MetadataDir, filepath.Join(o.DataDir, "metadata"))
	if o.ClusterID == "" {
		o.ClusterID = newID()
		if len(o.Metadata) > 1 {
			return "", errors.New("init: a cluster of several bookies needs a cluster id that all of them are given")
		}
	}
	c, err := newClusterFile(o.ClusterID, o.BookieID, o.Metadata)
	if err != nil {
		return "", fmt.Errorf("init: %w", err)
	}
	if o.DataDir == "" {
		return "", errors.New("init: no data directory given")
	}
	if err := checkEmpty(o); err != nil {
		return "", err
	}
	if err := o.FS.MkdirAll(o.DataDir); err != nil {
		return "", fmt.Errorf("init: %w", err)
	}
	return c.ClusterID, writeDirectory(o, c)
}

func newClusterFile(clusterID, bookieID string, members []Member) (*datadir.Cluster, error) {
	c := &datadir.Cluster{
		Format: datadir.ClusterFormat, Identity: datadir.Identity{
			ClusterID: clusterID, BookieID: bookieID, Instance: newID(),
		}, Metadata: members,
	}
	return c, c.Validate()
}

func writeDirectory(o InitOptions, c *datadir.Cluster) error {
	if c.IsMember() {
		if err := metagroup.Bootstrap(o.MetadataDir, c); err != nil {
			return fmt.Errorf("init: metadata group: %w", err)
		}
	}
	if err := datadir.WriteJSON(o.FS, filepath.Join(o.DataDir, datadir.ClusterFile), c); err != nil {
		return err
	}
	if err := o.FS.Remove(filepath.Join(o.DataDir, firstStartFile)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// holdsNoState is true of what a fresh volume has, and of what FirstStart leaves when it is refused.
func holdsNoState(name string) bool {
	return name == "lost+found" || name == datadir.LockFile || name == firstStartFile || name == firstStartFile+".tmp"
}

func checkEmpty(o InitOptions) error {
	names, err := o.FS.List(o.DataDir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("init: %w", err)
	}
	for _, name := range names {
		if name == datadir.ClusterFile {
			return fmt.Errorf("init: %w: %s belongs to a bookie already; start it without init", fault.ErrExistingState, o.DataDir)
		}
		if !holdsNoState(name) {
			return fmt.Errorf("init: %w: %s holds %q", fault.ErrExistingState, o.DataDir, name)
		}
	}
	entries, err := os.ReadDir(o.MetadataDir)
	if err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("init: %w", err)
	}
	if len(entries) > 0 {
		return fmt.Errorf("init: %w: %s holds %q", fault.ErrExistingState, o.MetadataDir, entries[0].Name())
	}
	return nil
}

func newID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}
