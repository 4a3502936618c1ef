//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/acl"
)

// The rule on access: at every door, a role can do exactly what its grants and ACLs allow, also on a connection that it has opened
// earlier. A change has taken effect after the first of these times in a cluster without faults, and after the second in any.
const (
	accessSettles        = 2 * time.Second
	accessSettlesAtWorst = 45 * time.Second
)

var reachedRevoked = newPath("access: a client that was admitted is kept out after a change")

// right is one thing that a role has been given or denied.
type right struct {
	role      string
	operation acl.Operation // Read or Write
	source    string
}

const (
	namespaceGrant = "a grant on the namespace"
	topicGrant     = "a grant on the topic"
	allowingACL    = "an ACL that allows it"
	denyingACL     = "an ACL that denies it"
)

// access changes the rights on one topic, and tries its doors.
type access struct {
	*actor
	topic   adminclient.Topic
	rights  map[right]bool
	changed time.Time // when the last change began
	settled time.Time // when it was confirmed
	visits  []*visit
	serial  int
}

// visit is a role's client at a door.
type visit struct {
	door *door
	app  *application
	session
	admitted bool
}

func newAccess(s *run) *access {
	w := &access{actor: s.newActor("access"), rights: map[right]bool{}}
	w.topic = adminclient.Topic{Name: sure(naming.ParseTopicName("hr/prod/salaries")), Partitions: 1}
	w.createNamespace(w.topic.Name.NamespaceName())
	w.createTopic()
	return w
}

func (w *access) createTopic() {
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error {
		_, err := c.CreateKafkaTopic(ctx, w.topic, nil)
		return err
	}, http.StatusConflict)
}

func (w *access) work(ctx context.Context) {
	for ctx.Err() == nil {
		if w.oneIn(3) {
			w.changeRights()
		}
		w.try(pick(w.actor, append(w.visits, nil)...))
		time.Sleep(w.between(0, 8*time.Second))
	}
	w.leaveAll()
}

func (w *access) finish() {
	for range 4 {
		w.try(nil)
	}
	w.leaveAll()
}

func (w *access) allows(role string, operation acl.Operation) bool {
	has := func(source string) bool { return w.rights[right{role, operation, source}] }
	return !has(denyingACL) && (has(allowingACL) || has(namespaceGrant) || has(topicGrant))
}

func (w *access) anyRole() string { return pick(w.actor, "clerk", "auditor") }

// changeRights often takes away what an open client depends on.
func (w *access) changeRights() {
	r := right{w.anyRole(), pick(w.actor, acl.Read, acl.Write), pick(w.actor, namespaceGrant, topicGrant, allowingACL)}
	if len(w.visits) > 0 && w.oneIn(2) {
		v := pick(w.actor, w.visits...)
		r.role, r.operation = v.app.role, v.door.operation
	}
	switch denial := (right{r.role, r.operation, denyingACL}); {
	case w.oneIn(25):
		w.deleteAndCreateAgain()
	case w.rights[denial] || w.allows(r.role, r.operation) && w.oneIn(3):
		w.toggle(denial)
	case w.allows(r.role, r.operation):
		for _, r.source = range []string{namespaceGrant, topicGrant, allowingACL} {
			if w.rights[r] {
				w.toggle(r)
			}
		}
	default:
		w.toggle(r)
	}
}

func (w *access) toggle(r right) {
	w.changed, w.rights[r] = time.Now(), !w.rights[r]
	defer w.begin("%s has %s to %v: %t", r.role, r.source, r.operation, w.rights[r])()
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error {
		if r.source == namespaceGrant || r.source == topicGrant {
			return w.storeGrant(ctx, c, r)
		}
		return w.storeACL(ctx, c, r)
	})
	w.settled = time.Now()
}

func (w *access) storeGrant(ctx context.Context, c *adminclient.Client, r right) error {
	scope := adminclient.Scope{Namespace: w.topic.Name.NamespaceName()}
	if r.source == topicGrant {
		scope.Topic = &w.topic.Name
	}
	var actions []string
	for operation, action := range map[acl.Operation]string{acl.Read: "consume", acl.Write: "produce"} {
		if w.rights[right{r.role, operation, r.source}] {
			actions = append(actions, action)
		}
	}
	if len(actions) > 0 {
		return c.Grant(ctx, scope, r.role, actions)
	}
	if err := c.Revoke(ctx, scope, r.role); adminclient.StatusOf(err) != http.StatusPreconditionFailed { // an earlier attempt has done it
		return err
	}
	return nil
}

func (w *access) storeACL(ctx context.Context, c *adminclient.Client, r right) error {
	binding := acl.Binding{
		Pattern:   acl.Pattern{ResourceType: acl.Topic, PatternType: acl.Literal, Name: kafkaName(w.topic.Name)},
		Principal: acl.UserPrefix + r.role, Host: acl.Wildcard, Operation: r.operation, Permission: acl.Allow,
	}
	if r.source == denyingACL {
		binding.Permission = acl.Deny
	}
	if !w.rights[r] {
		return c.DeleteACLs(ctx, []acl.Binding{binding})
	}
	_, err := c.CreateACLs(ctx, []acl.Binding{binding})
	return err
}

// deleteAndCreateAgain takes the topic's grants, and leaves its ACLs.
func (w *access) deleteAndCreateAgain() {
	w.leaveAll()
	w.awaitQuiet()
	w.changed = time.Now()
	defer w.begin("delete the topic, and create it again")()
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error { return c.DeleteTopic(ctx, w.topic, true) },
		http.StatusNotFound)
	maps.DeleteFunc(w.rights, func(r right, _ bool) bool { return r.source == topicGrant })
	w.createTopic()
	w.settled = time.Now()
}

func (w *access) awaitEffect() {
	time.Sleep(time.Until(w.settled.Add(accessSettles)))
	if !w.quietSince(w.changed) {
		time.Sleep(time.Until(w.settled.Add(accessSettlesAtWorst)))
	}
}

// try uses an open client, or for nil a new one. A reader is offered a record that is newer than the last change.
func (w *access) try(v *visit) {
	w.awaitEffect()
	began, fresh := time.Now(), v == nil
	if fresh {
		v = &visit{door: pick(w.actor, doors...), app: w.newApplication(pick(w.actor, w.zones...))}
		v.app.role = w.anyRole()
		v.session = v.door.open(v.app, w.topic.Name)
		w.visits = append(w.visits, v)
	}
	w.serial++
	value, allowed := fmt.Sprint("salary", w.serial), w.allows(v.app.role, v.door.operation)
	defer w.begin("%s in zone %s tries %s; new client: %t, allowed: %t", v.app.role, v.app.zone.name, v.door.name, fresh, allowed)()
	if v.door.operation == acl.Read {
		w.publish(value)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	err := v.use(ctx, value)
	w.note("the result is: %v", err)
	switch quiet := w.quietSince(began); {
	case err == nil && !allowed:
		w.Fatalf("%s is admitted at %s, %v after the last change", v.app.role, v.door.name, began.Sub(w.settled))
	case err == nil:
		v.admitted = true
		w.reach(v.door.admits)
	case fresh && quiet && (allowed || !isRefusal(err)):
		w.Fatalf("%s gets from %s: %v; allowed: %t", v.app.role, v.door.name, err, allowed)
	case !allowed && quiet && v.admitted:
		w.reach(reachedRevoked)
	case !allowed && isRefusal(err):
		w.reach(v.door.refuses)
	}
	if err != nil || len(w.visits) > 3 {
		w.leave(v)
	}
}

func (w *access) publish(value string) {
	w.retry(func(ctx context.Context) error {
		c := w.newApplication(pick(w.actor, w.zones...)).pulsar()
		defer c.Close()
		producer, err := c.NewProducer(ctx, client.ProducerOptions{Topic: w.topic.Name.WithPartition(0).String()})
		if err == nil {
			_, err = producer.Send(ctx, &client.Outgoing{Payload: []byte(value)})
		}
		return err
	})
}

func (w *access) leave(v *visit) {
	v.app.Kill()
	v.close()
	w.visits = slices.DeleteFunc(w.visits, func(other *visit) bool { return other == v })
}

func (w *access) leaveAll() {
	for len(w.visits) > 0 {
		w.leave(w.visits[0])
	}
}
