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

	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// A member with an empty directory calls Status on all other members. Each must be empty too, or have recorded the
// caller's present instance when it was. A directory that replaces a lost one has an instance that nobody has recorded.
const (
	emptyKey          = "geminga-empty-bin"       // trailer of a bookie that waits for its first start: its list of members
	callerInstanceKey = "geminga-caller-instance" // header of one that runs: the instance that it knows for the caller's id

	firstStartTimeout = 3 * time.Second // of one question
)

// answerAsEmpty refuses every call as a bookie that is down would, and says in the trailer who waits here.
func answerAsEmpty(listener net.Listener, c *clusterJSON) (stop func()) {
	trailer := grpcmeta.Join(c.identity().pairs(), grpcmeta.Pairs(emptyKey, memberList(c.Metadata)))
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

func (b *Bookie) tellCallerInstance(ctx context.Context) {
	md, _ := grpcmeta.FromIncomingContext(ctx)
	if instance, ok := b.book.instance(identityIn(md).bookieID); ok {
		_ = grpc.SetHeader(ctx, grpcmeta.Pairs(callerInstanceKey, instance)) // fails only when the call is over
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

// askMembers returns the other members with their instances if all agree that this is the first start.
func askMembers(ctx context.Context, c *clusterJSON) (map[string]metadata.BookieInfo, error) {
	peers := map[string]metadata.BookieInfo{}
	var missing []string
	for _, m := range c.Metadata {
		if m.ID == c.BookieID {
			continue
		}
		switch is, err := askMember(ctx, c, m); {
		case errors.Is(err, ErrNotFirstStart):
			return nil, err
		case err != nil:
			missing = append(missing, fmt.Sprintf("%s at %s: %v", m.ID, m.Address, err))
		case is.bookieID != m.ID || is.clusterID != c.ClusterID:
			missing = append(missing, fmt.Sprintf("%s at %s: bookie %q of cluster %q answers there", m.ID, m.Address, is.bookieID, is.clusterID))
		default:
			peers[m.ID] = metadata.BookieInfo{ID: m.ID, Address: m.Address, Instance: is.instance}
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("all other members must answer, to tell a first start from a lost disk: %s", strings.Join(missing, "; "))
	}
	return peers, nil
}

func askMember(ctx context.Context, c *clusterJSON, m Member) (identity, error) {
	conns := newConns(dialTCP)
	defer conns.close()
	conn, err := conns.get(m.Address)
	if err != nil {
		return identity{}, err
	}
	ctx, cancel := context.WithTimeout(c.identity().outgoing(ctx), firstStartTimeout)
	defer cancel()
	var header, trailer grpcmeta.MD
	_, err = bookiepb.NewBookieClient(conn).Status(ctx, &bookiepb.StatusRequest{}, grpc.Header(&header), grpc.Trailer(&trailer))
	switch members := trailer.Get(emptyKey); {
	case slices.Contains(members, memberList(c.Metadata)):
		return identityIn(trailer), nil
	case len(members) > 0:
		return identity{}, fmt.Errorf("it was given other members, %q", members[0])
	case err != nil:
		return identity{}, errors.New(status.Convert(err).Message())
	case !slices.Contains(header.Get(callerInstanceKey), c.Instance):
		return identity{}, fmt.Errorf("%w: the bookie at %s is of a cluster that began without this directory", ErrNotFirstStart, m.Address)
	}
	return identityIn(header), nil
}

// askRegistry is for a bookie that joins later. Registrations are never deleted, so an id without one is new.
func askRegistry(ctx context.Context, c *clusterJSON) (map[string]metadata.BookieInfo, error) {
	conns := newConns(dialTCP)
	defer conns.close()
	book := &addressBook{peers: map[string]metadata.BookieInfo{}}
	for _, m := range c.Metadata {
		book.peers[m.ID] = metadata.BookieInfo{ID: m.ID, Address: m.Address}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(len(c.Metadata))*metaTimeout)
	defer cancel()
	switch item, err := newMetaClient(c.identity(), c, book, conns).get(ctx, metadata.BookieKey(c.BookieID)); {
	case err != nil:
		return nil, fmt.Errorf("the metadata of cluster %q at %s must answer, to tell a first start from a lost disk: %w", c.ClusterID, memberList(c.Metadata), err)
	case item.Version != 0:
		return nil, fmt.Errorf("%w: %q is registered in the cluster", ErrNotFirstStart, c.BookieID)
	}
	return book.peers, nil
}
