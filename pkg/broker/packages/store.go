package packages

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"geminga/pkg/backups/archive"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// Errors in the request.
var (
	ErrNotFound = errors.New("the package does not exist")
	ErrExists   = errors.New("the package exists already, and must be deleted first")
	ErrEmpty    = errors.New("the package's file is empty")
	ErrTooLarge = errors.New("the package is too large")
)

// DefaultMaxMiB is several times the largest of Pulsar's connectors.
const DefaultMaxMiB = 2048

// Options are the settings of a Store.
type Options struct {
	MaxMiB int // of one package; 0: DefaultMaxMiB
}

// Env is what a Store needs of the broker.
type Env struct {
	Metadata *metastore.Store
	Bookies  sharedlog.Bookies
	// Source reads a ledger, which is in an object store after a restore.
	Source func(ledgerlist.Ledger) archive.Source
	// WhileExists returns the condition that a namespace exists, and is not being deleted.
	WhileExists func(context.Context, naming.NamespaceName) (metadata.Txn, error)
}

// Store has the packages of a cluster. Its methods block, and may be called from any goroutine.
type Store struct {
	Env
	maxBytes int64
}

// New starts nothing; see Store.Run.
func New(o Options, env Env) *Store { return &Store{env, int64(cmp.Or(o.MaxMiB, DefaultMaxMiB)) << 20} }

// MaxBytes returns the size of the largest package.
func (s *Store) MaxBytes() int64 { return s.maxBytes }

// Metadata is what Pulsar's clients store with a package. The times are in Unix milliseconds.
type Metadata struct {
	Description      string            `json:"description,omitempty"`
	Contact          string            `json:"contact,omitempty"`
	CreateTime       int64             `json:"createTime"`
	ModificationTime int64             `json:"modificationTime"`
	Properties       map[string]string `json:"properties,omitempty"`
}

// metadataProperty is the property of the list of ledgers that has the Metadata, as JSON.
const metadataProperty = "package"

// Package is a stored version.
type Package struct {
	Name     Name
	Metadata Metadata
	Bytes    int64

	list    ledgerlist.Info
	version int64 // of its key
}

func decode(name Name, item metadata.Item) (*Package, error) {
	list, err := ledgerlist.Decode(item.Value)
	if err != nil || len(list.Ledgers) != 1 {
		return nil, fmt.Errorf("the record of %s is damaged: %w", name, cmp.Or(err, errors.New("it must have one ledger")))
	}
	p := &Package{Name: name, Bytes: list.Ledgers[0].Bytes, list: list, version: item.Version}
	return p, json.Unmarshal([]byte(list.Properties[metadataProperty]), &p.Metadata)
}

func (p *Package) put() metadata.Operation {
	text, _ := json.Marshal(p.Metadata) // strings and numbers always encode
	p.list.Properties = map[string]string{metadataProperty: string(text)}
	value, _ := p.list.Encode()
	return metadata.Put(p.Name.key(), value)
}

// Get returns a version, or ErrNotFound.
func (s *Store) Get(ctx context.Context, name Name) (*Package, error) {
	item, err := s.Metadata.Get(ctx, name.key())
	if err != nil || item.Version == 0 {
		return nil, cmp.Or(err, fmt.Errorf("%w: %s", ErrNotFound, name))
	}
	return decode(name, item)
}

// List returns the versions that agree with the first fields of a name, of which the namespace must be set.
func (s *Store) List(ctx context.Context, start Name) ([]*Package, error) {
	items, err := s.Metadata.List(ctx, start.prefix())
	all := make([]*Package, len(items))
	for i := 0; i < len(items) && err == nil; i++ {
		all[i], err = decode(nameOf(start.Namespace, items[i].Key), items[i])
	}
	if err != nil {
		return nil, err
	}
	return all, nil
}

// SetMetadata replaces that of a version.
func (s *Store) SetMetadata(ctx context.Context, name Name, m Metadata) error {
	return s.Metadata.Retry(ctx, func(ctx context.Context) error {
		p, err := s.Get(ctx, name)
		if err != nil {
			return err
		}
		p.Metadata = m
		_, err = s.Metadata.Commit(ctx, metadata.Txn{}.If(name.key(), p.version).Then(p.put()))
		return err
	})
}

// Download writes the file of a package. After an error it may have written a part.
func (s *Store) Download(ctx context.Context, p *Package, w io.Writer) error {
	l := p.list.Ledgers[0]
	read := s.Source(l)
	for next := int64(0); next < l.Entries; {
		limits := ledger.Limits{Entries: int(min(entriesInFlight, l.Entries-next)), Bytes: entriesInFlight * entryBytes}
		entries, err := read(ctx, ledger.EntryID(next), limits)
		for i := 0; i < len(entries) && err == nil; i++ {
			_, err = w.Write(entries[i].Payload.Data)
		}
		next += int64(len(entries))
		ledger.ReleaseEntries(entries)
		if err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
	}
	return nil
}

// Delete removes a version. The bookies get its space back with the leftovers of deleted topics.
func (s *Store) Delete(ctx context.Context, name Name) error {
	var found *Package
	return s.Metadata.Retry(ctx, func(ctx context.Context) error {
		p, err := s.Get(ctx, name)
		if found != nil && (errors.Is(err, ErrNotFound) || err == nil && p.list.LastID() != found.list.LastID()) {
			return nil // an earlier try has deleted it
		}
		if err != nil {
			return err
		}
		found = p
		return s.release(ctx, name.key(), p.version, p.list.Ledgers[0])
	})
}

// DeleteNamespace removes all packages of a namespace.
func (s *Store) DeleteNamespace(ctx context.Context, ns naming.NamespaceName) error {
	all, err := s.List(ctx, Name{Namespace: ns})
	return cmp.Or(err, jobs.Each(len(all), func(i int) error {
		if err := s.Delete(ctx, all[i].Name); !errors.Is(err, ErrNotFound) {
			return err
		}
		return nil
	}))
}

// release deletes a key unless it has changed, and makes its ledger a leftover.
func (s *Store) release(ctx context.Context, key string, version int64, l ledgerlist.Ledger) error {
	txn := metadata.Txn{}.If(key, version).Then(metadata.Delete(key))
	if l.OnBookies() {
		value, _ := json.Marshal([]ledgerlist.DeletingLedger{{ID: l.ID, Group: l.Group}}) // numbers always encode
		txn = txn.Then(metadata.Put(metadata.LeftoversKey(l.ID), value))
	}
	_, err := s.Metadata.Commit(ctx, txn)
	return err
}
