package manifest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/objectstore"
)

// Folder is what a store has below backups/.
type Folder struct {
	// Backups have only their Cluster and their ID until ReadSummary is called. The oldest is first.
	Backups []Summary
	// Strays are the keys that belong to no backup, such as the manifest of one that was never published.
	Strays []string
}

// List returns the backups of the cluster with a UUID, or with "" of all clusters.
func List(ctx context.Context, store objectstore.Store, cluster string) (f Folder, _ error) {
	objects, err := store.List(ctx, strings.TrimSuffix(backupsPrefix+cluster, "/")+"/")
	known := map[string]bool{}
	for _, o := range objects {
		names := strings.Split(o.Key, "/")
		if id, ok := strings.CutSuffix(names[len(names)-1], summarySuffix); ok && len(names) == 3 {
			s := Summary{Cluster: names[1], ID: id}
			f.Backups = append(f.Backups, s)
			known[o.Key], known[s.key(manifestSuffix)] = true, true
		}
	}
	for _, o := range objects {
		if !known[o.Key] && o.Key != unfinishedKey(cluster) {
			f.Strays = append(f.Strays, o.Key)
		}
	}
	slices.SortFunc(f.Backups, func(a, b Summary) int { return strings.Compare(a.ID, b.ID) })
	return f, err
}

// ReadSummary completes an item of a Folder.
func ReadSummary(ctx context.Context, store objectstore.Store, s *Summary) error {
	data, err := objectstore.ReadAll(ctx, store, s.key(summarySuffix))
	if errors.Is(err, objectstore.ErrNotFound) {
		return fmt.Errorf("%w: %s", ErrNoBackup, s.ID)
	}
	if err != nil {
		return err
	}
	var read Summary
	if json.Unmarshal(data, &read) != nil || read.ID != s.ID || read.Cluster != s.Cluster || read.Time.IsZero() {
		return fmt.Errorf("%w: %s is no summary of that backup", archive.ErrDamaged, s.key(summarySuffix))
	}
	*s = read
	return nil
}

// Find returns the backup with an id. If the folders of several clusters have it, that of the preferred one counts.
func Find(ctx context.Context, store objectstore.Store, id, preferred string) (*Summary, error) {
	f, err := List(ctx, store, "")
	if err != nil {
		return nil, err
	}
	var found *Summary
	for i := range f.Backups {
		if s := &f.Backups[i]; s.ID == id && (found == nil || s.Cluster == preferred) {
			found = s
		}
	}
	if found == nil {
		return nil, fmt.Errorf("%w: %.100q", ErrNoBackup, id)
	}
	return found, ReadSummary(ctx, store, found)
}
