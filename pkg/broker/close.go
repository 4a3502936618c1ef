package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/broker/balancer"
	"geminga/pkg/storage/metastore"
)

// Close shuts the broker down: it refuses new topics and producers, answers the sends in flight, closes producers and
// consumers, gives up its bundles and closes the connections. It skips what is left when ctx ends; nothing acknowledged is lost.
//
// It does not wait for bookies that do not answer, and reports no error for them. Topics that it therefore cannot close are
// recovered by their next owners, as after a crash.
func (s *Server) Close(ctx context.Context) error {
	if s.Lifecycle.Leaving.Swap(true) {
		return nil
	}
	defer s.Audit.Flush()
	var rest []balancer.LeavingBundle
	err := s.pingMetadata(ctx)
	if err == nil {
		rest = s.Balancer.Mover.TransferAll(ctx)
		s.endDispatch(ctx)
	}
	s.Lifecycle.Closing.Store(true)
	s.Ingress.PauseReading()
	if err != nil {
		s.log.Warn("bookies do not answer: topics are not handed over, their next owners recover them", "reason", err)
		return s.closeAll(ctx)
	}
	s.closeTopics(ctx)
	released := s.Balancer.Mover.ReleaseRest(ctx, rest)
	return errors.Join(released, s.closeAll(ctx))
}

func (s *Server) pingMetadata(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.Timeout)
	defer cancel()
	return s.Metadata.Ping(ctx)
}

// closeTopics closes all topics whose ledgers answer, so that their next owners have nothing to recover. It keeps some of
// the time of ctx for releasing the bundles.
func (s *Server) closeTopics(ctx context.Context) {
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end.Add(-metastore.Timeout))
		defer cancel()
	}
	if left := s.Topics.CloseAll(ctx, nil); left > 0 {
		s.log.Warn("ledgers do not answer: topics are not handed over, their next owners recover them", "topics", left)
	}
}

// CloseAll stops the goroutines. It also cleans up after an Open that failed half way.
func (s *Server) closeAll(ctx context.Context) error {
	s.stop()
	s.background.Wait()
	if s.Replicators != nil {
		s.Replicators.Close()
	}
	var err error
	if s.Ingress != nil {
		err = s.Ingress.Close(ctx)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if s.Topics != nil {
			s.Topics.StopExecutors()
		}
	}()
	select {
	case <-done:
	case <-ctx.Done():
		err = errors.Join(err, fmt.Errorf("broker: executors: %w", ctx.Err()))
	}
	return err
}

// EndDispatch leaves most of the time of ctx for closing the topics.
func (s *Server) endDispatch(ctx context.Context) {
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)/4)
		defer cancel()
	}
	s.Topics.EndDispatch(ctx, s.Topics.All(nil))
}
