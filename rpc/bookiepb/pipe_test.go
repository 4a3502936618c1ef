package bookiepb

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand"
	"testing"
)

func TestPipeCarriesCopiesInOrder(t *testing.T) {
	const bodies = 200
	pipe, owner, rng := NewAppendPipe(t.Context()), &countingOwner{}, rand.New(rand.NewSource(1))
	var got []*AppendRequest
	go func() {
		defer pipe.Close()
		for i := range bodies {
			request, _ := pipe.Recv()
			got = append(got, request)
			_ = pipe.Send(&AppendResponse{Results: []*Result{{Last: int64(i)}}})
		}
	}()
	var body AppendBody
	var answer AppendResults
	var want [][]byte
	for i := range bodies {
		want = append(want, buildBody(&body, rng, owner))
		body.Traces = append(body.Traces, byte(i))
		if err := errors.Join(pipe.SendMsg(&body), pipe.RecvMsg(&answer)); err != nil || len(answer.Results) != 1 ||
			answer.Results[0].Last != int64(i) {
			t.Fatalf("answer %d is %v: %v", i, answer, err)
		}
	}
	if err := pipe.RecvMsg(&answer); !errors.Is(err, io.EOF) || owner.refs.Load() != 0 {
		t.Fatalf("after the end: %v, %d references", err, owner.refs.Load())
	}
	for i, request := range got { // the body's buffers have been used again since
		if !bytes.Equal(request.Commands, want[i]) || !bytes.Equal(request.Traces, []byte{byte(i)}) {
			t.Fatalf("request %d has changed", i)
		}
	}
}

func TestPipeEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	pipe, owner := NewAppendPipe(ctx), &countingOwner{}
	cancel()
	var body AppendBody
	body.Begin(0)
	body.Ref(make([]byte, RefThreshold), owner)
	_, received := pipe.Recv()
	for i, err := range []error{received, pipe.SendMsg(&body), pipe.Send(&AppendResponse{}), pipe.RecvMsg(&AppendResults{})} {
		if !errors.Is(err, context.Canceled) || owner.refs.Load() != 0 {
			t.Errorf("call %d: %v, %d references", i, err, owner.refs.Load())
		}
	}
}
