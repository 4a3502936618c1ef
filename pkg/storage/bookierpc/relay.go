package bookierpc

import (
	"context"
	"errors"
	"io"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"geminga/rpc/bookiepb"
)

// The relay service passes a call on to a bookie that the caller cannot reach. Its messages are those of the call, so it is
// in no .proto file. An older bookie answers Unimplemented.
const (
	relayService      = "geminga.Relay"
	relayMethod       = "/" + relayService + "/Call"
	relayToHeader     = "geminga-relay-to"
	relayMethodHeader = "geminga-relay-method"
)

// RelayTo makes a connection to one bookie carry all calls to the bookie at address. instance returns its InstanceHeader.
func RelayTo(address string, instance func(address string) string) []grpc.DialOption {
	wrap := func(ctx context.Context, method string) context.Context {
		return grpcmeta.AppendToOutgoingContext(ctx, relayToHeader, address, relayMethodHeader, method,
			bookiepb.InstanceHeader, instance(address))
	}
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(
			ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			return invoke(wrap(ctx, method), relayMethod, req, reply, conn, opts...)
		}),
		grpc.WithChainStreamInterceptor(func(
			ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
		) (grpc.ClientStream, error) {
			return open(wrap(ctx, method), desc, conn, relayMethod, opts...)
		}),
	}
}

// RegisterRelay serves the relay. connect must refuse any address that is not that of a bookie of the cluster.
func RegisterRelay(s *grpc.Server, connect func(address string) (*grpc.ClientConn, error)) {
	s.RegisterService(&grpc.ServiceDesc{ServiceName: relayService, Streams: []grpc.StreamDesc{{
		StreamName: "Call", ClientStreams: true, ServerStreams: true,
		Handler: func(_ any, in grpc.ServerStream) error { return relay(in, connect) },
	}}}, nil)
}

// relayed reports whether a method may be relayed. It excludes Raft, which a broker must not call in a bookie's name,
// and the relay itself.
func relayed(method string) bool {
	return strings.HasPrefix(method, "/"+bookiepb.Bookie_ServiceDesc.ServiceName+"/") ||
		strings.HasPrefix(method, "/"+bookiepb.Metadata_ServiceDesc.ServiceName+"/")
}

func relay(in grpc.ServerStream, connect func(string) (*grpc.ClientConn, error)) error {
	md, _ := grpcmeta.FromIncomingContext(in.Context())
	to, method := md.Get(relayToHeader), md.Get(relayMethodHeader)
	if len(to) != 1 || len(method) != 1 || !relayed(method[0]) {
		return status.Error(codes.InvalidArgument, "a relayed call names one bookie and one method on ledgers or metadata")
	}
	conn, err := connect(to[0])
	if err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	headers := grpcmeta.MD{}
	for _, key := range []string{bookiepb.GroupHeader, bookiepb.ClusterHeader, bookiepb.UUIDHeader, bookiepb.InstanceHeader} {
		headers.Set(key, md.Get(key)...)
	}
	ctx, cancel := context.WithCancel(grpcmeta.NewOutgoingContext(in.Context(), headers))
	defer cancel()
	out, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method[0])
	if err != nil {
		return err
	}
	go func() { // ends with the handler at the latest; gRPC reports its errors to the other direction
		if copyMessages(out.SendMsg, in.RecvMsg) == nil {
			_ = out.CloseSend()
		}
	}()
	return copyMessages(in.SendMsg, out.RecvMsg)
}

func copyMessages(send, receive func(any) error) error {
	for {
		var m emptypb.Empty // keeps all fields as unknown ones
		if err := receive(&m); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := send(&m); err != nil {
			return err
		}
	}
}
