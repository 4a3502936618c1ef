package authz

import "geminga/pkg/security/acl"

// The methods in this file return the binding that decides a part of a question, or nil.

func denies(b *acl.Binding) bool { return b != nil && b.Permission == acl.Deny }
func allows(b *acl.Binding) bool { return b != nil && b.Permission == acl.Allow }

func (q *question) by(b *acl.Binding) (d Decision) {
	if denies(b) {
		d = q.deny("is refused by an ACL: %s", b)
	}
	d.ACL = b
	return d
}

func (q *question) clusterACL(op acl.Operation) *acl.Binding {
	return q.stored.ACLs.Decide(q.client, acl.Resource{Type: acl.Cluster, Name: acl.ClusterName}, op)
}

// topicACL lets a Deny, but no Allow, reach the non-persistent topic of a name, which shares its schema with the persistent one.
func (q *question) topicACL() *acl.Binding {
	acls := q.stored.ACLs
	switch {
	case acls.Len() == 0:
		return nil
	case q.Topic == nil:
		return q.namespaceACL()
	case q.orCluster != 0 && !q.OwnACLsOnly && q.Namespace == acls.Home() && q.Topic.IsPersistent():
		if b := q.clusterACL(q.orCluster); allows(b) {
			return b
		}
	}
	topic := acl.Resource{Type: acl.Topic, Name: q.Topic.Partitioned().Local, Namespace: q.Namespace}
	if q.Need == DeleteTopic { // as in Kafka, nobody deletes a topic that it may not see
		if b := acls.Decide(q.client, topic, acl.Describe); denies(b) {
			return b
		}
	}
	b := acls.Decide(q.client, topic, q.operation)
	if allows(b) && (q.onlyDeny || !q.Topic.IsPersistent()) {
		return nil
	}
	return b
}

// namespaceACL denies what is done to all topics if it is denied for any. Only a binding for all of them allows to list them.
func (q *question) namespaceACL() *acl.Binding {
	acls := q.stored.ACLs
	op := q.Operation
	var listing *acl.Binding
	if q.Need == Lookup {
		op = acl.Describe
		listing = acls.Decide(q.client, acl.Resource{Type: acl.Topic, Namespace: q.Namespace}, op)
		if !allows(listing) || q.grantedBy() != "" {
			return listing
		}
	}
	if op == 0 {
		return nil
	}
	reaches := func(p acl.Pattern) bool { return p.Reaches(q.Namespace, acls.Home()) }
	if b := acls.Find(q.client, acl.Topic, acl.Deny, op, reaches); b != nil {
		return b
	}
	return listing
}

func (q *question) subscriptionACL() *acl.Binding {
	switch acls := q.stored.ACLs; {
	case acls.Len() == 0 || q.NoGroupACLs:
	case q.Need == ConsumeAll:
		return acls.Find(q.client, acl.Group, acl.Deny, acl.Read, func(acl.Pattern) bool { return true })
	case q.Subscription != "":
		return acls.Decide(q.client, acl.Resource{Type: acl.Group, Name: q.Subscription}, acl.Read)
	}
	return nil
}

func (q *question) otherACL() *acl.Binding {
	switch acls := q.stored.ACLs; {
	case acls.Len() == 0:
		return nil
	case q.resource != acl.Cluster:
		return acls.Decide(q.client, acl.Resource{Type: q.resource, Name: q.Name}, q.operation)
	case q.Need == GetProducerID && !q.OwnACLsOnly:
		if b := acls.AllowsSomeTopic(q.client, acl.Write); b != nil {
			return b
		}
	}
	return q.clusterACL(q.operation)
}
