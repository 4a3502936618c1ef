package bookiepb

import (
	"context"
	"errors"
	"testing"
)

// A broker that gives up on a slow disk must still make progress.
func TestAReadThatIsGivenUpYieldsItsFirstMessages(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	pipe := NewReadPipe(ctx)
	for i := range int64(10) {
		if err := pipe.Send(&ReadBody{First: i}); err != nil {
			t.Fatal(err)
		}
	}
	cancel()
	for i := range int64(10) {
		if got, err := pipe.Recv(); err != nil || got.First != i {
			t.Fatalf("message %d: %v, %v", i, got, err)
		}
	}
	if _, err := pipe.Recv(); !errors.Is(err, context.Canceled) {
		t.Errorf("the end: %v", err)
	}
	if pipe.Send(&ReadBody{}) == nil {
		t.Error("the bookie is not told to stop")
	}
}
