package coordinator

import (
	"context"
	"errors"
	"slices"
	"testing"

	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
)

type decider func(authz.Request) authz.Decision

func (decider) Authorizes() bool { return true }

func (d decider) Decide(_ context.Context, _ auth.Identity, r authz.Request) authz.Decision {
	return d(r)
}

func (d decider) DecideByWatch(_ auth.Identity, r authz.Request) authz.Decision { return d(r) }

// consumerOf has grants on some topics, and no ACL. The role "admin" is the admin of those topics.
func consumerOf(role string, topics ...string) Caller {
	return Caller{Identity: auth.Identity{Role: role}, Authorizer: decider(func(r authz.Request) authz.Decision {
		switch {
		case r.Name != "":
			return authz.Decision{OnlyOwn: true}
		case r.Topic != nil && slices.Contains(topics, r.Topic.Local) && (r.Need == authz.Consume || role == "admin"):
			return authz.Decision{}
		}
		return authz.Decision{Err: authz.ErrDenied}
	})}
}

func commitAs(t *testing.T, c *Coordinator, who Caller, topic string) error {
	_, err := c.Commit(t.Context(), who, group.Commit{Member: outsider("g"), Offsets: []group.Offset{at(topic, 0, 1)}})
	return err
}

func wantDenial(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, authz.ErrDenied) {
		t.Errorf("got %v, want a denial", err)
	}
}

func TestAGroupIsForItsMembersRole(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		b, ctx := w.broker(), t.Context()
		m := b.joinAlone(joinOf("g", "both", "t"))
		must(t, b.commit(m, at("u", 0, 1)))
		b.joinAlone(joinOf("workers", "connect"))
		monitor := consumerOf("monitor", "t", "u")
		for _, who := range []Caller{consumerOf("stranger"), consumerOf("one", "t"), consumerOf("other", "u"), monitor} {
			for _, id := range []string{"g", "workers"} {
				m.Group = id
				var errs [10]error
				_, _, errs[0] = b.Offsets(ctx, who, m)
				_, errs[1] = b.Describe(ctx, who, id)
				_, errs[2] = b.Heartbeat(ctx, who, m)
				_, errs[3] = b.Leave(ctx, who, id, []group.Member{m})
				_, errs[4] = b.Commit(ctx, who, group.Commit{Member: m})
				_, errs[5] = b.Join(ctx, who, joinOf(id, who.Identity.Role))
				_, _, errs[6] = b.DeleteOffsets(ctx, who, id, nil)
				_, errs[7] = b.Delete(ctx, who, id)
				_, errs[8] = b.Sync(ctx, who, group.Sync{Member: m})
				_, errs[9] = b.ConsumerHeartbeat(ctx, who, group.ConsumerHeartbeat{Member: m})
				for i, err := range errs {
					if looks := who.Identity.Role == "monitor" && id == "g" && i < 2; errors.Is(err, authz.ErrDenied) == looks {
						t.Errorf("request %d of %s for %s: %v", i, who.Identity.Role, id, err)
					}
				}
			}
		}
		lists := func(who Caller, want string) {
			t.Helper()
			groups, err := b.List(ctx, who)
			if err != nil || len(groups) != 1 || groups[0].ID != want {
				t.Errorf("%s lists %v, %v", who.Identity.Role, groups, err)
			}
		}
		lists(monitor, "g")
		lists(consumerOf("connect"), "workers")
		w.topics.Delete("u")
		_, err := b.Describe(ctx, consumerOf("one", "t"), "g")
		must(t, err)
	})
}

func TestAnOwnerKeepsItsGroupWhateverIsCommitted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		owner, thief, admin := consumerOf("owner", "t"), consumerOf("thief", "t", "u"), consumerOf("admin", "t", "u")
		c := w.broker().Coordinator
		must(t, commitAs(t, c, admin, "t")) // for the owner, who has not come yet
		wantDenial(t, commitAs(t, c, consumerOf("stranger", "u"), "u"))
		must(t, commitAs(t, c, owner, "t"))
		for range 3 {
			wantDenial(t, commitAs(t, c, thief, "t"))
			wantDenial(t, commitAs(t, c, thief, "u"))
			must(t, commitAs(t, c, admin, "u"))
			must(t, commitAs(t, c, owner, "t"))
			c = w.broker().Coordinator
		}
		_, err := c.Delete(t.Context(), owner, "g")
		must(t, err)
		must(t, commitAs(t, c, thief, "t"))
		wantDenial(t, commitAs(t, c, owner, "t"))
	})
}

func TestWhatComesDuringTheCheckIsCheckedToo(t *testing.T) {
	for topic, other := range map[string]Caller{"u": anybody, "t": consumerOf("faster", "t")} {
		inWorld(t, func(t *testing.T, w *world) {
			b := w.broker()
			must(t, b.commit(outsider("g"), at("t", 0, 1)))
			who := consumerOf("slow", "t")
			decide := who.Authorizer.(decider)
			who.Authorizer = decider(func(r authz.Request) authz.Decision {
				if r.Topic != nil {
					must(t, commitAs(t, b.Coordinator, other, topic))
				}
				return decide(r)
			})
			_, err := b.Delete(t.Context(), who, "g")
			wantDenial(t, err)
		})
	}
}
