package catalogrestore_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/backups/restore"
	"geminga/pkg/keyspace"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/topics/topic"
)

var (
	roles = []string{"ann", "bob", "cy"}
	parts = [][]string{{"a", "b"}, {"x", "y"}, {"t", "tt", "u"}} // of names
)

// history makes random changes, and keeps them for the report of a failure.
type history struct {
	*rand.Rand
	log         []string
	acls        []string
	groupAllows bool
}

func (h *history) pick(from ...string) string { return from[h.IntN(len(from))] }

func (h *history) name(depth int) string {
	var name []string
	for _, choices := range parts[:depth] {
		name = append(name, h.pick(choices...))
	}
	return strings.Join(name, "/")
}

func (h *history) try(c *cluster, words ...string) {
	if line := strings.Join(words, " "); c.try(line) == nil {
		h.log = append(h.log, c.uuid+": "+line)
	}
}

func (h *history) create(c *cluster, depth int) {
	name := strings.Split(h.name(depth), "/")
	for i := range name {
		h.try(c, "create", strings.Join(name[:i+1], "/"))
	}
}

func (h *history) changePermissions(c *cluster) {
	role, anybody := h.pick(roles...), h.pick("ann", "bob", "cy", "*")
	switch h.IntN(12) {
	case 0:
		h.try(c, "admins", h.name(1), h.pick(role, role, ""))
	case 1, 2, 3, 4, 5:
		h.try(c, "grant", h.name(2+h.IntN(2)), role, h.pick("", "consume", "produce", "produce consume"))
	case 6:
		h.try(c, h.pick("reserve "+h.name(2)+" s "+h.pick(role, role, ""), "mode "+h.name(2)+" "+h.pick("Prefix", "None")))
	case 7, 8, 9:
		pattern := h.pick(h.name(3), h.name(3)+"…", h.name(2)+"/*", h.name(2)+"…", h.name(1)+"/…", "t", "t…", "*")
		h.acls = append(h.acls, fmt.Sprint(h.pick("deny ", "deny ", "allow "), anybody, h.pick(" read", " write", " all"), " topic ", pattern))
		h.try(c, h.acls[len(h.acls)-1])
	case 10:
		permission := "deny"
		if h.groupAllows {
			permission = h.pick("deny", "allow")
		}
		h.try(c, permission, anybody, "all", h.pick("group", "transactional-id"), h.pick("s", "s…", "*"))
	case 11:
		if len(h.acls) > 0 {
			h.try(c, "lift", h.pick(h.acls...))
		}
	}
}

func allTopics() (names []string) {
	for _, tenant := range parts[0] {
		for _, namespace := range parts[1] {
			for _, local := range parts[2] {
				names = append(names, tenant+"/"+namespace+"/"+local)
			}
		}
	}
	return names
}

type question struct{ role, action, name, subscription string }

// state is what a cluster answers at one moment, and which topics it has.
type state struct {
	answers map[question]authz.Decision
	has     map[string]bool
}

func (s state) allows(q question) bool { return s.answers[q].Err == nil }

func (c *cluster) state() state {
	s, all := state{map[question]authz.Decision{}, map[string]bool{}}, c.metadata()
	ask := func(action, name, subscription string) {
		for _, role := range roles {
			s.answers[question{role, action, name, subscription}] = c.decide(role + " " + action + " " + name + " " + subscription)
		}
	}
	for _, name := range allTopics() {
		s.has[name] = all[topic.Key(c.topic(name))].Version != 0
		ask("produce", name, "")
		ask("consume", name, "")
		ask("consume", name, "s")
		ask("administer", name, "")
	}
	ask("group", "s", "")
	ask("transactional-id", "s", "")
	return s
}

// oldName returns the name from which a topic would have its permissions. A restore of a topic may create its namespace and its
// tenant too.
func oldName(name string, r restore.Request) string {
	n, from, to := strings.Split(name, "/"), strings.Split(r.Only, "/"), strings.Split(cmp.Or(r.As, r.Only), "/")
	for i := 0; len(n) == 3 && i < len(to) && n[i] == to[i]; i++ {
		n[i] = from[i]
	}
	return strings.Join(n, "/")
}

// violation compares the answers during or after a restore with those at the backup, and with those just before the restore.
func violation(r restore.Request, sameCluster bool, atBackup, before, now state) string {
	for q, answer := range now.answers {
		old := q
		old.name = oldName(q.name, r)
		allowed, restored := answer.Err == nil, now.has[q.name] && !before.has[q.name]
		switch gained := allowed && !before.allows(q); {
		case q.subscription != "" && !now.has[q.name]:
		case gained && q.subscription != "" && r.Only == "" && answer.ACL != nil && !isDenial(atBackup.answers[q]):
			// The backup has the ACL on the topic and the cluster that on the group, or the other way round.
		case gained && !atBackup.allows(old) && !before.allows(old):
			return fmt.Sprint(q, " was never allowed")
		case gained && before.has[old.name] && !before.allows(old):
			return fmt.Sprint(q, " is not allowed on the topic that it comes from")
		case allowed && restored && isDenial(before.answers[old]):
			return fmt.Sprint(q, " is denied under its old name")
		case allowed && restored && isDenial(atBackup.answers[old]) && q.subscription == "":
			return fmt.Sprint(q, " is denied in the backup")
		case before.has[q.name] && allowed != before.allows(q) && (sameCluster || q.subscription == ""):
			return fmt.Sprint(q, " has changed, and its topic was not restored")
		}
	}
	return ""
}

func TestNoRoleGainsByARestore(t *testing.T) {
	for seed := range seeds.Each(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { restoreAtRandom(t, &history{Rand: rand.New(rand.NewPCG(uint64(seed), 0))}) })
		})
	}
}

func restoreAtRandom(t *testing.T, h *history) {
	depth, sameCluster, home := h.IntN(4), h.IntN(3) > 0, h.pick("a/x", "public/default")
	h.groupAllows = sameCluster || depth == 0 // a part does not reserve groups in another cluster
	c := newCluster(t, "source", home)
	for range 7 {
		h.create(c, 3)
	}
	for range 25 {
		h.changePermissions(c)
	}
	b, atBackup := c.backUp(), c.state()
	h.log = append(h.log, "backup")
	if !sameCluster {
		c = newCluster(t, "other", home)
	}
	stored := slices.DeleteFunc(allTopics(), func(name string) bool { return !atBackup.has[name] })
	only := strings.Split(h.pick(stored...), "/")
	r := restore.Request{Only: strings.Join(only[:depth], "/"), As: h.pick("", h.name(depth), h.name(depth)), SkipExisting: depth > 0}
	if r.As == "" || h.IntN(3) == 0 {
		h.try(c, "delete", h.pick(h.name(1+h.IntN(3)), strings.Join(only[:1+h.IntN(3)], "/")))
	}
	h.try(c, "delete", cmp.Or(r.As, h.name(1)))
	for range h.IntN(3) {
		h.create(c, 1+h.IntN(3))
	}
	for range h.IntN(15) {
		h.changePermissions(c)
	}
	for _, role := range roles { // what is restored loses permissions
		h.try(c, h.pick("admins "+only[0], "grant "+strings.Join(only[:2+h.IntN(2)], "/")+" "+role,
			"deny "+role+" all topic "+strings.Join(only, "/"), "mode "+h.name(2)+" None"))
	}
	for _, name := range allTopics() {
		if depth == 0 {
			h.try(c, "delete", name)
		}
	}

	before := c.state()
	for _, cutShort := range []bool{true, false} {
		plan, err := c.plan(b, r)
		if errors.Is(err, keyspace.ErrInTheWay) && !cutShort { // all had been written
			return
		}
		c.must(err)
		var ops []metadata.Operation // one at a time, since a larger plan may be split between any two
		for _, txn := range plan.Txns {
			ops = append(ops, txn.Ops...)
		}
		check := func() {
			if problem := violation(r, sameCluster, atBackup, before, c.state()); problem != "" {
				t.Fatalf("%s\nafter %+v, with the home %s, and\n%s\nThe ACLs are: %s", problem, r, home, strings.Join(h.log, "\n"), c.acls())
			}
		}
		if cutShort {
			for _, op := range ops[:h.IntN(len(ops)+1)] {
				c.commit(metadata.Txn{}.Then(op))
				check()
			}
			continue
		}
		for _, txn := range plan.Txns {
			c.commit(txn)
			check()
		}
	}
}
