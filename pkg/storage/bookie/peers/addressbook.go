package peers

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
)

// File caches the registrations, so that a bookie can find and check its peers before there is a metadata leader.
const File = "peers.json"

// AddressBook holds the address and instance of each bookie, from the records below /bookies/.
type AddressBook struct {
	fs   vfs.FS
	path string
	log  *slog.Logger

	mu    sync.RWMutex
	peers map[string]metadata.BookieInfo
	found map[string]string // addresses discovered since the last registration
}

// OpenAddressBook starts from the founding members and File.
func OpenAddressBook(fs vfs.FS, dir string, members []datadir.Member, log *slog.Logger) *AddressBook {
	a := NewAddressBook(members)
	a.fs, a.path, a.log = fs, filepath.Join(dir, File), log
	known := map[string]metadata.BookieInfo{}
	b, err := datadir.ReadFile(fs, a.path)
	if err == nil {
		err = json.Unmarshal(b, &known)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Warn("cannot read the list of peers; rebuilding it", "file", a.path, "error", err)
		return a
	}
	maps.Copy(a.peers, known)
	return a
}

// Address returns where a bookie listens, if that is known.
func (a *AddressBook) Address(id string) (string, bool) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	at := a.addressLocked(id)
	return at, at != ""
}

func (a *AddressBook) addressLocked(id string) string {
	return cmp.Or(a.found[id], a.peers[id].Address)
}

// Rack returns the rack that a bookie has registered, or "".
func (a *AddressBook) Rack(id string) string {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.peers[id].Rack
}

// Moved overrides a bookie's address until its next registration, and reports whether it changed.
func (a *AddressBook) Moved(id, address string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := a.peers[id]; !ok || address == "" || a.addressLocked(id) == address {
		return false
	}
	a.found[id] = address
	return true
}

// foundAt records which bookie listens at an address. Others last found there fall back to their registered addresses.
func (a *AddressBook) foundAt(id, address string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.found, func(other, at string) bool { return at == address && other != id })
}

// IDs lists the bookies that are known.
func (a *AddressBook) IDs() []string {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return slices.Sorted(maps.Keys(a.peers))
}

// Len counts the bookies that are known.
func (a *AddressBook) Len() int { return len(a.IDs()) }

// Known reports whether there is a bookie of this id.
func (a *AddressBook) Known(id string) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	_, ok := a.peers[id]
	return ok
}

// Instance returns the registered instance of a bookie, if it is known.
func (a *AddressBook) Instance(id string) (string, bool) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	p, ok := a.peers[id]
	return p.Instance, ok && p.Instance != ""
}

// checkInstance refuses the answer of a wiped bookie, which may have founded its own metadata. Older versions send no instance.
func (a *AddressBook) checkInstance(head grpcmeta.MD) error {
	is := datadir.IdentityIn(head)
	if known, ok := a.Instance(is.BookieID); ok && is.Instance != "" && known != is.Instance {
		return fmt.Errorf("%w: bookie %q is registered as instance %s, %s has answered", fault.ErrIdentity,
			is.BookieID, known, is.Instance)
	}
	return nil
}

// Update adopts and saves registrations. It never removes one, so that an id cannot be reused.
func (a *AddressBook) Update(infos []metadata.BookieInfo) {
	a.mu.Lock()
	changed := false
	for _, info := range infos {
		delete(a.found, info.ID)
		if a.peers[info.ID] != info {
			a.peers[info.ID] = info
			changed = true
		}
	}
	all := maps.Clone(a.peers)
	a.mu.Unlock()
	if !changed {
		return
	}
	if err := datadir.WriteJSON(a.fs, a.path, all); err != nil {
		a.log.Warn("cannot write the list of peers", "file", a.path, "error", err)
	}
}

// NewAddressBook returns a book of some bookies that has no file, and must not be updated.
func NewAddressBook(members []datadir.Member) *AddressBook {
	return &AddressBook{peers: RecordsOf(members), found: map[string]string{}}
}

// RecordsOf returns what is known of members that have not registered yet, by id.
func RecordsOf(members []datadir.Member) map[string]metadata.BookieInfo {
	out := map[string]metadata.BookieInfo{}
	for _, m := range members {
		out[m.ID] = metadata.BookieInfo{ID: m.ID, Address: m.Address}
	}
	return out
}
