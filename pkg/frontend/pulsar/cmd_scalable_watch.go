package pulsar

import (
	"context"
	"slices"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// WATCH_SCALABLE_TOPICS asks for the scalable topics of a namespace that have some properties. The first update has them all, and
// is left out if the client's hash is theirs. The later ones say which have come and gone.
func handleWatchScalable(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.WatchScalableTopics
	c.follow(cmd, req.GetWatchId(), func(ctx context.Context, send func(*pulsarpb.BaseCommand)) error {
		ns, err := naming.ParseNamespaceName(req.GetNamespace())
		if err != nil {
			return err
		}
		var before []string
		return c.server.scalable.FollowList(ctx, ns, properties(req.PropertyFilters), func(names []string) {
			update := &pulsarpb.CommandWatchScalableTopicsUpdate{WatchId: new(req.GetWatchId())}
			if before != nil {
				update.Diff = &pulsarpb.CommandWatchScalableTopicsUpdate_Diff{Added: notIn(names, before), Removed: notIn(before, names)}
			} else if catalog.ListHash(names) != req.GetCurrentHash() {
				update.Snapshot = &pulsarpb.CommandWatchScalableTopicsUpdate_Snapshot{Topics: names}
			}
			before = names
			if update.Diff != nil || update.Snapshot != nil {
				send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_WATCH_SCALABLE_TOPICS_UPDATE.Enum(), WatchScalableTopicsUpdate: update})
			}
		})
	})
	return nil
}

// WATCH_SCALABLE_TOPICS_CLOSE ends a watch. It has no answer.
func handleWatchScalableClose(c *conn, cmd *pulsarpb.BaseCommand) error {
	c.stopFollower(followerKey{pulsarpb.BaseCommand_WATCH_SCALABLE_TOPICS, cmd.WatchScalableTopicsClose.GetWatchId()}, errLeft)
	return nil
}

func notIn(names, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	})
}
