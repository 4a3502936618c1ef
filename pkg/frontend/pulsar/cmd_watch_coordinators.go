package pulsar

import (
	"cmp"
	"context"
	"sync"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/transactions/txnstate"
	"geminga/rpc/pulsarpb"
)

// coordinatorsEvery is how often the coordinators are looked up for a watch. No record changes when a broker dies.
const coordinatorsEvery = time.Second

type coordinatorURLs [txnstate.Coordinators]ownership.Endpoints

// lastCoordinators lets all watches of a broker share their lookups.
type lastCoordinators struct {
	mu   sync.Mutex
	urls coordinatorURLs
	at   time.Time
}

// WATCH_TC_ASSIGNMENTS asks for the brokers of the transaction coordinators, at once and after each change. They are the
// coordinators that all clients use, so a V5 transaction can have topics of both kinds.
func handleWatchCoordinators(c *conn, cmd *pulsarpb.BaseCommand) error {
	s, id, listener := c.server, cmd.WatchTcAssignments.GetWatchId(), cmp.Or(c.lookupListener, c.Listener)
	c.follow(cmd, id, func(ctx context.Context, send func(*pulsarpb.BaseCommand)) error {
		if s.transactions == nil {
			return errNoTransactions
		}
		var sent coordinatorURLs
		update := func(ctx context.Context) error {
			urls, err := s.locateCoordinators(ctx)
			if err != nil || urls == sent {
				return err
			}
			cmd, err := s.coordinatorsCommand(ctx, id, &urls, listener)
			if err == nil {
				sent = urls
				send(cmd)
			}
			return err
		}
		if err := s.metadata.Retry(ctx, update); err != nil {
			return err
		}
		for jobs.Receive(ctx, time.After(coordinatorsEvery)) {
			_ = update(ctx) // the client keeps what it has until the next time
		}
		return nil
	})
	return nil
}

// WATCH_TC_ASSIGNMENTS_CLOSE ends a watch. It has no answer.
func handleWatchCoordinatorsClose(c *conn, cmd *pulsarpb.BaseCommand) error {
	c.stopFollower(followerKey{pulsarpb.BaseCommand_WATCH_TC_ASSIGNMENTS, cmd.WatchTcAssignmentsClose.GetWatchId()}, errLeft)
	return nil
}

func (s *Frontend) locateCoordinators(ctx context.Context) (coordinatorURLs, error) {
	last := &s.coordinators
	last.mu.Lock()
	urls, recent := last.urls, time.Since(last.at) < coordinatorsEvery/2
	last.mu.Unlock()
	if recent {
		return urls, nil
	}
	ctx, cancel := context.WithTimeout(ctx, metastore.RetryFor)
	defer cancel()
	for i := range urls {
		at, err := s.transactions.Locate(ctx, i, false)
		if err != nil {
			return urls, err
		}
		urls[i] = at.Service()
	}
	last.mu.Lock()
	defer last.mu.Unlock()
	last.urls, last.at = urls, time.Now()
	return urls, nil
}

func (s *Frontend) coordinatorsCommand(
	ctx context.Context, watch uint64, urls *coordinatorURLs, listener string,
) (*pulsarpb.BaseCommand, error) {
	snapshot := &pulsarpb.CommandWatchTcAssignmentsUpdate_Snapshot{Parallelism: new(uint32(len(urls)))}
	for i, service := range urls {
		at, err := s.listeners.ListenerURLs(ctx, service, listener)
		if err != nil {
			return nil, err
		}
		snapshot.Assignments = append(snapshot.Assignments, &pulsarpb.CommandWatchTcAssignmentsUpdate_Assignment{
			TcId: new(uint32(i)), BrokerServiceUrl: textOrAbsent(at.Plain), BrokerServiceUrlTls: textOrAbsent(at.TLS),
		})
	}
	return &pulsarpb.BaseCommand{
		Type:                     pulsarpb.BaseCommand_WATCH_TC_ASSIGNMENTS_UPDATE.Enum(),
		WatchTcAssignmentsUpdate: &pulsarpb.CommandWatchTcAssignmentsUpdate{WatchId: &watch, Snapshot: snapshot},
	}, nil
}
