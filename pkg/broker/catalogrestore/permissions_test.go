package catalogrestore_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/backups/restore"
	"geminga/pkg/broker/access"
	"geminga/pkg/keyspace"
	"geminga/pkg/security/scram"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/bubble"
)

const shop = "create a; admins a boss; create a/x; grant a/x intern consume; create a/x/pay; create a/x/open;"

func TestPermissionsAfterARestore(t *testing.T) {
	for name, c := range map[string]struct {
		before, after string // the backup
		elsewhere     bool   // after, and the restore, are in another cluster
		home          string
		only, as      string

		may, mayNot string // questions, with semicolons between them
		acls, note  string
	}{
		"a deleted tenant": {
			before: "deny intern read topic a/x/pay", after: "delete a", only: "a",
			may: "intern consume a/x/open; boss administer a/x/pay", mayNot: "intern consume a/x/pay",
			acls: "deny intern read topic a/x/pay", note: `stays denied: deny read on the topic "a/x/pay" for "User:intern"`,
		},
		"one topic brings its tenant back": {
			before: "deny intern read topic a/x/p…; deny boss all topic a/y/*; deny intern read topic c/…", after: "delete a",
			only: "a/x/open", may: "intern consume a/x/open", mayNot: "intern consume a/x/pay",
			acls: "deny intern read topic a/x/p…; deny boss all topic a/y/*; deny intern read topic c/…", note: "back: boss, intern",
		},
		"a tenant that was created again": {
			before: "deny intern read topic a/…", after: "delete a; create a; create a/x; grant a/x intern consume", only: "a",
			mayNot: "intern consume a/x/pay; boss administer a/x/pay", acls: "deny intern read topic a/x/*",
		},
		"a wide denial is cut down to the topic": {
			before: "deny intern read topic a/x/*", after: "lift deny intern read topic a/x/*; delete a/x/pay", only: "a/x/pay",
			may: "intern consume a/x/open", mayNot: "intern consume a/x/pay", acls: "deny intern read topic a/x/pay",
		},
		"a denial that covers the new name": {
			before: "deny intern read topic a/x/p…", only: "a/x/pay", as: "a/x/pay2", acls: "deny intern read topic a/x/p…",
		},
		"a denial since the backup": {
			after: "deny intern read topic a/x/p…", only: "a/x/pay", as: "a/x/copy", mayNot: "intern consume a/x/copy",
			acls: "deny intern read topic a/x/copy; deny intern read topic a/x/p…",
		},
		"a short name": {
			before: "deny intern read topic pay", home: "a/x", only: "a", as: "b", may: "intern consume b/x/open",
			mayNot: "intern consume b/x/pay", acls: "deny intern read topic b/x/pay; deny intern read topic pay",
		},
		"revoked since the backup": {
			before: "grant a/x clerk produce consume; grant a/x/pay bank consume",
			after:  "admins a; grant a/x clerk produce; grant a/x/pay bank", only: "a", as: "b",
			may: "clerk produce b/x/pay", mayNot: "boss administer b/x/pay; clerk consume b/x/pay; bank consume b/x/pay",
			note: `"boss" as an admin of b, consume on b/x for "clerk", consume on persistent://b/x/pay for "bank"`,
		},
		"a grant on a deleted topic": {
			before: "grant a/x/pay bank consume", after: "delete a/x/pay", only: "a/x/pay", may: "bank consume a/x/pay",
		},
		"a grant on a non-persistent topic": {
			before: "create non-persistent://a/x/n; grant non-persistent://a/x/n bank consume",
			after:  "grant non-persistent://a/x/n bank produce; delete a/x/pay",
			only:   "a/x", mayNot: "bank consume non-persistent://a/x/n",
		},
		"a reserved subscription": {
			before: "grant a/x/pay bank consume; reserve a/x s intern", after: "create a/y; grant a/y guest consume",
			only: "a/x/pay", as: "a/y/pay", mayNot: "bank consume a/y/pay s", note: `the backup did not: "guest"`,
		},
		"into the tenant that everybody uses": {
			only: "a/x/pay", as: "public/default/pay", mayNot: "boss administer public/default/other; intern consume public/default/other",
		},
		"ACLs that allow": {
			before: "allow bank read topic a/…", after: "delete a", only: "a", mayNot: "bank consume a/x/pay", note: "Only a whole restore",
		},
		"groups in another cluster": {
			before: "deny intern read group g…; deny * write transactional-id *; deny guest read group *", elsewhere: true, only: "a",
			may: "intern group other", mayNot: "intern group g1; intern consume a/x/pay g1; boss transactional-id id",
			acls: "deny intern read group g…; deny boss write transactional-id *; deny intern write transactional-id *",
		},
		"a lifted denial on a group": {
			before: "deny intern read group g", after: "lift deny intern read group g; delete a", only: "a", may: "intern group g",
		},
		"everything into a prepared cluster": {
			before: "allow bank read topic a/…; deny bank read topic a/x/pay", elsewhere: true,
			after: "create a; create a/x; deny intern read topic a/x/open",
			may:   "boss administer a/x/pay; intern consume a/x/pay; bank consume a/x/open", mayNot: "intern consume a/x/open",
			acls: "allow bank read topic a/…; deny intern read topic a/x/open; deny bank read topic a/x/pay",
		},
		"everything into a cluster with permissions": {
			elsewhere: true, after: "create a; admins a other; create a/x; grant a/x clerk consume",
			mayNot: "boss administer a/x/pay; intern consume a/x/pay", note: "were left out",
		},
		"everything into its own cluster": {
			before: "allow bank read topic a/…; create c; allow bank read topic c/…",
			after:  "lift allow bank read topic a/…; grant a/x intern; delete a/x/pay; delete a/x/open; delete c",
			may:    "boss administer a/x/pay", mayNot: "intern consume a/x/pay; bank consume a/x/pay",
			acls: "allow bank read topic c/…", note: "the ACL allow read on each topic",
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newCluster(t, "source", cmp.Or(c.home, "public/default"))
				s.do(shop + c.before)
				b := s.backUp()
				if c.elsewhere {
					s = newCluster(t, "other", "public/default")
				}
				s.do(c.after)
				plan, err := s.plan(b, restore.Request{Only: c.only, As: c.as, SkipExisting: c.only != ""})
				s.must(err)
				s.commit(plan.Txns...)
				s.want(c.may, true)
				s.want(c.mayNot, false)
				if got := s.acls(); got != c.acls {
					t.Errorf("the ACLs are: %s", got)
				}
				if notes := strings.Join(plan.Notes, "\n"); !strings.Contains(notes, c.note) {
					t.Errorf("the notes are: %s", notes)
				}
				if strings.Contains(c.acls, "deny") != (s.format() == metadata.FormatWithDenials) {
					t.Errorf("the format is %d", s.format())
				}
			})
		})
	}
}

func (c *cluster) want(questions string, allowed bool) {
	c.t.Helper()
	for question := range strings.SplitSeq(questions, ";") {
		if question != "" && (c.decide(question).Err == nil) != allowed {
			c.t.Errorf("%s: %s", question, c.decide(question).Reason())
		}
	}
}

func (c *cluster) restore(b backup, r restore.Request) {
	c.t.Helper()
	plan, err := c.plan(b, r)
	c.must(err)
	c.commit(plan.Txns...)
}

func TestARepeatedRestoreUndoesNoChangeOfPermissions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, "source", "public/default")
		s.do(shop + "deny intern read topic a/x/pay; allow bank read topic a/…")
		b := s.backUp()
		s.do("delete a")
		s.restore(b, restore.Request{Only: "a"})
		s.do("lift deny intern read topic a/x/pay")
		s.restore(b, restore.Request{Only: "a"})
		s.want("intern consume a/x/pay", true)

		other := newCluster(t, "other", "public/default")
		plan, err := other.plan(b, restore.Request{})
		other.must(err)
		other.commit(plan.Txns[:len(plan.Txns)-1]...)
		other.do("lift allow bank read topic a/…; admins a; grant a/x intern")
		other.restore(b, restore.Request{})
		other.want("bank consume a/x/open; boss administer a/x/open; intern consume a/x/open", false)
	})
}

func TestDeletedUsersAndSuperusersStayDeleted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, key := newCluster(t, "source", "public/default"), metadata.SettingKey("superUserRoles")
		user := access.UserChange{Name: "gone", Set: []scram.Credential{scram.Decoy(scram.Mechanisms()[0], nil, "gone")}}
		s.must(s.Catalog.Access.ChangeUser(t.Context(), user))
		s.commit(metadata.Txn{}.Then(metadata.Put(key, []byte(`{"value":"gone"}`))))
		b := s.backUp()
		s.must(s.Catalog.Access.ChangeUser(t.Context(), access.UserChange{Name: "gone", DeleteAll: true}))
		s.commit(metadata.Txn{}.Then(metadata.Delete(key)))
		for c, want := range map[*cluster]bool{s: false, newCluster(t, "other", "public/default"): true} {
			c.restore(b, restore.Request{})
			if user, setting := c.Catalog.Access.HasUser("gone"), c.metadata()[key].Version != 0; user != want || setting != want {
				t.Errorf("%s has the user: %t, and the setting: %t", c.uuid, user, setting)
			}
		}
	})
}

func TestARestoredSubscriptionKeepsItsDenial(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, other := newCluster(t, "source", "public/default"), newCluster(t, "other", "public/default")
		s.do(shop + "deny guest read group b…")
		b := s.backUp()
		cursor := metadata.CursorKey(metadata.TopicKey("a", "x", "persistent", "pay"), "billing")
		b.all[cursor] = metadata.Item{Key: cursor, Value: []byte("{}")}
		other.do("create a; create a/x; grant a/x guest consume")
		other.restore(b, restore.Request{Only: "a/x/pay"})
		other.want("guest consume a/x/pay billing", false)
		other.want("guest group b-of-this-cluster", true)
	})
}

func TestManyDenialsComeBeforeAnyGrant(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, "source", "public/default")
		s.do(shop)
		b := s.backUp()
		const denials = 2*access.RecordsPerTxn + 1
		for i := range denials {
			op := access.PutACL(authtest.ACLs(t, fmt.Sprint("deny intern read topic a/x/t", i))[0])
			b.all[op.Key] = metadata.Item{Key: op.Key, Value: op.Value}
		}
		for _, only := range []string{"", "a"} {
			other := newCluster(t, "other", "public/default")
			plan, err := other.plan(b, restore.Request{Only: only})
			other.must(err)
			for _, txn := range plan.Txns {
				other.commit(txn)
				have := strings.Count(other.acls(), "deny")
				if other.decide("intern consume a/x/open").Err == nil && have < denials || other.format() != metadata.FormatWithDenials {
					t.Fatalf("the grant is there with %d denials, or the format is %d", have, other.format())
				}
			}
			other.want("intern consume a/x/open", true)
		}
	})
}

func TestARestoreIsRefusedIfADenialCannotFollow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, "source", "public/default")
		s.do(shop + "deny intern read topic a/x/" + strings.Repeat("t", 995) + "…")
		b := s.backUp()
		if _, err := s.plan(b, restore.Request{Only: "a", As: "longer"}); !errors.Is(err, keyspace.ErrBadScope) {
			t.Errorf("with a name that becomes too long: %v", err)
		}
		b.all[metadata.ACLsPrefix+"later"] = metadata.Item{Value: []byte(`{"ofALaterBuild":1}`)}
		if _, err := s.plan(b, restore.Request{Only: "a", As: "b"}); err == nil || !strings.Contains(err.Error(), "may be a denial") {
			t.Errorf("with an ACL that cannot be read: %v", err)
		}
	})
}
