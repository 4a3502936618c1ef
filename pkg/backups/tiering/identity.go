package tiering

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// ErrOtherStore says that a name leads to another place than it did when the cluster first wrote there.
var ErrOtherStore = errors.New("this is not the place where the cluster has kept its objects")

// clustersPrefix begins the keys of the objects by which clusters recognize a store, and each other in it.
const clustersPrefix = "clusters/"

// Place is the cluster's folder in a store that has been recognized.
type Place struct {
	objectstore.Store
	Name    string
	Cluster string // State.ID
}

// Home returns the location of the series that the cluster writes there.
func (p *Place) Home() archive.Location {
	return archive.Location{Store: p.Name, Cluster: p.Cluster, Home: true}
}

// Recognize returns the store to write to for a name, which is another one after a move. The first call of a cluster leaves an
// object there, and every later one looks for it. So no message goes to a directory that only one broker has, to a volume that is
// not mounted, or to a bucket named by mistake.
func (s *Stores) Recognize(ctx context.Context, name string) (*Place, error) {
	st, err := s.State(ctx)
	if err != nil {
		return nil, err
	}
	p := &Place{Name: st.Current(name), Cluster: st.ID}
	p.Store, err = s.Named(p.Name)
	if err != nil {
		return nil, err
	}
	token, err := s.token(ctx, p)
	if err != nil {
		return nil, err
	}
	err = p.findToken(ctx, token)
	if errors.Is(err, ErrOtherStore) {
		s.NoteFailure(p.Name, err)
	}
	return p, err
}

func (p *Place) tokenKey(token string) string { return clustersPrefix + p.Cluster + "/" + token }

func (p *Place) putToken(ctx context.Context, token string) error {
	return archive.PutVerified(ctx, p, p.tokenKey(token), []byte(p.Cluster))
}

func (p *Place) findToken(ctx context.Context, token string) error {
	_, err := objectstore.ReadAll(ctx, p, p.tokenKey(token))
	if errors.Is(err, objectstore.ErrNotFound) {
		return fmt.Errorf("%w: the store %q lacks %s. All brokers must reach the same place under that name. To change its "+
			"address, or to replace a store that is lost, add a new store and use geminga stores move", ErrOtherStore, p.Name, p.tokenKey(token))
	}
	return err
}

// Used reports whether the cluster has ever written to a store.
func (s *Stores) Used(ctx context.Context, name string) (bool, error) {
	return s.env.Metadata.Has(ctx, keyOf(name))
}

// InUse returns the names of the stores in the settings that the cluster has written to, and has not moved out of.
func (s *Stores) InUse(ctx context.Context) (names []string, _ error) {
	st, err := s.State(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range s.Names() {
		used, err := s.Used(ctx, name)
		if err != nil {
			return nil, err
		}
		if used && !st.Left(name) {
			names = append(names, name)
		}
	}
	return names, nil
}

// Places recognizes all stores that are in use.
func (s *Stores) Places(ctx context.Context) (all []*Place, _ error) {
	names, err := s.InUse(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		p, err := s.Recognize(ctx, name)
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

func keyOf(name string) string { return metadata.StoresPrefix + metadata.Escape(name) }

// token returns the name of the object by which a store is recognized, and stores one if there is none.
func (s *Stores) token(ctx context.Context, p *Place) (string, error) {
	key := keyOf(p.Name)
	for {
		item, err := s.env.Metadata.Get(ctx, key)
		if err != nil || item.Version != 0 {
			return string(item.Value), err
		}
		token := rand.Text()
		if err := p.putToken(ctx, token); err != nil {
			return "", err
		}
		_, err = s.env.Metadata.Commit(ctx, metadata.Txn{}.If(key, 0).Then(metadata.Put(key, []byte(token))))
		if !errors.Is(err, metastore.ErrConflict) {
			return token, err
		}
	}
}

// HasCluster reports whether a cluster has ever written to a store.
func HasCluster(ctx context.Context, store objectstore.Store, cluster string) (bool, error) {
	objects, err := store.List(ctx, clustersPrefix+cluster+"/")
	return len(objects) > 0, err
}

// ClustersIn returns all that have ever written to a store, sorted.
func ClustersIn(ctx context.Context, store objectstore.Store) (clusters []string, _ error) {
	objects, err := store.List(ctx, clustersPrefix)
	for _, o := range objects {
		clusters = append(clusters, strings.Split(o.Key, "/")[1])
	}
	return slices.Compact(slices.Sorted(slices.Values(clusters))), err
}
