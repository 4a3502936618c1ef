package kafkamove

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/security/acl"
)

// The values of an aclEntry.
const (
	aclCopied   = "copied"
	aclWithheld = "withheld"
)

const (
	anyPrincipal = "User:*"

	withheldText = "Kafka has denied writes since the copy began. That is taken to stop the producers on Kafka, so these ACLs are not " +
		"copied. If they are meant for Geminga too, create them there."
)

func (j *Job) readACLs(ctx context.Context, s *survey) error {
	source, err := j.kafka.ACLs(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	}
	if len(source) == 0 {
		return err
	}
	target, err := j.geminga.ACLs(ctx)
	if err != nil {
		return err
	}
	if !j.opts.selectsAll() {
		target = s.aclsInScope(target, j.opts.selects)
		source = s.aclsInScope(source, j.opts.selects)
	}
	s.compareACLs(source, target)
	return nil
}

func isOnTopics(a kafkaclient.ACL) bool { return a.Resource == kmsg.ACLResourceTypeTopic }

func allows(a kafkaclient.ACL) bool { return a.Permission == kmsg.ACLPermissionTypeAllow }

// coversTopic takes an ACL on topics.
func coversTopic(a kafkaclient.ACL, topic string) bool {
	if a.Pattern == kmsg.ACLResourcePatternTypePrefixed {
		return strings.HasPrefix(topic, a.Name)
	}
	return a.Name == "*" || a.Name == topic
}

// aclsInScope returns the ACLs that the selected topics need: those on the topics, and those on groups, transactional ids and the
// cluster whose principals may use the topics. With each ACL that allows comes every denial that could restrict it.
func (s *survey) aclsInScope(all []kafkaclient.ACL, selects func(topic string) bool) []kafkaclient.ACL {
	onSelected := func(a kafkaclient.ACL) bool {
		if a.Pattern == kmsg.ACLResourcePatternTypeLiteral && a.Name != "*" {
			return selects(a.Name)
		}
		return slices.ContainsFunc(s.topics, func(t *topic) bool { return coversTopic(a, t.name) })
	}
	users, allowsAll := map[string]bool{}, map[kmsg.ACLResourceType]bool{}
	for _, a := range all {
		if allows(a) && isOnTopics(a) && onSelected(a) {
			users[a.Principal] = true
		}
		if allows(a) && a.Principal == anyPrincipal {
			allowsAll[a.Resource] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(a kafkaclient.ACL) bool {
		if isOnTopics(a) {
			return !onSelected(a)
		}
		return !users[a.Principal] && !users[anyPrincipal] && a.Principal != anyPrincipal && (allows(a) || !allowsAll[a.Resource])
	})
}

// concernsWrites reports that an ACL decides whether a producer can write.
func concernsWrites(a kafkaclient.ACL) bool {
	return a.Resource != kmsg.ACLResourceTypeGroup && slices.Contains([]kmsg.ACLOperation{
		kmsg.ACLOperationWrite, kmsg.ACLOperationIdempotentWrite, kmsg.ACLOperationAll,
	}, a.Operation)
}

// isLate reports that an ACL which the journal does not know has been created after the copy of its topics began.
func (s *survey) isLate(a kafkaclient.ACL) bool {
	if isOnTopics(a) {
		return slices.ContainsFunc(s.copiedTopics, func(topic string) bool { return coversTopic(a, topic) })
	}
	return slices.ContainsFunc(s.topics, (*topic).begun)
}

// isFence reports a denial that is taken to stop producers on Kafka for the switch. On Geminga it would stop them for good.
func (s *survey) isFence(a kafkaclient.ACL) bool {
	state := s.journal.Get(aclEntry(a))
	return !allows(a) && concernsWrites(a) && (state == aclWithheld || state == "" && s.isLate(a))
}

// compareACLs copies each ACL once, so one that an operator deletes on Geminga stays deleted. It copies nothing if Geminga cannot
// take a denial, since the other ACLs would let in whom that keeps out.
func (s *survey) compareACLs(source, target []kafkaclient.ACL) {
	s.access.acls = len(source)
	s.findings.Add(migration.Note, "Put Kafka's super.users into superUserRoles. Clients that rely on "+
		"allow.everyone.if.no.acl.found or ssl.principal.mapping.rules need ACLs of their own.")
	missing := without(source, target)
	for _, a := range without(source, missing) {
		s.access.entries[aclEntry(a)] = aclCopied
	}
	fences := slices.DeleteFunc(slices.Clone(missing), func(a kafkaclient.ACL) bool { return !s.isFence(a) })
	takesAll := true
	for _, a := range missing {
		switch {
		case s.journal.Get(aclEntry(a)) == aclCopied:
			s.findings.Add(migration.Note, "ACLs were deleted on Geminga after they were copied, and stay deleted.", a.String())
		case slices.Contains(fences, a):
			s.withhold(a)
		case allows(a) && concernsWrites(a) && slices.ContainsFunc(fences, restricts(a)) && s.isLate(a):
			s.findings.Add(migration.Note, withheldText, a.String())
		default:
			takesAll = s.addACL(a) && takesAll
		}
	}
	if !takesAll {
		s.access.missingACLs = nil
	}
	for _, a := range without(target, source) {
		s.findings.Add(migration.Note, "Geminga has ACLs that Kafka does not. Delete those that were revoked there.", a.String())
	}
}

// addACL has an ACL copied if Geminga can take it. It returns false for a denial that Geminga cannot take.
func (s *survey) addACL(a kafkaclient.ACL) bool {
	switch err := bindingOf(a).Validate(); {
	case err == nil:
		s.access.missingACLs = append(s.access.missingACLs, a)
		if !allows(a) && concernsWrites(a) {
			s.findings.Add(migration.Note, "Kafka denies writes, and Geminga will too. If such an ACL only stops producers for the "+
				"migration, delete it on Geminga after the first copy.", a.String())
		}
	case a.Resource == kmsg.ACLResourceTypeDelegationToken || a.Resource == kmsg.ACLResourceTypeUser:
		s.findings.Add(migration.Note, "Geminga has no delegation tokens, so their ACLs are not copied.", a.String())
	case allows(a):
		s.findings.Add(migration.Note, "Geminga cannot take an ACL, so it is not copied.", fmt.Sprintf("%v: %v", a, err))
	default:
		s.findings.Add(migration.Blocker, "Geminga cannot take a denial. Change it on Kafka, or add --skip acls.",
			fmt.Sprintf("%v: %v", a, err))
		return false
	}
	return true
}

// withhold leaves out a late denial of writes. One of All denies reads too, so the operator has to say what it is for.
func (s *survey) withhold(a kafkaclient.ACL) {
	s.access.entries[aclEntry(a)] = aclWithheld
	if a.Operation != kmsg.ACLOperationAll {
		s.findings.Add(migration.Note, withheldText, a.String())
		return
	}
	s.findings.Add(migration.Gap, "Kafka has denied All since the copy began, and that is not copied. If it is meant for Geminga too, "+
		"create it there. If it only stops clients on Kafka, add --accept-gaps.", a.String())
}

// restricts returns whether a denial may take back some of what an ACL allows.
func restricts(allow kafkaclient.ACL) func(denial kafkaclient.ACL) bool {
	return func(denial kafkaclient.ACL) bool {
		return denial.Resource == allow.Resource &&
			(denial.Principal == allow.Principal || denial.Principal == anyPrincipal || allow.Principal == anyPrincipal)
	}
}

func bindingOf(a kafkaclient.ACL) acl.Binding {
	return acl.Binding{
		Pattern:   acl.Pattern{ResourceType: acl.ResourceType(a.Resource), PatternType: acl.PatternType(a.Pattern), Name: a.Name},
		Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.Permission),
	}
}
