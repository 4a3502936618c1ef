package kafkamove

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

func TestNothingIsAllowedWithoutItsDenials(t *testing.T) {
	everybody := kafkaclient.ACL{
		Resource: kmsg.ACLResourceTypeTopic, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: "t", Principal: "User:*", Host: "*",
		Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow,
	}
	for permission, copied := range map[kmsg.ACLPermissionType]int{kmsg.ACLPermissionTypeAllow: 1, kmsg.ACLPermissionTypeDeny: 0} {
		s := newSurvey(&journal{})
		foreign := everybody
		foreign.Principal, foreign.Permission = "Group:guests", permission
		s.compareACLs([]kafkaclient.ACL{everybody, foreign}, nil)
		if len(s.access.missingACLs) != copied || len(s.findings.Of(migration.Blocker)) != 1-copied {
			t.Errorf("%v: %v is copied, with %v", permission, s.access.missingACLs, s.findings)
		}
	}
}

// aclsOf reads ACLs such as "+ann:write:topic:orders". A - denies, and a name that ends in % is a prefix.
func aclsOf(text string) (all []kafkaclient.ACL) {
	for word := range strings.FieldsSeq(text) {
		fields := strings.Split(word[1:], ":")
		a := kafkaclient.ACL{Principal: "User:" + fields[0], Host: "*", Name: fields[3], Permission: kmsg.ACLPermissionTypeAllow}
		a.Operation, _ = kmsg.ParseACLOperation(fields[1])
		a.Resource, _ = kmsg.ParseACLResourceType(fields[2])
		a.Pattern = kmsg.ACLResourcePatternTypeLiteral
		if prefix, ok := strings.CutSuffix(a.Name, "%"); ok {
			a.Name, a.Pattern = prefix, kmsg.ACLResourcePatternTypePrefixed
		}
		if word[0] == '-' {
			a.Permission = kmsg.ACLPermissionTypeDeny
		}
		all = append(all, a)
	}
	return without(all, nil)
}

func TestWhichACLsAStageGets(t *testing.T) {
	s := &survey{topics: []*topic{{name: "orders"}}}
	for _, c := range []struct{ in, out string }{
		{"+ann:read:topic:orders +ann:read:group:g +bob:read:topic:or% -eve:read:topic:*",
			"+cy:read:topic:pay +cy:read:group:g -ann:read:topic:pay%"},
		{"+*:read:topic:orders +cy:read:group:g", "+cy:read:topic:pay"},
		{"+*:read:group:g -cy:read:group:g", "-cy:write:transactional_id:t"},
	} {
		got := s.aclsInScope(aclsOf(c.in+" "+c.out), func(name string) bool { return name == "orders" })
		if !slices.Equal(got, aclsOf(c.in)) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestALateDenialOfWritesStaysOnKafka(t *testing.T) {
	for _, c := range []struct {
		copied, withheld string
		gaps             int
	}{
		{"-ann:read:topic:orders -ann:write:topic:later", "-ann:write:topic:orders -*:write:topic:or% -ann:write:transactional_id:t", 0},
		{"+*:read:topic:orders +bob:write:topic:orders", "-ann:write:topic:* +*:write:topic:orders", 0},
		{"", "-ann:idempotent_write:cluster:kafka-cluster -ann:all:topic:orders", 1},
	} {
		s := newSurvey(&journal{})
		s.topics, s.copiedTopics = []*topic{{name: "orders", mark: kafkaimport.Mark{Source: "a/b"}}}, []string{"orders"}
		s.compareACLs(aclsOf(c.copied+" "+c.withheld), nil)
		if !slices.Equal(s.access.missingACLs, aclsOf(c.copied)) || len(s.findings.Of(migration.Gap)) != c.gaps {
			t.Errorf("%+v: %v is copied, with %v", c, s.access.missingACLs, s.findings)
		}
	}
}
