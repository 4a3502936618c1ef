package coordinator

import (
	"context"
	"maps"
	"time"

	"geminga/pkg/frontend/kafka/group"
)

// Classic clients name their topics, and the consumer protocol assigns by id. A group with members of both says which names it
// needs, and they are looked up between two of its steps.

// withTopics repeats a request until the group asks for no more names.
func withTopics[T any](
	ctx context.Context, c *Coordinator, known *group.Topics, request func() (_ T, unknown []string, _ error),
) (zero T, _ error) {
	for {
		result, unknown, err := request()
		if err != nil || len(unknown) == 0 {
			return result, err
		}
		found, err := c.env.Topics(ctx, unknown)
		if err != nil {
			return zero, err
		}
		maps.Copy(found, *known)
		*known = found
	}
}

// lookUpPatience is well below the shortest usual session, so that slow metadata costs no member its place.
const lookUpPatience = 2 * time.Second

// updateGuestTopics may fail silently, because the member's next heartbeat tries again.
func (c *Coordinator) updateGuestTopics(ctx context.Context, who Caller, m group.Member, names []string) {
	ctx, cancel := context.WithTimeout(ctx, lookUpPatience)
	defer cancel()
	if known, err := c.env.Topics(ctx, names); err == nil {
		_, _ = atOnce(ctx, c, who, m.Group, func(s *group.Groups, now time.Time) struct{} {
			s.UpdateGuestTopics(now, m, known)
			return struct{}{}
		})
	}
}
