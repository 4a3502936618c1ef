package kafkamove

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

func TestNothingIsAllowedWithoutItsDenials(t *testing.T) {
	everybody := kafkaclient.ACL{
		Resource: kmsg.ACLResourceTypeTopic, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: "t", Principal: "User:*", Host: "*",
		Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow,
	}
	for permission, copied := range map[kmsg.ACLPermissionType]int{kmsg.ACLPermissionTypeAllow: 1, kmsg.ACLPermissionTypeDeny: 0} {
		var s survey
		foreign := everybody
		foreign.Principal, foreign.Permission = "Group:guests", permission
		s.compareACLs([]kafkaclient.ACL{everybody, foreign}, nil)
		if len(s.access.missingACLs) != copied || len(s.findings.Of(migration.Blocker)) != 1-copied {
			t.Errorf("%v: %v is copied, with %v", permission, s.access.missingACLs, s.findings)
		}
	}
}
