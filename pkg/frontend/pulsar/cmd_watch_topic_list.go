package pulsar

import (
	"cmp"
	"fmt"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/metastore"
	"geminga/rpc/pulsarpb"
)

// WATCH_TOPIC_LIST asks for the persistent topics of a namespace that match a pattern, and for a WATCH_TOPIC_UPDATE
// whenever some come or go, on any broker. The answer leaves the topics out if the client's hash is theirs. A request with
// an id in use replaces that watcher. A pattern that the broker cannot apply is NotAllowedError, on which clients poll.
func handleWatchTopicList(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.WatchTopicList
	request, id := req.GetRequestId(), req.GetWatcherId()
	ns, err := naming.ParseNamespaceName(req.GetNamespace())
	pattern, bad := catalog.CompilePattern(req.GetTopicsPattern())
	if c.server.opts.Watch == nil {
		err = fmt.Errorf("topic watchers: %w", refusal.ErrNotSupported)
	}
	if err = cmp.Or(err, bad, ingress.CheckCount(len(c.watchers), c.server.opts.Limits.Consumers)); err != nil {
		c.fail(request, err)
		return nil
	}
	w := &watcher{c: c, id: id, request: req}
	w.TopicWatcher = catalog.TopicWatcher{Namespace: ns, Pattern: pattern, Begin: w.answer, Update: w.notify}
	c.server.catalog.Watches.Add(&w.TopicWatcher)
	c.closeWatcher(id)
	if c.watchers == nil {
		c.watchers = map[uint64]*watcher{}
	}
	c.watchers[id] = w
	w.unanswered = time.AfterFunc(metastore.RetryFor, func() { c.Post(w.giveUp) })
	return nil
}

// WATCH_TOPIC_LIST_CLOSE ends a watcher. SUCCESS answers, also for an id that is not there.
func handleWatchTopicListClose(c *conn, cmd *pulsarpb.BaseCommand) error {
	c.closeWatcher(cmd.WatchTopicListClose.GetWatcherId())
	c.succeed(cmd.WatchTopicListClose.GetRequestId())
	return nil
}

// watcher is a topic watcher of a connection.
type watcher struct {
	catalog.TopicWatcher
	c          *conn
	id         uint64
	request    *pulsarpb.CommandWatchTopicList
	unanswered *time.Timer // nil once it is answered; loop-owned
}

func (c *conn) closeWatcher(id uint64) {
	w := c.watchers[id]
	if w == nil {
		return
	}
	delete(c.watchers, id)
	c.server.catalog.Watches.Remove(&w.TopicWatcher)
	if w.unanswered != nil {
		w.unanswered.Stop()
		c.fail(w.request.GetRequestId(), metastore.ErrUnreachable)
	}
}

func (w *watcher) giveUp() {
	if w.c.watchers[w.id] == w && w.unanswered != nil {
		w.c.closeWatcher(w.id)
	}
}

func (w *watcher) answer(names []string) {
	request, hash := w.request.GetRequestId(), catalog.ListHash(names)
	if hash == w.request.GetTopicsHash() {
		names = nil
	}
	w.send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_WATCH_TOPIC_LIST_SUCCESS.Enum(),
		WatchTopicListSuccess: &pulsarpb.CommandWatchTopicListSuccess{
			RequestId: &request, WatcherId: &w.id, Topic: names, TopicsHash: &hash,
		},
	})
}

func (w *watcher) notify(names, added, removed []string) {
	hash := catalog.ListHash(names)
	w.send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_WATCH_TOPIC_UPDATE.Enum(),
		WatchTopicUpdate: &pulsarpb.CommandWatchTopicUpdate{
			WatcherId: &w.id, NewTopics: added, DeletedTopics: removed, TopicsHash: &hash,
		},
	})
}

func (w *watcher) send(cmd *pulsarpb.BaseCommand) {
	w.c.Post(func() {
		if w.c.watchers[w.id] != w {
			return
		}
		if w.unanswered != nil {
			w.unanswered.Stop()
			w.unanswered = nil
		}
		w.c.reply(cmd)
	})
}
