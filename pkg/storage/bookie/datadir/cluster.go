package datadir

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"

	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/clusteruuid"
	"geminga/rpc/bookiepb"
)

// ClusterFile is in every data directory. It is written once.
const ClusterFile = "cluster.json"

// LockFile is locked by the process that works with the data directory.
const LockFile = "lock"

// ClusterFormat is the version of the whole data directory. No release wrote version 1, so nothing converts it.
const ClusterFormat = 2

// Member names a bookie of the metadata group.
type Member struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}

// Cluster is the content of ClusterFile.
type Cluster struct {
	Format int `json:"format"`
	Identity
	Metadata []Member `json:"metadata"`
}

// Identity names a bookie, its cluster and its data directory.
type Identity struct {
	ClusterID string `json:"clusterId"`
	BookieID  string `json:"bookieId"`
	Instance  string `json:"instance"` // random, set by Init: detects a wiped or swapped disk

	UUID *clusteruuid.Pin `json:"-"` // of the cluster: see UUIDFile
}

// IsMember reports whether the bookie is a founding member of the metadata group.
func (c *Cluster) IsMember() bool {
	return slices.ContainsFunc(c.Metadata, func(m Member) bool { return m.ID == c.BookieID })
}

// IDPattern keeps ids usable in file names, keys and headers.
var IDPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// Validate checks the format, the ids and the members.
func (c *Cluster) Validate() error {
	if c.Format != ClusterFormat {
		return fmt.Errorf("format %d, this build reads %d", c.Format, ClusterFormat)
	}
	for name, id := range map[string]string{"cluster id": c.ClusterID, "bookie id": c.BookieID, "instance": c.Instance} {
		if !IDPattern.MatchString(id) {
			return fmt.Errorf("%s %q is not 1 to 63 letters, digits, '.', '_' or '-'", name, id)
		}
	}
	if n := len(c.Metadata); n != 1 && n != 3 && n != 5 {
		return fmt.Errorf("the metadata group needs 1, 3 or 5 members, not %d", n)
	}
	seen := map[string]bool{}
	for _, m := range c.Metadata {
		if !IDPattern.MatchString(m.ID) {
			return fmt.Errorf("metadata member id %q is not 1 to 63 letters, digits, '.', '_' or '-'", m.ID)
		}
		if _, _, err := net.SplitHostPort(m.Address); err != nil {
			return fmt.Errorf("metadata member %s: address %q is not host:port", m.ID, m.Address)
		}
		if seen[m.ID] || seen[m.Address] {
			return fmt.Errorf("metadata member %s=%s is named twice", m.ID, m.Address)
		}
		seen[m.ID], seen[m.Address] = true, true
	}
	return nil
}

// ReadCluster reads the identity of a data directory.
func ReadCluster(fs vfs.FS, dir string) (*Cluster, error) {
	c := &Cluster{}
	err := readJSON(fs, dir, ClusterFile, c)
	if errors.Is(err, os.ErrNotExist) {
		return nil,
			fmt.Errorf("%w: %s has no %s; run \"bookied init\" once. If a bookie lost that file, it comes back under a new id, "+
				"with an empty directory", fault.ErrNotInitialized, dir, ClusterFile)
	}
	if err != nil {
		return nil, err
	}
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("%s in %s: %w", ClusterFile, dir, err)
	}
	return c, nil
}

// Outgoing adds the identity to the headers of a call.
func (id Identity) Outgoing(ctx context.Context) context.Context {
	return grpcmeta.NewOutgoingContext(ctx, id.Pairs())
}

// Pairs returns the identity as gRPC headers.
func (id Identity) Pairs() grpcmeta.MD {
	return grpcmeta.Pairs(bookiepb.ClusterHeader, id.ClusterID, bookiepb.UUIDHeader, id.UUID.Get(), fromKey, id.BookieID,
		instanceKey, id.Instance)
}

// Hello returns the identity as the greeting of a lane.
func (id Identity) Hello() *bookiepb.RaftHello {
	return &bookiepb.RaftHello{ClusterId: id.ClusterID, BookieId: id.BookieID, Instance: id.Instance, ClusterUuid: id.UUID.Get()}
}

// IdentityOf returns the identity in the greeting of a lane.
func IdentityOf(h *bookiepb.RaftHello) Identity {
	return Identity{
		ClusterID: h.GetClusterId(), BookieID: h.GetBookieId(), Instance: h.GetInstance(), UUID: clusteruuid.PinOf(h.GetClusterUuid()),
	}
}

// IdentityIn returns the identity in gRPC headers.
func IdentityIn(md grpcmeta.MD) Identity {
	get := func(key string) string {
		if v := md.Get(key); len(v) == 1 {
			return v[0]
		}
		return ""
	}
	return Identity{
		ClusterID: get(bookiepb.ClusterHeader), BookieID: get(fromKey), Instance: get(instanceKey),
		UUID: clusteruuid.PinOf(get(bookiepb.UUIDHeader)),
	}
}

// The gRPC headers that identify a bookie.
const (
	fromKey     = "geminga-bookie"
	instanceKey = "geminga-instance"
)

// MembershipFile holds the bookie's role in the metadata group. Until that first changes, ClusterFile implies it.
const MembershipFile = "seat.json"

// MemberState is a bookie's role in the metadata group.
type MemberState string

// The states, as they are stored.
const (
	MemberJoining MemberState = "joining" // its replica may be empty, and abstains from elections
	MemberActive  MemberState = "held"    // a full member
	MemberLeft    MemberState = "left"    // no member; leftover files may be deleted
)

// Membership is the content of MembershipFile.
type Membership struct {
	State   MemberState `json:"state"`
	Version int64       `json:"version"` // of the group record that caused the state
}

// ReadMembership reads MembershipFile, or derives the state from c if there is none.
func ReadMembership(fs vfs.FS, dir string, c *Cluster) (s Membership, err error) {
	switch err = readJSON(fs, dir, MembershipFile, &s); {
	case errors.Is(err, os.ErrNotExist) && c.IsMember():
		return Membership{State: MemberActive}, nil
	case errors.Is(err, os.ErrNotExist):
		return Membership{State: MemberLeft}, nil
	case err == nil && !slices.Contains([]MemberState{MemberJoining, MemberActive, MemberLeft}, s.State):
		return s, fmt.Errorf("%s in %s: unknown state %q", MembershipFile, dir, s.State)
	}
	return s, err
}
