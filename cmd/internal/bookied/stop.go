package bookied

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"geminga/pkg/sys/jobs"
)

// awaitStop goes on serving after a signal, for as long as the cluster needs this bookie and shutdownQuorumWaitSeconds allows. It
// returns an error if the bookie fails meanwhile.
func (s *server) awaitStop(ctx context.Context, data string) (err error) {
	if s.conf.lifecycle.quorumWait == 0 {
		return nil
	}
	ctx, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	ctx, cancel := context.WithTimeoutCause(ctx, s.conf.lifecycle.quorumWait, errors.New("shutdownQuorumWaitSeconds is over"))
	defer cancel()
	s.background.Go(func() { s.watchWaitingFile(ctx, data, end) })
	if pod := s.conf.lifecycle.pod; pod != (statefulPod{}) {
		err = s.bookie.Vacate(ctx, newScaleCheck(pod, s.log).scaledAway)
	}
	if err == nil {
		err = s.bookie.AwaitSafeStop(ctx)
	}
	switch {
	case ctx.Err() != nil:
		s.log.Warn("stopping although groups need this bookie", "reason", context.Cause(ctx))
	case err != nil:
		return fmt.Errorf("the bookie has failed while it waited to stop: %w", err)
	}
	return nil
}

// waitingFile is in the data directory while its bookie waits to stop, and removing it ends the wait. A second signal would too, but
// the kubelet sends none, not even when a pod is deleted again with --force, and the image has no program to send one.
const waitingFile = "waiting-to-stop"

var errStopNow = errors.New("bookied stop-now has ordered it, or another bookied was started on its directory")

// watchWaitingFile keeps that file until ctx ends, and calls removed if it is gone earlier.
func (s *server) watchWaitingFile(ctx context.Context, data string, removed context.CancelCauseFunc) {
	path := filepath.Join(data, waitingFile)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		s.log.Warn("bookied stop-now will have no effect", "error", err)
		return
	}
	for jobs.Pause(ctx, 200*time.Millisecond) == nil {
		if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
			removed(errStopNow)
		}
	}
	_ = endWait(data) // or the next start does
}

func endWait(data string) error {
	err := os.Remove(filepath.Join(data, waitingFile))
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("no bookie waits to stop in %s: send it SIGTERM, or delete its pod, first", data)
	}
	return err
}

func stopNowCommand(_ context.Context, args []string) error {
	fs := flag.NewFlagSet("bookied stop-now", flag.ContinueOnError)
	data := fs.String("data", "", "data directory of the bookie that waits to stop")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if *data == "" || fs.NArg() > 0 {
		return errors.New("stop-now needs --data, and takes nothing else")
	}
	return endWait(*data)
}
