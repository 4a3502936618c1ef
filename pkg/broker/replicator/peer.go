package replicator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/remote/client"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/topicstats"
	"geminga/rpc/pulsarpb"
)

const (
	requestsAtOnce = 32
	// A failure that concerns all topics is their answer for so long, so that thousands of them do not each wait for their own.
	sharedFailureFor = 500 * time.Millisecond
	warnEvery        = 30 * time.Second
)

// peer is another cluster. Its methods may be called from any goroutine.
type peer struct {
	manager  *Manager
	name     string
	requests jobs.Limit
	opening  chan struct{} // held by whoever opens or closes the remote

	mu       sync.Mutex
	remote   *remote
	failure  error
	failedAt time.Time
	warned   map[topicstats.Reason]time.Time
}

func newPeer(m *Manager, name string) *peer {
	p := &peer{manager: m, name: name, opening: make(chan struct{}, 1), warned: map[topicstats.Reason]time.Time{}}
	p.requests.SetLimit(requestsAtOnce)
	return p
}

// use calls do with the clients of the cluster. It blocks.
func (p *peer) use(ctx context.Context, do func(*remote) error) error {
	p.mu.Lock()
	failure, recent := p.failure, time.Since(p.failedAt) < sharedFailureFor
	p.mu.Unlock()
	if recent {
		return failure
	}
	to, err := p.open(ctx)
	if err == nil {
		err = do(to)
	}
	if errors.Is(err, client.ErrUnreachable) || errors.Is(err, errSettings) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.failure, p.failedAt = err, time.Now()
	}
	return err
}

func (p *peer) open(ctx context.Context) (*remote, error) {
	select {
	case p.opening <- struct{}{}:
		defer func() { <-p.opening }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if p.remote != nil {
		return p.remote, nil
	}
	record, err := p.manager.catalog.Clusters.Cluster(ctx, p.name)
	if errors.Is(err, catalog.ErrNoCluster) {
		return nil, fmt.Errorf("%w: it is not registered", errSettings)
	}
	if err == nil {
		err = p.manager.life.Err()
	}
	if err != nil {
		return nil, err
	}
	p.remote, err = openRemote(p.manager, record)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errSettings, err)
	}
	return p.remote, nil
}

// disconnect ends all connections. The next use reads the cluster's record again.
func (p *peer) disconnect() {
	p.opening <- struct{}{}
	old := p.remote
	p.remote = nil
	<-p.opening
	if old != nil {
		old.close()
	}
}

// warn logs a reason for one topic at a time; stats have it for each.
func (p *peer) warn(topicName string, err error) {
	reason := reasonOf(err)
	p.mu.Lock()
	due := time.Since(p.warned[reason]) >= warnEvery
	if due {
		p.warned[reason] = time.Now()
	}
	p.mu.Unlock()
	if due && p.manager.life.Err() == nil {
		p.manager.log.Warn("replication is stopped and will be tried again", "cluster", p.name, "topic", topicName, "blockedOn",
			reason, "reason", err)
	}
}

var (
	errSettings = errors.New("the cluster's record cannot be used")
	errRefused  = errors.New("refused")
	errSchema   = errors.New("the schema is refused")
)

func reasonOf(err error) topicstats.Reason {
	_, answered := errors.AsType[*client.ServerError](err)
	switch {
	case errors.Is(err, errSettings):
		return topicstats.ReasonClusterSettings
	case errors.Is(err, errSchema):
		return topicstats.ReasonSchemaRefused
	case errors.Is(err, errRefused), answered && !client.HasCode(err, pulsarpb.ServerError_ServiceNotReady):
		return topicstats.ReasonPeerRefuses
	}
	return topicstats.ReasonPeerUnreachable
}
