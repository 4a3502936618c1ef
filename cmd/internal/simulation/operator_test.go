//go:build synctests

package simulation

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/sys/jobs"
)

var (
	reachedMove   = newPath("operator: move a bundle to a broker")
	reachedSplit  = newPath("operator: split a bundle")
	reachedUnload = newPath("operator: unload a topic")
)

// operator moves the topics of the streams while their clients use them.
type operator struct{ *actor }

func newOperator(s *run) operator { return operator{s.newActor("operator")} }

func (o operator) work(ctx context.Context) {
	for jobs.Pause(ctx, o.between(20*time.Second, 4*time.Minute)) == nil {
		name := sure(naming.ParseTopicName(pick(o.actor, "orders", "events"))).WithPartition(o.random.IntN(2))
		o.markMove()
		o.move(name)
		o.markMove()
	}
}

func (operator) finish() {}

func (c *conditions) markMove() {
	c.state.Lock()
	defer c.state.Unlock()
	c.moved = time.Now()
}

// movedSince reports that the operator may have moved a topic of the streams after a time, or shortly before it.
func (c *conditions) movedSince(t time.Time) bool {
	c.state.Lock()
	defer c.state.Unlock()
	return c.moved.After(t.Add(-quiet))
}

// move makes one attempt to unload a partition, or to move or split its bundle. Whether that succeeds changes nothing that a reader is
// owed.
func (a *actor) move(partition naming.TopicName) {
	ctx, c := context.Background(), a.rest(pick(a, a.brokers()...), superuser)
	var bundle string
	err := c.Do(ctx, http.MethodGet, "/lookup/v2/topic/"+topicInPath(partition)+"/bundle", nil, &bundle)
	bundlePath := adminclient.NamespacePath(partition.NamespaceName()) + "/" + bundle
	reached, to := pick(a, reachedMove, reachedMove, reachedSplit, reachedUnload), pick(a, a.brokers()...)
	a.note("%s: %s in %s, to %s", reached, partition.Local, bundle, to.name)
	switch {
	case err != nil:
	case reached == reachedMove:
		err = c.Do(ctx, http.MethodPut, bundlePath+"/unload?destinationBroker="+url.QueryEscape(to.address(webPort)), nil, nil)
	case reached == reachedSplit:
		err = c.Do(ctx, http.MethodPut, bundlePath+"/split?unload="+pick(a, "true", "false"), nil, nil)
	default:
		err = c.UnloadTopic(ctx, partition)
	}
	if err != nil {
		a.note("that fails: %v", err)
		return
	}
	a.reach(reached)
}
