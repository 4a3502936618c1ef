package bookie

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// A member with an empty directory calls Status on all other members. Each must be empty too, or have recorded the
// caller's present instance when it was. A directory that replaces a lost one has an instance that nobody has recorded.
const (
	emptyKey          = "geminga-empty-bin"       // trailer of a bookie that waits for its first start: its list of members
	callerInstanceKey = "geminga-caller-instance" // header of a running bookie: the instance that it has recorded for the caller

	firstStartTimeout = 3 * time.Second // of one call
)

// answerAsEmpty answers every call with Unavailable, and with this bookie's identity in the trailer.
func answerAsEmpty(listener net.Listener, c *datadir.Cluster) (stop func()) {
	trailer := grpcmeta.Join(c.Pairs(), grpcmeta.Pairs(emptyKey, memberList(c.Metadata)))
	server := grpc.NewServer(append(bookiepb.ServerOptions(), grpc.ConnectionTimeout(firstStartTimeout),
		grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			stream.SetTrailer(trailer)
			return status.Error(codes.Unavailable, "the bookie waits for its first start")
		}))...)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // if it fails, the others report that this bookie does not answer
	return func() {
		server.Stop()
		serving.Wait()
	}
}

func memberList(members []Member) string {
	var list []string
	for _, m := range members {
		list = append(list, m.ID+"="+m.Address)
	}
	slices.Sort(list)
	return strings.Join(list, ",")
}

// askCluster is one attempt of awaitFirstStart.
func askCluster(
	ctx context.Context, conns *peers.Conns, o FirstStartOptions, c *datadir.Cluster,
) (known map[string]metadata.BookieInfo, err error) {
	if c.IsMember() {
		known, err = askMembers(ctx, conns, c)
		for _, witness := range o.witnesses() {
			if _, refusal := askMember(ctx, conns, c, witness); refusal != nil {
				err = errors.Join(err, fmt.Errorf("the witness at %s must confirm the first start: %w", witness.Address, refusal))
			}
		}
	} else {
		known, err = askRegistry(ctx, conns, c)
	}
	if o.ReplaceAt == "" || !errors.Is(err, ErrNotFirstStart) {
		return known, err
	}
	successor := successorOf(c.Identity)
	known, err = replaceLost(ctx, conns, o, successor)
	if err == nil {
		c.Identity = successor
	}
	return known, err
}

// askMembers returns the other members with their instances if all agree that this is the first start.
func askMembers(ctx context.Context, conns *peers.Conns, c *datadir.Cluster) (map[string]metadata.BookieInfo, error) {
	found := map[string]metadata.BookieInfo{}
	var missing []string
	for _, m := range c.Metadata {
		if m.ID == c.BookieID {
			continue
		}
		switch is, err := askMember(ctx, conns, c, m); {
		case errors.Is(err, ErrNotFirstStart):
			return nil, err
		case err != nil:
			missing = append(missing, fmt.Sprintf("%s at %s: %v", m.ID, m.Address, err))
		case is.BookieID != m.ID || is.ClusterID != c.ClusterID:
			missing = append(missing,
				fmt.Sprintf("%s at %s: bookie %q of cluster %q answers there", m.ID, m.Address, is.BookieID, is.ClusterID))
		default:
			found[m.ID] = metadata.BookieInfo{ID: m.ID, Address: m.Address, Instance: is.Instance}
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("all other members must answer, to tell a first start from a lost disk: %s", strings.Join(missing, "; "))
	}
	return found, nil
}

func askMember(ctx context.Context, conns *peers.Conns, c *datadir.Cluster, m Member) (datadir.Identity, error) {
	conn, err := conns.Get(m.Address)
	if err != nil {
		return datadir.Identity{}, err
	}
	ctx, cancel := context.WithTimeout(c.Outgoing(ctx), firstStartTimeout)
	defer cancel()
	var header, trailer grpcmeta.MD
	_, err = bookiepb.NewBookieClient(conn).Status(ctx, &bookiepb.StatusRequest{}, grpc.Header(&header), grpc.Trailer(&trailer))
	switch members := trailer.Get(emptyKey); {
	case slices.Contains(members, memberList(c.Metadata)):
		return datadir.IdentityIn(trailer), nil
	case len(members) > 0:
		return datadir.Identity{}, fmt.Errorf("it was given other members, %q", members[0])
	case err != nil:
		return datadir.Identity{}, errors.New(status.Convert(err).Message())
	case !slices.Contains(header.Get(callerInstanceKey), c.Instance):
		return datadir.Identity{}, fmt.Errorf("%w: the cluster of the bookie at %s began without this directory",
			ErrNotFirstStart, m.Address)
	}
	return datadir.IdentityIn(header), nil
}

// askRegistry is for a bookie that joins later. Registrations are never deleted, so an id without one is new.
func askRegistry(ctx context.Context, conns *peers.Conns, c *datadir.Cluster) (map[string]metadata.BookieInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(len(c.Metadata))*peers.MetaTimeout)
	defer cancel()
	switch item, err := readRegistration(ctx, conns, c.Identity, c.Metadata); {
	case err != nil:
		return nil, fmt.Errorf("the metadata of cluster %q at %s must answer, to tell a first start from a lost disk: %w", c.ClusterID,
			memberList(c.Metadata), err)
	case item.Version != 0:
		return nil, fmt.Errorf("%w: %q is registered in the cluster", ErrNotFirstStart, c.BookieID)
	}
	return peers.RecordsOf(c.Metadata), nil
}
